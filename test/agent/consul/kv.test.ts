// @module-tag long
import { expect, test } from 'vitest';
import { startNodes } from '../../helpers/clusters.ts';
import { serve } from '../api/serve.ts';
import { ask } from '../http/client.ts';

test('keys and values are written at one agent, read at another, and a watcher hears of its own key only', async () => {
  const [first, second] = await startNodes(['a', 'b']);
  const [here, there] = [await serve(first), await serve(second)];
  const put = (path: string, body: string | Uint8Array) => ask(here, `/v1/kv/${path}`, { method: 'PUT', body });
  const missing = await ask(there, '/v1/kv/app/limit');
  expect(missing.status).toBe(404);
  const written = ask(there, `/v1/kv/app/limit?index=${missing.headers['x-consul-index']}&wait=10s`);
  await put('app/other', 'x');
  expect((await put('app/limit?flags=7', Uint8Array.of(0, 255))).text).toBe('true');
  const { text, headers } = await written;
  const [pair] = JSON.parse(text);
  expect(pair).toMatchObject({ Key: 'app/limit', Flags: 7, Value: 'AP8=', LockIndex: 0 });
  expect(pair.ModifyIndex).toBe(pair.CreateIndex);

  // Some clients wait for the index of the value, and some for that of the answer.
  for (const index of [pair.ModifyIndex, headers['x-consul-index']]) {
    const next = ask(there, `/v1/kv/app/limit?index=${index}&wait=300ms`);
    await put('app/other', `${index}`);
    expect((await next).text).toBe(text);
  }
  await put('app/deep/er', '');
  await put('b', 'c');
  const read = async (path: string): Promise<unknown> => JSON.parse((await ask(here, `/v1/kv/${path}`)).text);
  expect(await read('app/?keys&separator=/')).toEqual(['app/deep/', 'app/limit', 'app/other']);
  expect(await read('?keys')).toEqual(['app/deep/er', 'app/limit', 'app/other', 'b']);
  expect(await read('app/?recurse')).toMatchObject([{ Key: 'app/deep/er', Value: null }, { Key: 'app/limit' }, {}]);
  expect((await ask(here, '/v1/kv/b?raw')).text).toBe('c');

  expect((await put('', 'x')).text).toContain('no key');
  await ask(here, '/v1/kv/app/?recurse', { method: 'DELETE' });
  expect(await read('?keys')).toEqual(['b']);
});
