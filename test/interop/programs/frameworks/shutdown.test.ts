// The rows of test/cluster/shutdown that need frameworks, on the newest Node. The suite `shutdown` has the other versions.
import { FRAMEWORK_ROWS } from '../../../cluster/shutdown/frameworks.ts';
import { testRows } from '../../../cluster/shutdown/table.ts';

testRows(FRAMEWORK_ROWS, process.env.INTEROP_NEWEST_NODE, process.env.INTEROP_FRAMEWORKS);
