import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { testFolder } from '../../../helpers/folders.ts';
import { freePort, runChild, startChild } from '../../helpers/children.ts';
import { EventLog } from '../../helpers/event-log.ts';
import { bench, until } from '../../helpers/harness.ts';
import { AgentProcess, MAIN } from '../agent-process.ts';

const { cleanup } = bench();
const file = (path: string): string => fileURLToPath(new URL(path, import.meta.url));

test('an agent works as process 1 of a strict container, and leaves the cluster on SIGTERM', async () => {
  const [gossip, monitoring] = await Promise.all([freePort(), freePort()]);
  const key = `HEARSAY_KEYS=${Buffer.alloc(32, 7).toString('base64')}`;
  const observer = await AgentProcess.startWith([key], 'witness', '--bind', `127.0.0.1:${gossip}`, '--http', 'off');
  cleanup.add(() => observer.stop());

  const [root, run] = ['root', 'run'].map((name) => mkdtempSync(join(tmpdir(), `hearsay-${name}-`))) as [
    string,
    string,
  ];
  cleanup.add(() => [root, run].map((folder) => rmSync(folder, { recursive: true })));
  const settings = [
    key,
    `HEARSAY_DATA_DIR=${run}/data`,
    'HEARSAY_NAME=contained',
    'HEARSAY_BIND=127.0.0.1:0',
    `HEARSAY_JOIN=dns+localhost:${gossip}`,
    `HEARSAY_METRICS=${monitoring}`,
    `TMPDIR=${run}`,
  ];
  const container = ['--pid', '--fork', '--kill-child', '--mount', '--mount-proc', 'sh', file('container.sh')];
  const log = new EventLog<string>('contained agent');
  const child = startChild(
    'unshare',
    [...container, root, run, 'env', ...settings, process.execPath, MAIN, 'agent'],
    (line) => log.push(line),
  );
  const ended = new Promise<number | null>((resolve) => child.once('exit', resolve));
  cleanup.add(() => child.kill('SIGKILL'));

  await observer.log.wait('join of the contained agent', (line) => /member joined.*contained/.test(line), 20_000);
  const health = (path: string) => fetch(`http://127.0.0.1:${monitoring}${path}`).then(({ status }) => status);
  await until('the agent is ready', 10_000, async () => (await health('/readyz').catch(() => 0)) === 200);
  expect(await health('/healthz')).toBe(200);
  // unshare waits for process 1, its only child.
  const { stdout } = await runChild('pgrep', ['--parent', String(child.pid)], 5000);
  // As the health check of an image runs: beside the agent, with the same rights.
  const inside = ['--target', stdout.trim(), '--mount', '--pid', '--root', '--', 'setpriv', '--reuid=1000'];
  const asked = [...inside, '--regid=1000', '--clear-groups', 'env', `TMPDIR=${run}`, process.execPath, MAIN, 'health'];
  expect(await runChild('nsenter', asked, 10_000)).toMatchObject({ code: 0, stdout: 'ready\n' });
  process.kill(Number(stdout), 'SIGTERM');
  expect(await ended).toBe(0);
  await observer.log.wait('leave of the contained agent', (line) => /member left.*contained/.test(line), 5000);
});

test("under the image's entry point, a process that a script leaves behind does not stay a zombie", async () => {
  const image = readFileSync(file('../../../../examples/deploy/Dockerfile'), 'utf8');
  const entryPoint = JSON.parse(/^ENTRYPOINT (.*)/m.exec(image)?.[1] ?? '[]');
  const folder = testFolder();
  const settings = ['HEARSAY_KEYS=none', `XDG_RUNTIME_DIR=${folder}`, `XDG_STATE_HOME=${folder}`];
  const script = `exec=orphan=$(sleep 0.1 & echo $!); while [ -e /proc/$orphan ]; do sleep 0.05; done; echo reaped >&2; false`;
  const agent = [process.execPath, MAIN, 'agent', '--bind', '127.0.0.1:0', '--http', 'off', '--join', script];
  const container = ['--pid', '--fork', '--kill-child', '--mount-proc', 'env', ...settings, ...entryPoint];
  const log = new EventLog<string>('contained agent');
  const child = startChild('unshare', [...container, ...agent], (line) => log.push(line));
  cleanup.add(() => child.kill('SIGKILL'));
  expect(await log.wait('end of the script', (line) => line.includes('looked up'), 20_000)).toContain('1: reaped');
});

test('systemd accepts the unit file', async () => {
  const { code, stderr } = await runChild(
    'systemd-analyze',
    ['verify', file('../../../../examples/deploy/hearsay.service')],
    20_000,
  );
  expect([code, stderr]).toEqual([0, '']);
});

test('the manifests follow the schemas of Kubernetes', async () => {
  const validate = process.env['INTEROP_KUBERNETES'] as string;
  const { code, stdout } = await runChild(
    validate,
    ['--strict', file('../../../../examples/deploy/kubernetes.yaml')],
    20_000,
  );
  expect({ code, passed: stdout.match(/passed for resource/g)?.length }).toEqual({ code: 0, passed: 5 });
});
