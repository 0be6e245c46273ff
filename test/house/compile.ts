// Compiles a small program against the package, with a compiler and settings that users have.
import { spawnSync } from 'node:child_process';
import { mkdirSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT, repoPath } from '../helpers/files.ts';
import { testFolder } from '../helpers/folders.ts';

const PROGRAM = `
import { subscribe } from 'node:diagnostics_channel';
import { Cluster, HearsayError, type ClusterOptions, type DiagnosticsChannels, type Member } from 'hearsay';
import { type JobWorker, jobs } from 'hearsay/jobs';
import { Leaf } from 'hearsay/leaf';
import { metricsText } from 'hearsay/prometheus';
import { Simulation } from 'hearsay/sim';
const options: ClusterOptions = { name: 'a' };
export async function names(): Promise<string[]> {
  const cluster = await Cluster.start(options);
  const members: readonly Member[] = cluster.members();
  return members.map((member) => member.name);
}
export const metrics = async (): Promise<string> => metricsText(await Cluster.start(options));
export const leaves = async (): Promise<Leaf> => (await Cluster.start({ role: 'leaf', seeds: ['a'] })) ?? Leaf.start({ seeds: ['a'] });
export function lengths(cluster: Cluster): Promise<number> {
  const queue = jobs<{ text: string }, number>(cluster, 'lengths');
  const worker: JobWorker = queue.work(async ({ text }, { attempt, signal }) => (signal.aborted ? attempt : text.length));
  cluster.shutdownOnSignals({ close: [worker, () => undefined] });
  // @ts-expect-error: a job has its type.
  void queue.submit('text');
  return queue.submit({ text: 'a' }, { attempts: 1 });
}
subscribe('hearsay:event', (message) => {
  const { cluster, event } = message as DiagnosticsChannels['hearsay:event'];
  if (event.type === 'dead') console.log(cluster, event.member.name);
});
subscribe('hearsay:probe', (message) => console.log((message as DiagnosticsChannels['hearsay:probe']).rttMs.toFixed(1)));
export const isOurs = (error: unknown): boolean => error instanceof HearsayError && error.code === 'ERR_TIMEOUT';
export const simulation: Simulation = new Simulation({ seed: 1 });
// @ts-expect-error: a wrong option is noticed, so the types are really there.
export const wrong: ClusterOptions = { name: 1 };
`;

/** Returns what the compiler complains about: nothing when the types of the package are right. */
export function complaintsOf(
  compiler: 'typescript' | 'typescript-5',
  settings: { readonly module: string; readonly moduleResolution: string; readonly target: string },
  extension: string,
  program = PROGRAM,
): string {
  const compilerOptions = { ...settings, skipLibCheck: false };
  return compile(compiler, compilerOptions, { [`main.${extension}`]: program });
}

/** Compiles these files under `strict` in a project that has the package installed. Returns the errors. */
export function compile(compiler: string, options: object, files: Readonly<Record<string, string>>): string {
  const project = testFolder();
  mkdirSync(join(project, 'node_modules', '@types'), { recursive: true });
  symlinkSync(ROOT, join(project, 'node_modules', 'hearsay'), 'junction');
  symlinkSync(repoPath('node_modules/@types/node'), join(project, 'node_modules/@types/node'), 'junction');
  for (const [file, text] of Object.entries(files)) writeFileSync(join(project, file), text);
  const compilerOptions = { ...options, strict: true, noEmit: true, types: [] };
  writeFileSync(join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions }));
  const tsc = repoPath(`node_modules/${compiler}/bin/tsc`);
  const { status, stdout, stderr } = spawnSync(process.execPath, [tsc], { cwd: project, encoding: 'utf8' });
  return status === 0
    ? stdout
    : `exit code ${status}
${stdout}${stderr}`;
}
