import type { Row } from './experiment.ts';

/**
 * The rows that lie outside their tolerance, by experiment: the beginning of each, and the worst value that it may have.
 * Each row's note gives the reason.
 */
const KNOWN_MISSES: Readonly<Record<string, Readonly<Record<string, number>>>> = {
  demers: { 'Push, feedback, coin k=2: residue': 0.049, 'Push, connection limit 1: -ln s / m': 1.25 },
  swim: { 'first probe of a crashed member, n=8,': 1.46 },
  lifeguard: {
    'LHA-Probe: bytes': 58,
    'LHA-Suspicion: false positives': 22,
    'Lifeguard: messages': 83,
    'Lifeguard: bytes': 58,
  },
  survival: {
    'engine, 70 % dead: survivors reached at once': 99.4,
    // That share is never reached. The row above bounds how many are missed.
    'engine, 70 % dead: time to 99.99 %': Number.POSITIVE_INFINITY,
  },
};

/** True when the row is listed, and its value lies between the listed and the published one. */
export function isKnownMiss(experiment: string, { what, measured, published }: Row): boolean {
  const [, worst] = Object.entries(KNOWN_MISSES[experiment] ?? {}).find(([start]) => what.startsWith(start)) ?? [];
  if (worst === undefined) return false;
  const [value, ideal] = [numberOf(measured), numberOf(published)];
  return value >= Math.min(worst, ideal) && value <= Math.max(worst, ideal);
}

function numberOf(shown: string): number {
  return shown.startsWith('never') ? Number.POSITIVE_INFINITY : Number.parseFloat(shown.replaceAll(',', ''));
}
