// Compiles a small program against the package, with a compiler and settings that users have.
import { execFileSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = fileURLToPath(new URL('../..', import.meta.url));

const PROGRAM = `
import { subscribe } from 'node:diagnostics_channel';
import { Cluster, HearsayError, type ClusterOptions, type DiagnosticsChannels, type Member } from 'hearsay';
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
  const project = mkdtempSync(join(tmpdir(), 'hearsay-types-'));
  try {
    mkdirSync(join(project, 'node_modules', '@types'), { recursive: true });
    symlinkSync(root, join(project, 'node_modules', 'hearsay'), 'junction');
    symlinkSync(join(root, 'node_modules/@types/node'), join(project, 'node_modules/@types/node'), 'junction');
    writeFileSync(join(project, `main.${extension}`), program);
    const compilerOptions = { ...settings, strict: true, noEmit: true, types: ['node'], skipLibCheck: false };
    writeFileSync(join(project, 'tsconfig.json'), JSON.stringify({ compilerOptions, files: [`main.${extension}`] }));
    execFileSync(process.execPath, [join(root, 'node_modules', compiler, 'bin', 'tsc'), '-p', project]);
    return '';
  } catch (error) {
    return String((error as { stdout?: Buffer }).stdout ?? error);
  } finally {
    rmSync(project, { recursive: true, force: true });
  }
}
