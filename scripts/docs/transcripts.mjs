// Shows what beginners see after typical mistakes. It starts real processes with each mistake, and writes
// their output into the documents.
//
//   scripts/run scripts/docs/transcripts.mjs
//
// test/cluster/transcripts.test.ts also runs them, and compares the output.
import { fileURLToPath } from 'node:url';
import { Folder, freePort } from '../helpers/programs.mjs';
import { writeBetween } from './markers.mjs';

/** With this file in a folder, `node start.mjs "{ name: 'a' }"` starts a node with these options. */
const START = `
import { Cluster } from 'hearsay';
try {
  // On a default port, any program with the seed 127.0.0.1 would join it.
  await Cluster.start({ bind: '127.0.0.1:0', ...new Function('return ' + process.argv[2])() });
  console.log('started');
} catch (error) {
  console.error(error.code + ': ' + error.message);
}
`;

const A = "{ name: 'a', bind: '127.0.0.1:7946' }";
const A_WITH_KEY = "{ name: 'a', bind: '127.0.0.1:7946', keys: ['AAECAwQFBgcICQoLDA0ODw=='] }";

/**
 * The mistakes by their codes, each with the nodes that are started one after the other. A node has started
 * when its output contains `says`. Ports 7946 and 7947 are replaced by free ones.
 */
export const MISTAKES = {
  HEARSAY_NO_SEED: {
    nodes: [{ options: "{ name: 'b', seeds: ['127.0.0.1:7946'] }", says: 'HEARSAY_NO_SEED' }],
  },
  HEARSAY_ONLY_SEED: {
    nodes: [
      {
        options: "{ name: 'a', bind: '127.0.0.1:7946', seeds: ['127.0.0.1:7946'], rejoinIntervalMs: 500 }",
        says: 'HEARSAY_ONLY_SEED',
      },
    ],
  },
  HEARSAY_NAME_TAKEN: {
    nodes: [
      { options: A, says: 'HEARSAY_NAME_TAKEN' },
      { options: "{ name: 'a', bind: '127.0.0.1:7947', seeds: ['127.0.0.1:7946'] }", says: 'ERR_NAME_CONFLICT' },
    ],
  },
  HEARSAY_KEYS_DIFFER: {
    nodes: [
      { options: A_WITH_KEY, says: 'HEARSAY_KEYS_DIFFER' },
      { options: "{ name: 'b', bind: '127.0.0.1:7947', seeds: ['127.0.0.1:7946'] }", says: 'ERR_JOIN_FAILED' },
    ],
  },
  HEARSAY_LABEL_DIFFERS: {
    nodes: [
      { options: "{ name: 'a', bind: '127.0.0.1:7946', label: 'blue' }", says: 'started' },
      {
        options: "{ name: 'b', bind: '127.0.0.1:7947', label: 'green', seeds: ['127.0.0.1:7946'] }",
        says: 'HEARSAY_NO_SEED',
      },
    ],
  },
  HEARSAY_LAYER_STOPPED: {
    files: {
      'beacon.mjs': `export default {
  id: 16,
  name: 'beacon',
  limits: { bodyBytes: 100, perSecond: 10, answers: 0 },
  create: (port) => ({ dueMs: 0, tick: () => port.sendd('hello') }),
};`,
    },
    nodes: [{ options: "{ name: 'a', layers: [{ module: 'beacon.mjs' }] }", says: 'HEARSAY_LAYER_STOPPED' }],
  },
  ERR_BIND_FAILED: {
    nodes: [
      { options: A, says: 'started' },
      { options: "{ name: 'b', bind: '127.0.0.1:7946' }", says: 'ERR_BIND_FAILED' },
    ],
  },
};

/** The manual shows the causes of a failed join, which only the message tells apart. */
const IN_MANUAL = ['HEARSAY_NO_SEED', 'HEARSAY_KEYS_DIFFER', 'HEARSAY_LABEL_DIFFERS'];

export const documentOf = (code) => (IN_MANUAL.includes(code) ? 'docs/warnings.md' : 'test/cluster/transcripts.md');

/** Makes a mistake with real processes. Returns their output as lines of Markdown. */
export async function play({ nodes, files = {} }) {
  const ports = { 7946: await freePort(), 7947: await freePort() };
  const folder = new Folder();
  folder.write('start.mjs', START);
  for (const [name, text] of Object.entries(files)) folder.write(name, text);
  try {
    const programs = [];
    for (const { options } of nodes) {
      const program = folder.node(['start.mjs', options.replace(/\b794[67]\b/g, (port) => ports[port])]);
      programs.push(program);
      await program.until('\n');
    }
    await Promise.all(nodes.map(({ says }, i) => programs[i].until(says)));
    const shown = [
      ...Object.entries(files).flatMap(([name, text]) => [`// ${name}`, ...text.split('\n'), '']),
      ...nodes.flatMap(({ options }, i) => [
        ...(i > 0 ? [''] : []),
        `await Cluster.start(${options});`,
        ...heard(programs[i].output, ports).map((line) => `// ${line}`),
      ]),
    ];
    return ['```js', ...shown, '```'];
  } finally {
    await folder.end();
  }
}

/**
 * The output as a reader would see it, without numbers that differ each time, and without Node's hint on how
 * to find the line of code.
 */
function heard(output, ports) {
  let text = output.replace(/\(node:\d+\)/g, '(node:4711)').replace(/file:\S*\/hearsay-reader-\w+\//g, 'file:///app/');
  for (const [shown, port] of Object.entries(ports)) text = text.replaceAll(`:${port}`, `:${shown}`);
  return text.split('\n').filter((line) => line !== '' && line !== 'started' && !line.startsWith('(Use `node'));
}

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  for (const [name, mistake] of Object.entries(MISTAKES)) {
    const lines = await play(mistake);
    writeBetween(documentOf(name), name, lines);
    console.log([`\n${name}`, ...lines].join('\n'));
  }
}
