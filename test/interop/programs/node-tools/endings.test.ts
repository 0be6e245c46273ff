// A program ends in the same way with and without a host of actors, and the actors survive. It runs in a terminal.
import { join } from 'node:path';
import { Cluster } from 'hearsay';
import { actors } from 'hearsay/actors';
import { afterAll, expect, test } from 'vitest';
import { sweep } from '../../../helpers/sweep.ts';
import { Project, TOOLS } from './project.ts';

const project = new Project();
afterAll(() => project.remove());

const COUNTERS = { init: () => ({ count: 0 }), methods: { add: (one) => ++one.count } };
const tool = (name: string) => JSON.stringify(join(TOOLS, 'node_modules', name));
const THROW = "setImmediate(console.log, 'runs on'); throw new TypeError('broken');";
const raise = (signal: string) => `process.kill(process.pid, '${signal}');`;

/** What runs before the member starts, what ends the program, and the status that the shell reports. */
const ENDINGS: Record<string, [before: string, end: string, status: number]> = {
  'an uncaught error': ['', THROW, 1],
  'an unhandled rejection': ['', "Promise.reject(new TypeError('broken'));", 1],
  "a stream's error": ['', "require('node:fs').createWriteStream('/dev/full').write('order');", 1],
  'an error beside node:domain': ["require('node:domain');", THROW, 1],
  'an error under ts-node': ['', THROW, 1],
  'an error under winston': [
    `const winston = require(${tool('winston')});
    const format = winston.format.printf(({ error }) => 'winston: ' + error);
    winston.createLogger({ format, transports: new winston.transports.Console({ handleExceptions: true }) });`,
    "throw new TypeError('broken');",
    1,
  ],
  'an error under Sentry': [`require(${tool('@sentry/node')}).init({});`, "throw new TypeError('broken');", 1],
  "an error, and the program's listener": ["process.on('uncaughtException', () => process.exit(9));", THROW, 9],
  'process.exit()': ["process.on('exit', (code) => console.log('exit', code));", 'process.exit(3);', 3],
  'an empty event loop': ['', 'process.stdin.unref();', 0],
  SIGTERM: ['', raise('SIGTERM'), 143],
  SIGINT: ['', raise('SIGINT'), 130],
  SIGHUP: ['', raise('SIGHUP'), 129],
  "SIGTERM, and the program's listener": ["process.on('SIGTERM', () => process.exit());", raise('SIGTERM'), 0],
};

const cases = sweep([24], [20, 22, 24, 26]).flatMap((major) => Object.keys(ENDINGS).map((name) => [name, major]));

test.each(cases)('%s on Node %i', { timeout: 300_000 }, async (name, major) => {
  const [before, end, status] = ENDINGS[name];
  const isTypeScript = name.includes('ts-node');
  const file = isTypeScript ? 'app.ts' : 'app.cjs';
  project.write({
    'tsconfig.json': '{ "compilerOptions": { "module": "commonjs", "target": "es2022" } }',
    [file]: `${before}
      const { Cluster } = require('hearsay');
      const { actors } = require('hearsay/actors');
      Cluster.start({ name: 'app', seeds: [process.env.SEED], unref: true }).then(async (cluster) => {
        process.stdin.setRawMode(true).resume();
        const counters = { init: ${COUNTERS.init}, methods: { add: ${COUNTERS.methods.add} } };
        if (process.env.HOST) await actors(cluster, 'counters', counters).shards.ready();
        cluster.on('message', () => setTimeout(() => {
          ${end}
        }));
        console.log('ready');
      });`,
  });
  const command = `node ${isTypeScript ? `${tool('ts-node/dist/bin.js')} -T` : ''} ${file}; echo status $?; stty`;

  const run = async (HOST: string) => {
    await using other = await Cluster.start({ name: 'other', bind: '127.0.0.1:0', logger: { warn() {} } });
    const counters = actors(other, 'counters', COUNTERS);
    const addAll = async () => {
      await counters.shards.settled();
      return new Set(await Promise.all(Array.from({ length: 100 }, (_, i) => counters.get(`${i}`).add())));
    };
    const program = project.inTerminal(command, { SEED: other.self.address, HOST }, major);
    await program.until('ready');
    await addAll();
    await other.send('app', '');
    await program.ended;
    expect(await addAll(), program.output).toEqual(new Set([2]));
    return program.output;
  };

  const plain = await run('');
  expect(plain).toContain(`status ${status}`);
  // Node resets the terminal at any end but SIGHUP. stty lists the settings that differ from the usual ones.
  expect(plain.includes('-icanon')).toBe(name === 'SIGHUP');
  expect(await run('1')).toBe(plain);
});
