// @module-tag long
import { expect, test } from 'vitest';
import { startNode } from '../../helpers/clusters.ts';
import { readText } from '../../helpers/files.ts';
import { ask } from '../http/client.ts';
import { serve } from './serve.ts';

test('docs/openapi.json is what the agent serves (node scripts/docs/openapi.mjs writes it)', async () => {
  const server = await serve(await startNode('a'));
  const { text } = await ask(server, '/v1/openapi.json');
  const written = readText('docs/openapi.json');
  expect(JSON.parse(text)).toEqual(JSON.parse(written));
});
