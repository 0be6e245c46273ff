// @module-tag long
import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { ROOT } from '../../helpers/files.ts';

const FAKES = {
  'the global function': 'globalThis.setImmediate = () => {};',
  'node:timers too': "require('node:test').mock.timers.enable();",
};

test.each(Object.entries(FAKES).flatMap(([what, fake]) => ['before', 'after'].map((when) => [what, when, fake])))(
  'the simulator runs when %s is faked %s its import',
  async (_, when, fake) => {
    const program = `${when === 'before' ? fake : ''}
      const { Simulation } = require('hearsay/sim');
      ${when === 'after' ? fake : ''}
      const sim = new Simulation();
      sim.addNodes(3);
      sim.joinAll();
      sim.runAsync(5000).then(() => sim.cluster('n2').leave()).then(() => sim.runAsync(1000))
        .then(() => console.log(sim.cluster('n0').members().length, 'members'));`;
    const { stdout } = await promisify(execFile)(process.execPath, ['-e', program], { cwd: ROOT });
    expect(stdout).toContain('2 members');
  },
);
