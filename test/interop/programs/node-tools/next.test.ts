import { cpSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeEach, describe, expect, test } from 'vitest';
import { freePort } from '../../../../scripts/helpers/programs.mjs';
import { nextEvent, startNode, untilMembers } from '../../../helpers/clusters.ts';
import { PATIENCE, Project, recipe, TOOLS } from './project.ts';

const project = new Project();
// A copy, because Next.js does not follow a symbolic link out of its project.
cpSync(join(TOOLS, 'node_modules'), join(project.path, 'node_modules'), {
  recursive: true,
  filter: (path) => !/node_modules\/(node\d+|@?pm2|\.bin)$/.test(path),
});
afterAll(() => project.remove());

const NEXT = 'node_modules/next/dist/bin/next';
const ENV = { NEXT_TELEMETRY_DISABLED: '1', HOSTNAME: '127.0.0.1' };

beforeEach(() =>
  project.write({
    ...Object.fromEntries(['lib/cluster.js', 'app/page.js', 'next.config.mjs'].map((file) => [file, recipe(file)])),
    'app/layout.js': 'export default ({ children }) => <html><body>{children}</body></html>;',
    'app/api/route.js': `import { getCluster } from '../../lib/cluster.js';
      export async function GET() {
        const cluster = await getCluster();
        const { name, isStopped, backend, self } = cluster;
        return Response.json({ name, isStopped, backend: backend.name, startedAt: self.startedAt });
      }`,
  }),
);

async function serve(args: string[], env = {}) {
  const PORT = String(await freePort());
  const program = project.start(args, { ...ENV, PORT, ...env });
  await program.until('Ready in');
  const get = async (path: string) => (await fetch(`http://127.0.0.1:${PORT}${path}`)).text();
  /** Expects that route and page share a running member, and returns it. */
  const member = async (backend = 'native') => {
    const first = JSON.parse(await get('/api'));
    expect(await get('/')).toContain(`served by ${first.name}<`);
    expect(JSON.parse(await get('/api'))).toEqual({ ...first, isStopped: false, backend });
    return first;
  };
  const stop = () => {
    program.child.kill('SIGTERM');
    return program.ended;
  };
  return { program, get, member, stop };
}

describe('Next.js', { timeout: 600_000 }, () => {
  test('without its setting, the error of a page names it', async () => {
    project.write({ 'next.config.mjs': 'export default {};' });
    const { program, get } = await serve([NEXT, 'dev']);
    await get('/');
    await program.until(/Error/);
    expect(program.output).toContain("serverExternalPackages: ['hearsay']");
  });

  test('dev has one member, also after an edit', async () => {
    const { get, member } = await serve([NEXT, 'dev']);
    const before = await member();
    project.write({
      'lib/cluster.js': `${recipe('lib/cluster.js')}\nexport const edited = true;`,
      'app/page.js': recipe('app/page.js').replace('served by', 'now served by'),
    });
    await expect.poll(() => get('/'), PATIENCE).toContain('now served by');
    expect(await member()).toEqual(before);
  });

  test('a build has one member, which leaves; standalone has the addon, or warns once', async () => {
    project.write({ 'next.config.mjs': recipe('next.config.mjs').replace('{', "{ output: 'standalone',") });
    await project.run([NEXT, 'build'], ENV);
    // Outside the project, so that nothing is found in its node_modules.
    const deployed = mkdtempSync(join(tmpdir(), 'standalone-'));
    cpSync(join(project.path, '.next/standalone'), deployed, { recursive: true, verbatimSymlinks: true });
    const witness = await startNode('witness', { bind: '127.0.0.1:7946' });
    for (const args of [[NEXT, 'start'], [join(deployed, 'server.js')]]) {
      const { member, stop } = await serve(args, { NEXT_MANUAL_SIG_HANDLE: 'true' });
      const { name } = await member();
      // The second process has the name of one that has left, so the witness lists it only after its refutation.
      await untilMembers(witness, (members) => members.length === 2);
      expect(await Promise.all([nextEvent(witness, 'leave'), stop()])).toMatchObject([{ name }, 0]);
    }
    rmSync(join(deployed, 'node_modules/hearsay/prebuilds'), { recursive: true });
    const { program, member, stop } = await serve([join(deployed, 'server.js')]);
    await member('js');
    await stop();
    expect(program.output.match(/HEARSAY_NATIVE_MISSING/g)).toHaveLength(1);
  });
});
