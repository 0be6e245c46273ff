/** The beginnings of the rows that lie outside their tolerance, by experiment. Each row's note gives the reason. */
const KNOWN_MISSES: Readonly<Record<string, readonly string[]>> = {
  demers: ['Push, feedback, coin k=2: residue', 'Push, connection limit 1: -ln s / m'],
  swim: ['first probe of a crashed member, n=8,'],
  lifeguard: [
    'LHA-Probe: messages',
    'LHA-Probe: bytes',
    'LHA-Suspicion: false positives',
    'LHA-Suspicion: the same at healthy members',
    'Lifeguard: messages',
    'Lifeguard: bytes',
  ],
  survival: [
    'engine, 60 % dead: time to 99.99 %',
    'engine, 70 % dead: survivors reached at once',
    'engine, 70 % dead: time to 99.99 %',
  ],
};

export function isKnownMiss(experiment: string, what: string): boolean {
  return KNOWN_MISSES[experiment]?.some((beginning) => what.startsWith(beginning)) === true;
}
