// The stored forms of actors, written and read by any built checkout: a shard in a handoff, and the tables.
import { execFileSync } from 'node:child_process';
import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import type { Resolved } from '../../src/core/util/options.ts';
import type * as Actors from '../../src/extensions/actors/index.ts';
import type * as Hearsay from '../../src/index.ts';
import { startPostgres } from '../helpers/postgres.ts';

/** Keys that each format has to escape or hash. The last actor is deleted again. */
const KEYS = ['plain', '', 'köln 🙂', 'tab\tline\n"quote" \\ \0', '\ud83d', 'k'.repeat(1024), 'deleted'];
/** The alarms are due from the year 2200 on, so none of them runs. */
const ALARM_MS = Date.UTC(2200, 0);

interface Note {
  writes: number;
  value: unknown;
}
type Host = Pick<Hearsay.Cluster, 'shards' | 'self'>;
type Notes = (host: Host, placement: { count: number; store?: Actors.ActorStore }) => ReturnType<typeof notesOf>;

function notesOf({ actors }: typeof Actors, host: Host, placement: Parameters<Notes>[1], hasAlarms: boolean) {
  return actors(host, 'notes', {
    ...placement,
    timeoutMs: 60_000,
    init: (): Note => ({ writes: 0, value: null }),
    ...(hasAlarms && { alarm: () => {} }),
    methods: {
      write(note, value: unknown) {
        Object.assign(note, { writes: note.writes + 1, value });
        if (hasAlarms) this.setAlarm(ALARM_MS + note.writes);
      },
      read(note) {
        return JSON.stringify(hasAlarms ? { ...note, alarm: this.getAlarm() } : note);
      },
      remove() {
        this.delete();
      },
    },
  });
}

async function withMember<T>(
  root: string,
  run: (cluster: Hearsay.Cluster, api: typeof Actors) => Promise<T>,
): Promise<T> {
  const require = createRequire(join(root, 'package.json'));
  const { Cluster } = require('hearsay') as typeof Hearsay;
  const cluster = await Cluster.start({ name: 'host', bind: '127.0.0.1:0', thread: 'inline' });
  try {
    return await run(cluster, require('hearsay/actors'));
  } finally {
    await cluster.stop();
  }
}

async function write(notes: ReturnType<Notes>): Promise<void> {
  await notes.shards.settled();
  for (const key of [...KEYS, 'plain']) await notes.get(key).write({ z: key, a: [1.5, null, true] });
  await notes.get('deleted').remove();
}

/** Each actor's state as JSON, before and after one more write. */
async function read(notes: ReturnType<Notes>): Promise<unknown[]> {
  await notes.shards.settled();
  const states: unknown[] = [];
  for (const key of KEYS) {
    const note = notes.get(key, { timeoutMs: 60_000 });
    const before = await note.read();
    await note.write(0);
    states.push([before, await note.read()]);
  }
  return states;
}

type Callbacks = Resolved<Pick<Hearsay.ShardsOptions<unknown>, 'gain' | 'lose'>>;

/** A cluster whose shards() lets `change` replace the callbacks of the actors. */
function intercepted(cluster: Hearsay.Cluster, change: (options: Callbacks) => Partial<Callbacks>): Host {
  const shards = (name: string, options: object = {}) =>
    cluster.shards(name, { ...options, ...change(options as Callbacks) });
  return { self: cluster.self, shards };
}

export function writeHandoff(root: string, file: string, hasAlarms = false): Promise<void> {
  return withMember(root, async (cluster, api) => {
    let pack = (): unknown => undefined;
    const host = intercepted(cluster, ({ gain, lose }) => ({
      async gain(context) {
        const shard = await gain(context);
        pack = () => (lose as (shard: unknown) => unknown)(shard);
        return shard;
      },
    }));
    await write(notesOf(api, host, { count: 1 }, hasAlarms));
    writeFileSync(file, (await pack()) as Uint8Array);
  });
}

export function readHandoff(root: string, file: string, hasAlarms = false): Promise<unknown[]> {
  return withMember(root, (cluster, api) => {
    const host = intercepted(cluster, ({ gain }) => ({
      gain: (context) => gain({ ...context, state: readFileSync(file) }),
    }));
    return read(notesOf(api, host, { count: 1 }, hasAlarms));
  });
}

/** `packages` is a folder in which `pg` is installed. `run` gets the URL of a new database. */
async function withTables<T>(
  root: string,
  packages: string,
  hasAlarms: boolean,
  run: (url: string, notes: () => ReturnType<Notes>) => Promise<T>,
): Promise<T> {
  const server = await startPostgres();
  const { Pool } = createRequire(join(packages, 'package.json'))('pg');
  const pool = new Pool({ connectionString: server.url }).on('error', () => {});
  try {
    return await withMember(root, (cluster, api) =>
      run(server.url, () => notesOf(api, cluster, { count: 4, store: api.postgresStore(pool) }, hasAlarms)),
    );
  } finally {
    await pool.end();
    await server.remove();
  }
}

export function writeTables(root: string, file: string, packages: string, hasAlarms = false): Promise<void> {
  return withTables(root, packages, hasAlarms, async (url, notes) => {
    await write(notes());
    const dump = execFileSync('pg_dump', ['--no-owner', url], { encoding: 'utf8' });
    // Comments and settings name the server's version, and \restrict has a random key.
    writeFileSync(file, dump.replace(/^(--|SET (?!client_encoding)|\\(un)?restrict |$).*\n/gm, ''));
  });
}

export function readTables(root: string, file: string, packages: string, hasAlarms = false): Promise<unknown[]> {
  return withTables(root, packages, hasAlarms, (url, notes) => {
    execFileSync('psql', ['--quiet', '--no-psqlrc', '--set=ON_ERROR_STOP=1', `--file=${file}`, url]);
    return read(notes());
  });
}

/** As readTables(), for the database of a pool. */
export function readDatabase(root: string, pool: Actors.PostgresPool, hasAlarms: boolean): Promise<unknown[]> {
  return withMember(root, (cluster, api) =>
    read(notesOf(api, cluster, { count: 4, store: api.postgresStore(pool) }, hasAlarms)),
  );
}
