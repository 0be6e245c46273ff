import { shownCommand } from './shown-command.ts';

const EXAMPLES: Readonly<Record<string, string>> = {
  'dns+': 'dns+gossip.example.com:7946',
  'dnssrv+': 'dnssrv+_gossip._tcp.example.com',
  'exec=': 'exec=./list-addresses.sh',
  'k8s=': 'k8s=default/gossip',
};

/** The placeholder for the program's seed function, in a list of seeds and in error messages. */
export const SEED_FUNCTION = 'seeds()';

/** The parts of a seed such as `k8s=web`; undefined without a prefix. Throws when nothing follows the prefix. */
export function splitSource(text: string): { readonly prefix: string; readonly rest: string } | undefined {
  const prefix = Object.keys(EXAMPLES).find((one) => text.startsWith(one));
  if (prefix === undefined) return undefined;
  if (text === prefix)
    throw new Error(`"${text}" does not say where to look; expected for example ${EXAMPLES[prefix]}`);
  return { prefix, rest: text.slice(prefix.length) };
}

/** A seed as logs and reports show it. */
export function shownSeed(seed: string): string {
  return seed.replace(/(?<=^exec=).*/s, shownCommand);
}

/** Whether a seed stands for a list of addresses that has to be looked up. */
export function isSource(seed: string): boolean {
  return seed === SEED_FUNCTION || Object.keys(EXAMPLES).some((prefix) => seed.startsWith(prefix));
}
