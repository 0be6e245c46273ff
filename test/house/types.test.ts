// @module-tag long
import { expect, test } from 'vitest';
import { readText } from '../helpers/files.ts';
import { SWEEP, sweep } from '../helpers/sweep.ts';
import { complaintsOf } from './compile.ts';

const SETTINGS = [
  ['nodenext', 'nodenext', 'es2022', 'mts'],
  ['nodenext', 'nodenext', 'es2015', 'cts'],
  ['node16', 'node16', 'es2020', 'mts'],
  ['node16', 'node16', 'es2020', 'cts'],
  ['esnext', 'bundler', 'es2015', 'ts'],
];

// TypeScript 5 has a test of its own in test/interop, because it takes 10 s of processor time.
test.each(sweep(SETTINGS.slice(0, 2), SETTINGS))(
  'a program compiles with module %s, moduleResolution %s and target %s (.%s)',
  SWEEP,
  (module, moduleResolution, target, extension) => {
    expect(complaintsOf('typescript', { module, moduleResolution, target }, extension)).toBe('');
  },
);

/** The checks that `tsc --init` turns on, beside `strict`. */
const INIT = {
  module: 'nodenext',
  moduleResolution: 'nodenext',
  target: 'esnext',
  noUncheckedIndexedAccess: true,
  exactOptionalPropertyTypes: true,
  verbatimModuleSyntax: true,
  isolatedModules: true,
  noUncheckedSideEffectImports: true,
  moduleDetection: 'force',
};

/** A type `never` unless an optional property of T refuses undefined. The compiler's message names it. */
const REFUSING = `
type Refusing<T> = { [K in keyof T]-?: {} extends Pick<T, K> ? ({ [P in K]: undefined } extends Pick<T, K> ? never : K) : never }[keyof T];
type None<_ extends never> = true;
`;

test("the README's first program compiles under the checks of tsc --init, and every option accepts undefined", () => {
  const first = /```(?:js|ts)\n(.*?)```/s.exec(readText('README.md'))?.[1];
  expect(first).toContain('Cluster.start(');
  const entries = { hearsay: 'src/index.ts', 'hearsay/sim': 'src/lab/sim/index.ts' };
  const types = Object.entries(entries).flatMap(([entry, path]) =>
    [...readText(path).matchAll(/\b(\w+Options|Tuning|InstanceFilter)\b(?! as)/g)].map(
      ([name]) => `import('${entry}').${name}`,
    ),
  );
  expect(types.length).toBeGreaterThan(25);
  const checks = types.map((type, i) => `export type Check${i} = None<Refusing<${type}>>;`);
  expect(complaintsOf('typescript', INIT, 'mts', [first, REFUSING, ...checks].join('\n'))).toBe('');
});

// Guarantee release-1
test('a program reads `seeds` of its options as a list, unless their type names a function', () => {
  const program = `
    import { Cluster, type ClusterOptions, type LeafOptions, type SeedFunction } from 'hearsay';
    import { Leaf } from 'hearsay/leaf';
    export const ofMember = (options: ClusterOptions): readonly string[] => options.seeds ?? [];
    export const ofLeaf = (options: LeafOptions): string => options.seeds.join();
    export interface Settings extends ClusterOptions { readonly port: number }
    export const start = (settings: Settings) => Cluster.start({ ...settings, seeds: [...(settings.seeds ?? []), 'a'] });
    const seeds: SeedFunction = async () => ['a'];
    const options: ClusterOptions<SeedFunction> = { seeds };
    export const members: Promise<Cluster>[] = [Cluster.start(options), Cluster.start({ seeds: ({ signal }) => (signal.aborted ? [] : ['a']) })];
    export const leaves: Promise<Leaf>[] = [Leaf.start({ seeds }), Cluster.start({ role: 'leaf', seeds })];`;
  expect(complaintsOf('typescript', INIT, 'mts', program)).toBe('');
});

test('actors whose state is not JSON cannot be used, and a generic or recursive state can', () => {
  const program = `
    import type { Cluster } from 'hearsay';
    import { actors } from 'hearsay/actors';
    declare const cluster: Cluster;
    interface Tree { name?: string; children: Tree[]; any: any; unknown: unknown; byId: Record<string, number> }
    const methods = { ping: () => 1 };
    export const generic = <S extends object>(init: () => S) => actors(cluster, 'a', { init, methods }).get('k').ping();
    export const tree = (init: () => Tree) => actors(cluster, 'a', { init, methods }).get('k').ping();
    actors(cluster, 'a', { init: () => ({ items: [] }), methods }).get('k');
    actors(cluster, 'a', { init: () => ({ users: new Set() }), methods }).get('k');
    actors(cluster, 'a', { init: () => ({ bids: [] as { at: Date }[] }), methods }).get('k');`;
  const complaints = complaintsOf('typescript', INIT, 'mts', program);
  expect(complaints.match(/(?<=main\.mts\()\d+/g)).toEqual(['10', '11']);
  for (const path of ['state.users', 'state.bids[].at']) expect(complaints).toContain(`${path} is not JSON`);
});

// Guarantee release-1
test('test doubles for actors and singletons compile', () => {
  const program = `
    import type { Cluster, ShardGain, SingletonOptions } from 'hearsay';
    import { type ActorContext, type ActorStore, actors, memoryStore } from 'hearsay/actors';
    declare const cluster: Cluster;
    const { signal } = new AbortController();
    const context: ActorContext = { key: 'k', delete() {}, confirmed: async () => {}, signal };
    const methods = { key(this: ActorContext, _: object) { return this.key; } };
    methods.key.call(context, {});
    const counts: Record<keyof ActorStore, number> = { acquire: 0, load: 0, commit: 0, identify: 0 };
    let store = memoryStore({ around: (operation, run) => (counts[operation]++, run()) });
    store = { acquire: async () => 1, load: async () => undefined, commit: async () => true };
    actors(cluster, 'a', { init: () => ({}), methods, store });
    const gain: ShardGain = { id: 0, state: undefined, signal, abandon() {} };
    const job: SingletonOptions = { gain: ({ id }: ShardGain) => id };
    job.gain?.(gain);
    cluster.singleton('job', job);`;
  expect(complaintsOf('typescript', INIT, 'mts', program)).toBe('');
});
