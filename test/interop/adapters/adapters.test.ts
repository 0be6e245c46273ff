// The adapters from the packed package. One file, so that the package is packed once.
import { afterAll, beforeAll, expect } from 'vitest';
import { describeFetch } from './fetch.ts';
import { Project } from './project.ts';
import { describeRecipes } from './recipes.ts';
import { describeSocketIo } from './socket-io.ts';
import { describeSocketIoDifferential } from './socket-io-differential.ts';

const project = new Project(process.env['INTEROP_ADAPTERS'] as string);
beforeAll(async () => {
  await project.install();
  expect(await project.compileRecipes()).toEqual(['web.ts', 'call.ts', 'chat.ts', 'grpc-call.ts', 'cache.ts']);
}, 600_000);
afterAll(() => project.remove());

describeRecipes(project);
describeFetch(project);
describeSocketIo(project);
describeSocketIoDifferential(project);
