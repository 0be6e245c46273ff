import { join } from 'node:path';
import type { ChaosRun } from '../../src/lab/sim/chaos/run.ts';
import type { HostTestbed } from '../../test/trials/shards/hosts.ts';
import { ledgerFile } from '../shards/ledger-file.ts';
import type { MemberProcess } from './member-process.ts';
import type { NamespaceTestbed } from './namespace-testbed.ts';

/** Real processes as hosts. `open` makes a member a host, whose program appends its entries to the file `ledger`. */
export function hostTestbedOf<Program, Entry>(
  run: ChaosRun,
  testbed: NamespaceTestbed,
  open: (member: MemberProcess, ledger: string) => Promise<unknown>,
): HostTestbed<Program, Entry> {
  const ledger = join(testbed.folderOf('conductor'), 'ledger');
  return {
    get nowMs() {
      return testbed.nowMs;
    },
    get wallMs() {
      return Date.now();
    },
    wait: (ms) => testbed.wait(ms),
    async start(name, seeds) {
      await run.start({ name, seeds });
      await open(testbed.member(name), ledger);
    },
    stop: (name, how) => run.stop(name, how),
    pause: (name, ms) => run.pause(name, ms),
    block: (name, ms) =>
      void testbed
        .member(name)
        .evaluate((_, waitMs) => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, waitMs), ms)
        // The next call to a process that has ended reports that.
        .catch(() => undefined),
    setNetwork: (faults) => run.testbed.setNetwork(faults),
    call: (name, method) =>
      testbed
        .member(name)
        .evaluate(({ host }, key) => Reflect.get(host as object, key).call(host), String(method)) as Promise<never>,
    ...ledgerFile<Entry>(ledger),
  };
}
