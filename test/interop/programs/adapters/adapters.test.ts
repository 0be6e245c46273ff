// The adapters from the packed package. One file, so that the package is packed once.
import { afterAll, beforeAll, expect, test } from 'vitest';
import { describeFetch } from './fetch.ts';
import { Project } from './project.ts';
import { describeRecipes } from './recipes.ts';
import { describeSocketIo } from './socket-io.ts';
import { describeSocketIoDifferential } from './socket-io-differential.ts';

const project = new Project(process.env['INTEROP_ADAPTERS'] as string);
beforeAll(async () => {
  await project.install();
  expect(await project.compileRecipes()).toEqual([
    'call.ts',
    'chat.ts',
    'grpc-call.ts',
    'cache.ts',
    'limit.ts',
    'presence.ts',
    'cron.ts',
    'every.ts',
    'table-seeds.ts',
    'member.ts',
    'otel.ts',
    'web.ts',
    'fastify-chat.ts',
    'flags.ts',
  ]);
}, 600_000);
afterAll(() => project.remove());

describeRecipes(project);
describeFetch(project);
describeSocketIo(project);
describeSocketIoDifferential(project);

test('a trace of OpenTelemetry continues at the owner of an actor, and in the calls that it makes', async () => {
  const program = project.start(process.execPath, ['tracing.mjs']);
  const path = 'carts.add caller > carts.add owner > stock.ask caller > stock.ask owner > query';
  expect([await program.exit, program.output]).toEqual([0, `first > ${path}\nsecond > ${path}\n`]);
}, 120_000);

test("the simulator runs with Jest's fakeTimers.enableGlobally", async () => {
  const fakeTimers = { enableGlobally: true };
  const config = { testRegex: 'fake-timers.cjs', transform: {}, cache: false, testTimeout: 60_000, fakeTimers };
  const jest = project.start(process.execPath, [
    project.require.resolve('jest/bin/jest'),
    '-c',
    JSON.stringify(config),
  ]);
  expect([await jest.exit, jest.output]).toEqual([0, expect.stringContaining('1 passed')]);
}, 120_000);
