// A host of the fencing example:  fenced-host.mjs NAME SEED DATABASE_URL
// The line "hold" on standard input keeps its next query back until the line "release".
import { once } from 'node:events';
import { createRequire } from 'node:module';
import { createInterface } from 'node:readline';
import { Cluster } from 'hearsay';
import { fencedCounters } from '../../examples/shards/fenced-counters.mjs';

const [name, seed, connectionString] = process.argv.slice(2);
const { Pool } = createRequire(`${process.env.INTEROP_POSTGRES}/`)('pg');
const pool = new Pool({ connectionString, max: 4 });
const lines = createInterface({ input: process.stdin });
let isHolding = false;
lines.on('line', (line) => {
  isHolding = line === 'hold';
  if (isHolding) console.log('holding');
});

async function query(text, values) {
  if (!isHolding) return pool.query(text, values);
  isHolding = false;
  console.log('held');
  await once(lines, 'line');
  const result = await pool.query(text, values);
  console.log(`the held query wrote ${result.rowCount} rows`);
  return result;
}

fencedCounters(await Cluster.start({ name, bind: '127.0.0.1:0', seeds: [seed], requireJoin: true }), { query });
