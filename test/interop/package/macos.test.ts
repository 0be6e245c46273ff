// scripts/interop/main.mjs runs this file under the limits of macOS (scripts/platforms/like-macos.ts).
import { afterAll, describe, expect, it } from 'vitest';
import { nativeUdp } from '../../../src/core/transport/native.ts';
import { hasOneLoopbackAddress } from '../../../src/lab/loadtest/loopback.ts';
import { Machine } from '../../cli/machine.ts';

const machine = new Machine();
afterAll(() => machine.end());

describe("macOS's limits", () => {
  it('are in effect', async () => {
    expect([await hasOneLoopbackAddress(), nativeUdp()]).toEqual([true, undefined]);
  });

  it('agents with long names find each other, and commands find each by its name', async () => {
    const names = ['1', '2'].map((end) => `a-macbook-with-a-name-above-32-characters-${end}`);
    for (const name of names) await machine.agent(name);
    for (const name of names) {
      const { output } = await machine.run(['members', '--agent', name]);
      expect(output.match(/^\S+/gm)).toEqual(names);
    }
  });

  it('the nodes of a load test join, and detect a killed one', async () => {
    const args = [
      '--nodes',
      '10',
      '--start',
      'join',
      '--scenario',
      'kill-1',
      '--settle',
      '1',
      '--no-rehearsal',
      '--json',
      '-',
    ];
    const { output } = await machine.run(['loadtest', ...args]);
    expect(JSON.parse(output.slice(output.indexOf('{')))).toMatchObject({ packets: 'dgram', killed: 1, verdicts: 9 });
  });
});
