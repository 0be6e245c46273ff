// @module-tag long
// The limits of docs/limits.md refuse before the heap is full.
import { execFile } from 'node:child_process';
import { fileURLToPath } from 'node:url';
import { expect, it } from 'vitest';
import { SWEEP, sweep } from '../helpers/sweep.ts';

const PROGRAM = fileURLToPath(new URL('limits-program.mjs', import.meta.url));
const COSTLY = [
  ['broadcasts', 256, 'ERR_SEND_QUEUE_FULL'],
  ['topics', 384, 'ERR_TOPIC_LIMIT'],
  ['calls', 384, 'ERR_SEND_QUEUE_FULL'],
  ['sends', 2560, 'ERR_SEND_QUEUE_FULL'],
];

it.each([
  ['message', 256, 'ERR_MESSAGE_TOO_LARGE'],
  ['JSON message', 256, 'ERR_MESSAGE_TOO_LARGE'],
  ['confirmations', 256, 'ERR_TOPIC_LIMIT'],
  ['topics of a leaf', 256, 'ERR_TOPIC_LIMIT'],
  ['messages of a leaf', 256, 'ERR_TOPIC_LIMIT'],
  ['requests', 256, '1024 questions wait'],
  ['jobs', 256, 'ERR_SEND_QUEUE_FULL'],
  ['jobs outside ASCII', 256, 'ERR_SEND_QUEUE_FULL'],
  ['jobs with signals', 256, 'ERR_SEND_QUEUE_FULL'],
  ['followed jobs', 256, 'ERR_SEND_QUEUE_FULL'],
  ['workers', 256, '10000 workers'],
  ['maps', 384, 'ERR_MAP_LIMIT'],
  ['JSON value', 256, 'ERR_MAP_LIMIT'],
  ['names of shards', 256, '1024 names are open'],
  ['data of a call', 256, 'ERR_MESSAGE_TOO_LARGE'],
  ['state of an actor', 256, 'state: its JSON has more than'],
  ['shard of actors', 256, 'its shard would exceed'],
  ['instances', 256, 'may have 1000 instances'],
  ['JSON of an instance', 256, 'meta: its JSON has more than'],
  ...sweep([], COSTLY),
])('the limit for %s refuses within a heap of %i MB', { ...SWEEP, timeout: 300_000 }, async (limit, heap, refusal) => {
  const args = [`--max-old-space-size=${heap}`, PROGRAM, limit];
  const output = await new Promise((resolve) => execFile(process.execPath, args, (_, out, err) => resolve(out + err)));
  expect(output).toContain(refusal);
});
