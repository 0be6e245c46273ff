import { describe, expect, it } from 'vitest';
import { isAllowed, type Network, parseCidr } from '../../../src/core/protocol/base/cidr.ts';
import { VersionCheck } from '../../../src/core/protocol/sync/versions.ts';
import { parseIp } from '../../../src/core/util/address.ts';
import { MESSAGE, STATUS } from '../../../src/core/wire/constants.ts';
import { vectors } from '../../helpers/files.ts';
import { pair } from '../../helpers/pair.ts';
import { message } from '../kernels/packet-codec.fixtures.ts';

interface Case {
  note: string;
  ok: boolean;
  local_alive_vsn: number[][];
  remote: { state: keyof typeof STATUS; vsn: number[] | null }[];
}
const { cases } = vectors('version-verification') as { cases: Case[] };

/**
 * memberlist also refuses lists for members that are gone. We accept them, because nobody needs to talk to
 * those members.
 */
const isAboutTheDead = ({ remote }: Case): boolean => remote.some(({ state }) => state === 'dead');

describe('VersionCheck', () => {
  for (const testCase of cases.filter((one) => !isAboutTheDead(one))) {
    it(`a version list is ${testCase.ok ? 'accepted' : 'refused'}: ${testCase.note}`, () => {
      const check = new VersionCheck(Uint8Array.from(testCase.local_alive_vsn[0] as number[]));
      for (const { state, vsn } of testCase.remote) {
        check.add(STATUS[state], Uint8Array.from(vsn ?? []));
      }
      expect(check.refusal() === undefined).toBe(testCase.ok);
    });
  }

  it('one member with an odd version is left out, and the rest of the list is accepted', () => {
    const own = Uint8Array.of(1, 5, 2, 0, 0, 0);
    const check = new VersionCheck(own);
    expect(check.add(STATUS.alive, Uint8Array.of(1, 5, 200, 0, 0, 0))).toBe(false);
    expect(check.refusal()).toContain('protocol version 200');
    expect(check.add(STATUS.alive, own)).toBe(true);
    expect(check.refusal()).toBeUndefined();
  });
});

describe('a member with an impossible version', () => {
  it('a member with an impossible version keeps nobody from joining, and memberlist never hears of it', () => {
    const { group, a, b } = pair();
    const odd = message(MESSAGE.alive, {
      ...{ Incarnation: 1, Node: 'odd', Addr: Uint8Array.of(10, 0, 0, 9), Port: 7946, Meta: null },
      Vsn: Uint8Array.of(1, 5, 200, 0, 0, 0),
    });
    for (const node of [a, b]) group.inject(b.address, node, odd);
    const late = group.add('late');
    const request = group.act(late, (engine, now) => engine.join(now, [a.address]));
    group.until(() => late.done(request) !== undefined, 10_000);
    expect(late.done(request)?.ok).toBe(true);
    expect(a.status('odd')).toBeUndefined();
  });
});

describe('isAllowed', () => {
  const networks = ['10.0.0.0/8', '192.168.4.0/22', 'fd00::/8', '1.2.3.4/32'].map((text) => parseCidr(text) as Network);
  const outcome = (text: string): boolean => {
    const ip = parseIp(text) as Uint8Array;
    return isAllowed(networks, ip);
  };

  it('an allowed network compares exactly the bits of its prefix', () => {
    expect(['10.255.0.1', '192.168.7.255', 'fd12::1', '1.2.3.4'].map(outcome)).toEqual([true, true, true, true]);
    expect(['11.0.0.1', '192.168.8.0', 'fe80::1', '1.2.3.5'].map(outcome)).toEqual([false, false, false, false]);
  });

  it('an IPv4 address and its IPv6-mapped form count as the same address', () => {
    expect(outcome('::ffff:10.1.2.3')).toBe(true);
    expect(outcome('::ffff:11.1.2.3')).toBe(false);
  });

  it('an allowed network with prefix length 0 contains every address of its family', () => {
    const all = [parseCidr('0.0.0.0/0') as Network];
    expect(isAllowed(all, parseIp('8.8.8.8') as Uint8Array)).toBe(true);
    expect(isAllowed(all, parseIp('fd00::1') as Uint8Array)).toBe(false);
  });

  it('text that is not a network is refused', () => {
    for (const text of ['10.0.0.0', '10.0.0.0/33', 'x/8', '10.0.0/8', '10.0.0.0/', '10.0.0.0/-1', 'fd00::/129']) {
      expect(parseCidr(text)).toBeUndefined();
    }
  });
});
