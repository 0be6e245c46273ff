// The process of one member. It is bundled into a project that has installed the package. It reads Requests
// from standard input and writes Replies to standard output, one line of JSON each.
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import * as hearsay from 'hearsay';
import { actors, CallRefused, postgresStore } from 'hearsay/actors';
import { type Operation, type ProcessId, Program, type Report } from '../../src/lab/sim/chaos/program.ts';
import type { ActorSetup } from '../../test/trials/actors/ledger.ts';
import { ActorProgram } from '../../test/trials/actors/program.ts';
import type { ShardSetup } from '../../test/trials/shards/ledger.ts';
import { ShardProgram } from '../../test/trials/shards/program.ts';
import { ledgerFile } from '../shards/ledger-file.ts';

/** What a function can use that a scenario evaluates in this process. */
export interface Scope {
  readonly hearsay: typeof hearsay;
  readonly cluster: hearsay.Cluster;
  readonly program: Program;
  /** These start `host`, which appends its entries to the file `ledger`. */
  hostLists(setup: ShardSetup, ledger: string): void;
  hostAccounts(setup: ActorSetup, ledger: string, database: { readonly url: string; readonly packages: string }): void;
  host?: ShardProgram | ActorProgram;
}

export type Request =
  | { readonly operation: Operation }
  | { readonly id: number; readonly source: string; readonly argument: unknown };

/** The reply with the id 0 says that the member has started. */
export type Reply =
  | { readonly report: Report }
  | { readonly id: number; readonly result?: unknown; readonly error?: string };

const reply = (line: Reply): void => void process.stdout.write(`${JSON.stringify(line)}\n`);

const portOf = (ledger: string) => ({ record: ledgerFile<object>(ledger).record, sleep });

async function evaluate(scope: Scope, id: number, source: string, argument: unknown): Promise<void> {
  try {
    reply({ id, result: await new Function(`return ${source}`)()(scope, argument) });
  } catch (error) {
    reply({ id, error: String(error) });
  }
}

const { processId, options } = JSON.parse(process.argv[2] as string) as {
  processId: ProcessId;
  options: hearsay.ClusterOptions;
};
process.on('warning', ({ code = '', message }: Error & { code?: string }) =>
  reply({ report: { type: 'warning', code, message } }),
);
const cluster = await hearsay.Cluster.start(options);
const program = new Program(cluster, processId, (report) => reply({ report }));
const scope: Scope = {
  hearsay,
  cluster,
  program,
  hostLists(setup, ledger) {
    scope.host = new ShardProgram(cluster, setup, portOf(ledger));
  },
  hostAccounts(setup, ledger, { url, packages }) {
    const { Pool } = createRequire(packages)('pg');
    const store = postgresStore(
      new Pool({ connectionString: url, connectionTimeoutMillis: 4000 }).on('error', () => {}),
    );
    scope.host = new ActorProgram(cluster, setup, { ...portOf(ledger), store, actors, CallRefused });
  },
};
process.once('SIGTERM', () => void cluster.leave().then(() => process.exit(0)));
reply({ id: 0 });
for await (const line of createInterface({ input: process.stdin })) {
  const request = JSON.parse(line) as Request;
  if ('operation' in request) program.perform(request.operation);
  else void evaluate(scope, request.id, request.source, request.argument);
}
process.exit(0);
