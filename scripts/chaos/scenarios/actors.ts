// The program and the checker of the actor trials, on real processes and a PostgreSQL server on a host of its own.
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import type { ActorEntry, ActorSetup } from '../../../src/sim/chaos/actors/ledger.ts';
import type { ActorProgram } from '../../../src/sim/chaos/actors/program.ts';
import { type ActorFault, ActorRun, type Database, LOCKED_KEY } from '../../../src/sim/chaos/actors/run.ts';
import { type PostgresServer, postgresProgram, startPostgres } from '../../postgres.ts';
import { hostTestbedOf } from '../host-testbed.ts';
import type { NamespaceTestbed } from '../namespace-testbed.ts';
import { ROOT } from '../project.ts';
import type { Scenario } from '../scenario.ts';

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

export const ACTORS: readonly Scenario[] = [
  {
    name: 'actors',
    claim: 'durable actors keep their money and alarms, and heal in 5 s after faults of PostgreSQL and of their hosts',
    isExclusive: true,
    async play(run, testbed) {
      execFileSync(process.execPath, ['scripts/interop.mjs', '--prepare', 'postgres'], { cwd: ROOT });
      const server = await startPostgres({
        ip: testbed.ipOf(DATABASE),
        spawn: async (command) => testbed.spawn(await testbed.host(DATABASE), command),
      });
      const database = { url: server.url, packages: join(ROOT, 'out/interop/postgres/') };
      const hosts = hostTestbedOf<ActorProgram, ActorEntry>(run, testbed, (member, ledger) =>
        member.evaluate(({ hostAccounts }, given) => hostAccounts(...given), [SETUP, ledger, database] as const),
      );
      try {
        await new ActorRun(hosts, databaseOf(testbed, server)).play(['a', 'b', 'c'], EPISODES);
      } finally {
        await server.remove();
      }
    },
  },
];
