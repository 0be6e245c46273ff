import { onTestFinished } from 'vitest';
import { Folder } from '../../../scripts/helpers/programs.mjs';

/** A folder whose programs end with the test. */
export function programFolder(): Folder {
  const folder = new Folder();
  onTestFinished(() => folder.end());
  return folder;
}

/** Runs `body` in a process of its own, after `cluster` has started on loopback with these options. */
export function runMember(options: object, body: string) {
  const folder = programFolder();
  folder.write(
    'member.mjs',
    `import { once } from 'node:events';
    import { Cluster } from 'hearsay';
    const { log } = console;
    const cluster = await Cluster.start(${JSON.stringify({ bind: '127.0.0.1:0', ...options })});
    ${body}`,
  );
  return folder.node(['member.mjs']);
}
