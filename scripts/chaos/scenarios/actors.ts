// The program and the checker of the actor trials, on real processes and a PostgreSQL server on a host of its own.

import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import type { ChaosRun } from '../../../src/lab/sim/chaos/run.ts';
import type { ActorEntry, ActorSetup } from '../../../test/trials/actors/ledger.ts';
import type { ActorProgram } from '../../../test/trials/actors/program.ts';
import { type ActorFault, ActorRun, type Database, LOCKED_KEY } from '../../../test/trials/actors/run.ts';
import { type PostgresHost, type PostgresServer, postgresProgram, startPostgres } from '../../helpers/postgres.ts';
import { hostTestbedOf } from '../host-testbed.ts';
import type { NamespaceTestbed } from '../namespace-testbed.ts';
import { ROOT } from '../project.ts';
import { type Scenario, within } from '../scenario.ts';

const DATABASE = 'database';
const SETUP: ActorSetup = { options: {}, payMs: 150 };
/** The cut lasts until the host has given its shards up. */
const EPISODES: readonly (readonly ActorFault[])[] = [
  [{ kind: 'databaseCut', hosts: ['c'], atMs: 1500, ms: 10_000 }],
  [{ kind: 'powerLoss', hosts: [], atMs: 500, ms: 1000 }],
  [{ kind: 'lock', hosts: [], atMs: 500, ms: 4500 }],
  [
    { kind: 'pause', hosts: ['a'], atMs: 500, ms: 2500 },
    { kind: 'cut', hosts: ['b'], atMs: 1500, ms: 2500 },
    { kind: 'kill', hosts: ['c'], atMs: 500 },
  ],
  [{ kind: 'restartAll', hosts: ['a', 'b'], atMs: 500, ms: 500 }],
];
/** During the switchover, the database's address leads to a server that stays read-only. */
const STANDBY_EPISODES: readonly (readonly ActorFault[])[] = [
  [{ kind: 'stalledStandby', hosts: [], atMs: 500, ms: 35_000 }],
  [{ kind: 'switchover', hosts: [], atMs: 500, ms: 4000 }],
];
const HOSTS = ['a', 'b', 'c'];
const HALF_POOL = 5;
const COUNT_CLIENTS = `SELECT count(*) FROM pg_stat_activity WHERE backend_type = 'client backend' AND pid <> pg_backend_pid()`;

function databaseOf(testbed: NamespaceTestbed, server: PostgresServer): Database {
  return {
    async begin({ kind, hosts }) {
      if (kind === 'databaseCut') {
        const isCut = (...ends: string[]): boolean =>
          ends.includes(DATABASE) && ends.some((end) => hosts.includes(end));
        await testbed.setNetwork({ isCut });
        return () => testbed.setNetwork({});
      }
      if (kind === 'powerLoss') {
        // Nobody hears the server end, and its next kernel knows none of its connections.
        await testbed.removeHost(DATABASE);
        await server.crash();
        return () => server.start();
      }
      const psql = testbed.spawn(await testbed.host(DATABASE), [postgresProgram('psql'), '-XqAt', server.url]);
      psql.stdin.write(`BEGIN; SELECT count(*) FROM (
        SELECT FROM hearsay_actor_states_v1 WHERE key = '"${LOCKED_KEY}"' FOR UPDATE) AS locked;\n`);
      if (String(await once(psql.stdout, 'data')).trim() !== '1') throw new Error(`${LOCKED_KEY} has no row to lock`);
      return async () => {
        psql.stdin.end();
        await once(psql, 'exit');
      };
    },
  };
}

function hostOf(testbed: NamespaceTestbed, name: string): PostgresHost {
  return { ip: testbed.ipOf(name), spawn: async (command) => testbed.spawn(await testbed.host(name), command) };
}

function startPrimary(testbed: NamespaceTestbed): Promise<PostgresServer> {
  execFileSync('scripts/run', ['scripts/interop/main.mjs', '--prepare', 'postgres'], { cwd: ROOT });
  return startPostgres(hostOf(testbed, DATABASE));
}

function actorRunOf(run: ChaosRun, testbed: NamespaceTestbed, url: string, faults: Database): ActorRun {
  const database = { url, packages: join(ROOT, 'out/interop/postgres/') };
  const hosts = hostTestbedOf<ActorProgram, ActorEntry>(run, testbed, (member, ledger) =>
    member.evaluate(({ hostAccounts }, given) => hostAccounts(...given), [SETUP, ledger, database] as const),
  );
  return new ActorRun(hosts, faults);
}

/** `standby` becomes synchronous, and later the primary. `reader` stays read-only. */
async function playStandbyFaults(
  run: ChaosRun,
  testbed: NamespaceTestbed,
  [primary, standby, reader]: readonly [PostgresServer, PostgresServer, PostgresServer],
): Promise<void> {
  const isSynchronous = async (): Promise<boolean> =>
    (await primary.sql('SELECT sync_state FROM pg_stat_replication')) === 'sync';
  await primary.sql(`ALTER SYSTEM SET synchronous_standby_names = '*'`);
  await primary.sql('SELECT pg_reload_conf()');
  await within(testbed, 30_000, 'a synchronous standby', isSynchronous);
  const node = [process.execPath, '--import', join(ROOT, 'scripts/typescript.mjs')];
  const command = [...node, join(ROOT, 'scripts/chaos/proxy-process.ts'), primary.url, testbed.ipOf(DATABASE)];
  const proxy = testbed.spawn(await testbed.host(DATABASE), command);
  const url = String(await once(proxy.stdout, 'data')).trim();
  const begin: Database['begin'] = async ({ kind }) => {
    if (kind === 'switchover') {
      proxy.stdin.write(`${reader.url}\n`);
      await primary.crash();
      return async () => {
        await standby.sql('SELECT pg_promote()');
        proxy.stdin.write(`${standby.url}\n`);
      };
    }
    await standby.crash();
    return async () => {
      const [count, most] = [Number(await primary.sql(COUNT_CLIENTS)), HOSTS.length * HALF_POOL];
      if (count > most) throw new Error(`connections: the hosts hold ${count}, expected at most ${most}`);
      await standby.start();
      await within(testbed, 30_000, 'the return of the standby', isSynchronous);
    };
  };
  await actorRunOf(run, testbed, url, { begin }).play(HOSTS, STANDBY_EPISODES);
}

export const ACTORS: readonly Scenario[] = [
  {
    name: 'actors',
    claim: 'durable actors keep their money and alarms, and heal in 5 s after faults of PostgreSQL and of their hosts',
    isExclusive: true,
    async play(run, testbed) {
      const server = await startPrimary(testbed);
      try {
        await actorRunOf(run, testbed, server.url, databaseOf(testbed, server)).play(HOSTS, EPISODES);
      } finally {
        await server.remove();
      }
    },
  },
  {
    name: 'actors-standby',
    claim: 'durable actors keep to half of their pools while a standby stalls, and heal in 5 s after its promotion',
    isExclusive: true,
    async play(run, testbed) {
      const primary = await startPrimary(testbed);
      let standby: PostgresServer | undefined;
      let reader: PostgresServer | undefined;
      try {
        standby = await primary.addStandby(hostOf(testbed, 'standby'));
        reader = await standby.addStandby(hostOf(testbed, 'reader'));
        await playStandbyFaults(run, testbed, [primary, standby, reader]);
      } finally {
        await Promise.all([primary, standby, reader].map((server) => server?.remove()));
      }
    },
  },
];
