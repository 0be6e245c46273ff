import { expect, test } from 'vitest';
import { listen } from '../../../src/agent/http/listen.ts';
import { type Route, text } from '../../../src/agent/http/port.ts';

const route = (access: Route['access']): Route => ({
  method: 'GET',
  path: '/',
  access,
  summary: '',
  handle: () => text('ok'),
});
/** This machine, but written so that the agent cannot know it. */
const addresses = [{ host: '127.1', port: 0 }];

test('an address that others may reach needs a token, unless all that it answers is for everybody', async () => {
  const mixed = listen({ addresses, routes: [route('open'), route('read')], server: 'node' });
  await expect(mixed).rejects.toThrow('Add --http-tokens FILE');
  const open = await listen({ addresses, routes: [route('open')], server: 'node' });
  try {
    const port = open.addresses[0]?.split(':').at(-1);
    expect((await fetch(`http://127.0.0.1:${port}/`)).status).toBe(200);
  } finally {
    await open.close(1000);
  }
});
