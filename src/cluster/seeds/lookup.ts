import { errorMessage } from '../../core/util/error-message.ts';
import { printable } from '../../core/util/printable.ts';
import { seedProblems } from '../input/checks.ts';
import { invalidValue } from '../input/describe.ts';
import { inTime } from './in-time.ts';
import { SEED_FUNCTION, shownSeed, splitSource } from './prefixes.ts';

/**
 * Returns the present seeds, "host:port" each, for example from a cloud's API. It is called at the start and at each
 * retry. `signal` aborts after 10 s, and at stop(). A call that fails or takes longer than 10 s counts as a seed that
 * did not answer.
 */
export type SeedFunction = (options: {
  /** Aborts when the result is no longer awaited. */
  readonly signal: AbortSignal;
}) => Promise<readonly string[]> | readonly string[];

/** What the option `seeds` accepts. */
export type Seeds = readonly string[] | SeedFunction;

/** The seeds that one lookup has returned (see SeedLookup), as plain data that can cross threads. */
export interface SourceResult {
  readonly seeds: readonly string[];
  readonly problems: readonly string[];
}

/**
 * Looks up the seeds of a dynamic source, such as `dns+...`, `exec=...` or the program's seed function. It runs on the
 * application's thread, so that an `exec=` command cannot delay the engine. Never rejects.
 */
export type SeedLookup = (source: string, stopped?: AbortSignal) => Promise<SourceResult>;

/** Reads the option `seeds`, and returns them as they may be shown. Only `lookUp` knows the whole of a command. */
export function readSeeds(given: unknown): SourceResult & { readonly lookUp: SeedLookup } {
  if (typeof given === 'function')
    return {
      seeds: [SEED_FUNCTION],
      problems: [],
      lookUp: (source, stopped) => ask(source, () => inTime(given as SeedFunction, stopped)),
    };
  const problems = Array.isArray(given)
    ? seedProblems(given, (seed) => splitSource(seed) !== undefined)
    : [invalidValue('seeds', given, 'an array of "host:port", or a function that returns one')];
  const written = new Map<string, string>();
  const seeds = (problems.length > 0 ? [] : (given as string[])).map((seed, i) => {
    const short = shownSeed(seed);
    // A command is shown as its first word. If another command has the same one, a number tells them apart.
    const shown = (written.get(short) ?? seed) === seed ? short : `${short} (${i + 1})`;
    written.set(shown, seed);
    return shown;
  });
  const lookUp: SeedLookup = (shown, stopped) =>
    ask(shown, async () => (await import('./sources.ts')).parseSource(written.get(shown) ?? shown)?.find(stopped));
  return { seeds, problems, lookUp };
}

async function ask(source: string, find: () => Promise<unknown>): Promise<SourceResult> {
  const problem = (text: string): string => `${source}: ${printable(text)}`;
  try {
    const found = await find();
    if (!Array.isArray(found)) throw new Error(invalidValue('result', found, 'an array of "host:port"'));
    if (found.length === 0) throw new Error('it lists no address');
    const seeds = found.filter((seed) => seedProblems([seed]).length === 0);
    return { seeds, problems: seedProblems(found).slice(0, 1).map(problem) };
  } catch (error) {
    return { seeds: [], problems: [problem(errorMessage(error))] };
  }
}
