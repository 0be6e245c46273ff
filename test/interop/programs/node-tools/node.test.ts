import { afterAll, describe, expect, test } from 'vitest';
import { programsOf } from '../../../helpers/documents.ts';
import { readText } from '../../../helpers/files.ts';
import { PATIENCE, Project, recipe } from './project.ts';

const project = new Project();
afterAll(() => project.remove());

describe.each([20, 22, 24, 26])('Node %i', { timeout: PATIENCE.timeout }, (major) => {
  test("--watch starts the README's first program, and again after an edit", async () => {
    const code = programsOf('README.md')['node.mjs'];
    project.write({ 'node.mjs': code });
    const program = project.start(['--watch', 'node.mjs', 'a'], {}, major);
    await program.until('a is here');
    project.write({ 'node.mjs': code.replace('is here', 'is back') });
    await program.until('a is back');
    expect(program.output).not.toMatch(/Error|HEARSAY/);
  });

  test('--watch runs the threads that process large messages', async () => {
    project.write({ 'app.mjs': readText('test/interop/package/tools/app.mjs') });
    const program = project.start(['--watch', 'app.mjs'], {}, major);
    await program.until(/Completed|Failed/);
    expect(program.output).toMatch(/500000 bytes from b, native.*Completed/s);
  });

  test("--test runs the manual's test with coverage, and exits", async () => {
    project.write({ 'cluster.test.mjs': recipe('cluster.test.mjs') });
    const args = ['--test', '--experimental-test-coverage', 'cluster.test.mjs'];
    expect(await project.run(args, {}, major)).toMatch(/ pass 1\n/);
  });
});
