import { deepStrictEqual } from 'node:assert';
import { describe, expect, it } from 'vitest';
import { bytesOf } from '../../../src/core/util/bytes.ts';
import { Prng } from '../../../src/core/util/prng.ts';
import { STATUS } from '../../../src/core/wire/constants.ts';
import { Directory } from '../../../src/features/registry/directory.ts';
import { encodeRecord, INSTANCES_MAX } from '../../../src/features/registry/record.ts';
import { LONG } from '../../helpers/long.ts';

const member = (name: string, last = 1) => ({
  name,
  address: { ip: Uint8Array.of(10, 0, 0, last), port: 7946 },
  status: STATUS.alive,
  stalled: false,
  meta: new Uint8Array(0),
});
const record = (since: number): Uint8Array =>
  encodeRecord({ name: 'web', id: '', host: '', port: 1, status: 'passing', tags: [], meta: {}, weight: 1, since });

describe('the directory', () => {
  it('an instance shows only its public fields, and equals its JSON copy', () => {
    const directory = new Directory(() => {});
    directory.setMember(member('a'));
    directory.write('a', 'web:1', record(1));
    const [instance] = directory.all('web');
    expect(Object.keys(instance).join()).toBe(
      'id,name,member,host,port,status,ownStatus,tags,meta,weight,since,isStale',
    );
    deepStrictEqual(instance, JSON.parse(JSON.stringify(instance)));
    expect(instance.health).toBe('passing');
  });

  // A process was started again under another name, and its old member is not yet known to be dead.
  it('an address that two members claim is offered once, as the instance that was registered last', () => {
    const directory = new Directory(() => {});
    for (const name of ['old', 'young']) directory.setMember(member(name));
    directory.write('young', 'web:1', record(2));
    directory.write('old', 'web:1', record(1));
    expect(directory.list('web', undefined).map(({ id }) => id)).toEqual(['young/web:1']);
    directory.removeMember('young');
    expect(directory.list('web', undefined).map(({ id }) => id)).toEqual(['old/web:1']);
  });

  it("a zone that flaps marks its instances stale each time, but each member's tags are decoded once", () => {
    let decoded = 0;
    const zoneOf = ([letter]: Uint8Array) => {
      decoded++;
      return letter === undefined ? undefined : String.fromCharCode(letter);
    };
    const directory = new Directory(() => {}, zoneOf);
    const stale = () => directory.all('web').flatMap(({ member, isStale }) => (isStale ? member : []));
    for (const [i, zone] of ['a', 'b', ''].entries()) {
      directory.setMember({ ...member(`m${i}`, i), meta: bytesOf(zone) });
      directory.write(`m${i}`, 'web:1', record(1));
    }
    for (const isLost of [true, false, true]) {
      directory.setZone('a', isLost);
      expect(stale()).toEqual(isLost ? ['m0'] : []);
    }
    expect(decoded).toBe(3);
    directory.setMember({ ...member('m0', 0), meta: bytesOf('b') });
    expect(stale()).toEqual([]);
  });

  it('a list that has followed changes equals one that is made from their result', LONG, () => {
    const prng = new Prng(1);
    const followed = new Directory(() => {});
    const latest = new Map<string, (directory: Directory) => void>();
    for (let step = 0; step < 3000; step++) {
      const [name, key] = [`m${prng.below(6)}`, `web:${prng.below(8)}`];
      const [isMember, isGone, host] = [prng.below(5) === 0, prng.below(3) === 0, prng.below(20)];
      const value = JSON.stringify({ b: prng.below(3), s: prng.below(4) });
      const change = (directory: Directory): void => {
        if (!isMember) directory.write(name, key, isGone ? undefined : value);
        else if (isGone) directory.removeMember(name);
        else directory.setMember(member(name, host));
      };
      change(followed);
      latest.set(isMember ? name : `${name}/${key}`, change);
      if (prng.below(8) > 0) continue;
      const fresh = new Directory(() => {});
      for (const again of latest.values()) again(fresh);
      const ids = followed.all('web').map(({ id }) => id);
      expect(ids).toEqual(ids.toSorted());
      expect(followed.all('web')).toEqual(fresh.all('web'));
      expect(followed.all('web').map(({ health }) => health)).toEqual(fresh.all('web').map(({ health }) => health));
      expect(followed.list('web', undefined)).toEqual(fresh.list('web', undefined));
    }
  });

  it('the directory keeps as many instances of a member as are allowed, however many it lists', () => {
    const directory = new Directory(() => {});
    directory.setMember(member('liar'));
    for (let port = 1; port <= INSTANCES_MAX + 500; port++) directory.write('liar', `web:${port}`, record(1));
    expect(directory.list('web', undefined).length).toBe(INSTANCES_MAX);
    expect(directory.refused).toBe(500);
    directory.write('liar', 'web:1', undefined);
    directory.write('liar', 'web:2000', record(1));
    expect(directory.list('web', undefined).length).toBe(INSTANCES_MAX);
  });

  it('the directory marks instances whose member is suspected or whose program hangs', () => {
    const directory = new Directory(() => {});
    directory.write('a', 'web:1', record(1));
    expect(directory.list('web', undefined)).toEqual([]);
    const statuses = [{}, { stalled: true }, { status: STATUS.suspect }].map((change) => {
      directory.setMember({ ...member('a'), ...change });
      return directory.list('web', undefined)[0]?.status;
    });
    expect(statuses).toEqual(['passing', 'warning', 'warning']);
  });
});
