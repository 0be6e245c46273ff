import { readdirSync } from 'node:fs';
import { createServer } from 'node:net';
import { expect, onTestFinished, test, vi } from 'vitest';
import {
  findAgents,
  makeRuntimeFolder,
  publish,
  removeStale,
  runtimeFolder,
  socketPath,
} from '../../src/agent/system/places.ts';
import { testFolder } from '../helpers/folders.ts';

// Elsewhere the name of a pipe is that of a unix socket in the working folder.
test('an agent with a named pipe, as on Windows, is found and forgotten', async () => {
  vi.stubEnv('RUNTIME_DIRECTORY', `${testFolder()}/run`);
  vi.spyOn(process, 'platform', 'get').mockReturnValue('win32');
  onTestFinished(() => void vi.unstubAllEnvs());
  const name = `web-${process.pid}`;
  const socket = socketPath(name);
  makeRuntimeFolder();
  const server = createServer().listen(socket);
  publish(socket, 0o600);
  const found = await findAgents().finally(() => server.close());
  await removeStale(socket);
  expect([found, readdirSync(runtimeFolder())]).toMatchObject([[{ name, socket }], []]);
});
