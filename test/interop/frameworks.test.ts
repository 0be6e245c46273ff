// The rows of test/shutdown that need frameworks, on the newest Node. The suite `shutdown` has the other versions.
import { FRAMEWORK_ROWS } from '../shutdown/frameworks.ts';
import { testRows } from '../shutdown/table.ts';

testRows(FRAMEWORK_ROWS, process.env.INTEROP_NEWEST_NODE, process.env.INTEROP_FRAMEWORKS);
