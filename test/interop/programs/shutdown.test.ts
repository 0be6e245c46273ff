// The whole table of test/cluster/shutdown, with the frameworks from npm, on each supported version of Node.
import { describe } from 'vitest';
import { FRAMEWORK_ROWS } from '../../cluster/shutdown/frameworks.ts';
import { ROWS, testRows } from '../../cluster/shutdown/table.ts';
import { nodeOf } from './adapters/project.ts';

const nodes = [
  [20, await nodeOf(20)],
  [22, await nodeOf(22)],
  [24, await nodeOf(24)],
  [26, process.env.INTEROP_NEWEST_NODE],
];

describe.each(nodes)('Node %i', (_, node) => {
  testRows([...FRAMEWORK_ROWS, ...ROWS], node, process.env.INTEROP_FRAMEWORKS);
});
