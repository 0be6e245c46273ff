import { expect, it } from 'vitest';
import { MERGE_FLAG } from '../../../src/core/kernels/contract.ts';
import { START_BIT, STATUS } from '../../../src/core/wire/constants.ts';
import { alive, dead, Rig, type TableEngine } from './member-table.fixtures.ts';

const EXT = 0x101;

/**
 * The layers that a member runs. These bits never change while its process lives, and memberlist does not
 * pass them on.
 */
export function memberTableLayersContract(engine: TableEngine): void {
  it('a new member or incarnation sets the list of layers, also an empty one', () => {
    const rig = new Rig(engine);
    rig.merge(0, [alive('n', 1, { ext: EXT, layers: 3 })]);
    expect(rig.row('n')?.layers).toBe(3);
    rig.merge(1, [alive('n', 2, { ext: EXT, layers: 0x80000001 })]);
    expect(rig.row('n')?.layers).toBe(0x80000001);
    rig.merge(2, [alive('n', 3, { ext: EXT })]);
    expect(rig.row('n')?.layers).toBe(0);
  });

  it('layers are added to a known incarnation that had none, and others are not told', () => {
    const rig = new Rig(engine);
    rig.merge(0, [alive('n', 5, { meta: 'm' })]);
    rig.merge(1, [alive('n', 5, { ext: EXT, layers: 3, meta: 'other' })]);
    // The capability flags were new too, so they are passed on.
    expect(rig.changes()).toMatchObject([{ kind: 'ext', flags: ['rebroadcast'] }]);
    expect(rig.row('n')).toMatchObject({ layers: 3, ext: EXT, meta: 'm' });

    rig.merge(2, [alive('o', 5)]);
    rig.table.noteExt(rig.slot('o'), EXT);
    rig.merge(3, [alive('o', 5, { ext: EXT, layers: 7 })]);
    expect(rig.changes()).toMatchObject([{ kind: 'ext', flags: [] }]);
    expect(rig.row('o')?.layers).toBe(7);
    rig.merge(4, [alive('o', 5, { ext: EXT, layers: 7 }), alive('o', 5, { ext: EXT, layers: 1 }), alive('o', 5)]);
    expect(rig.kinds()).toEqual([]);
    expect(rig.row('o')?.layers).toBe(7);
  });

  it('layers are not taken from an older incarnation, from another address, or about the dead', () => {
    const rig = new Rig(engine);
    rig.merge(0, [alive('n', 5)]);
    rig.merge(1, [alive('n', 4, { ext: EXT, layers: 3 }), alive('n', 5, { ext: EXT, layers: 3, ip: '10.3.3.3' })]);
    expect(rig.row('n')?.layers).toBe(0);
    rig.merge(2, [dead('n', 5), alive('n', 5, { ext: EXT, layers: 3 })]);
    expect(rig.row('n')).toMatchObject({ status: STATUS.dead, layers: 0 });
  });

  it('layers survive forwarders that drop them, and are gone when the member returns without any', () => {
    const rig = new Rig(engine);
    rig.merge(0, [alive('n', 5, { ext: EXT, layers: 3 })]);
    rig.merge(1, [alive('n', 6, { meta: 'new' })]);
    expect(rig.row('n')).toMatchObject({ layers: 3, meta: 'new', incarnation: 6 });
    rig.merge(2, [dead('n', 6), alive('n', 7)]);
    expect(rig.row('n')).toMatchObject({ status: STATUS.alive, layers: 0 });
  });

  it('a list of layers from our earlier life is refuted', () => {
    const rig = new Rig(engine);
    const own = { ip: '10.0.0.1', ext: EXT };
    rig.merge(0, [alive('self', 1, { ...own, layers: 3 })], MERGE_FLAG.bootstrap);
    rig.table.setOwnExt(EXT);
    rig.merge(1, [alive('self', 1, { ...own, layers: 3 }), alive('self', 1, own), alive('self', 1, { ip: own.ip })]);
    expect(rig.kinds()).toEqual([]);
    rig.merge(2, [alive('self', 1, { ...own, layers: 1 })]);
    expect(rig.changes()).toMatchObject([{ kind: 'refute', incarnation: 2 }]);
    expect(rig.row('self')?.layers).toBe(3);
  });

  const life = (startedMs: number) => ({ ext: EXT, layers: START_BIT, startedMs });

  it('another start is a new life of the member, and a new generation of its row', () => {
    const rig = new Rig(engine);
    rig.merge(0, [alive('n', 1, { ...life(1000), meta: 'm' })]);
    const { generation } = rig.row('n');
    rig.merge(1, [alive('n', 2, { ...life(1000), meta: 'm' })]);
    expect(rig.row('n')).toMatchObject({ generation, startedMs: 1000, meta: 'm' });
    rig.merge(2, [alive('n', 3, { ...life(2000), meta: 'm' })]);
    expect(rig.changes()[0].flags).toContain('restarted');
    expect(rig.changes()[0].flags).not.toContain('metaChanged');
    expect(rig.row('n')).toMatchObject({ generation: generation + 1, startedMs: 2000, meta: 'm' });
  });

  it('a start survives forwarders that drop it, and is added to a known incarnation that had none', () => {
    const rig = new Rig(engine);
    rig.merge(0, [alive('n', 1, life(0))]);
    const { generation } = rig.row('n');
    rig.merge(1, [alive('n', 1, life(1000))]);
    rig.merge(2, [alive('n', 2, life(0)), alive('n', 3)]);
    expect(rig.row('n')).toMatchObject({ generation, startedMs: 1000, incarnation: 3 });
  });

  it('offers change with the incarnation, and apart from the metadata', () => {
    const rig = new Rig(engine);
    rig.merge(0, [alive('n', 1, { ...life(1000), meta: 'm'.repeat(512), offers: 'a' })]);
    rig.merge(1, [alive('n', 2, { ...life(1000), meta: 'm'.repeat(512), offers: 'b'.repeat(511) })]);
    expect(rig.changes()[0].flags).toEqual(['rebroadcast', 'offersChanged']);
    rig.merge(2, [alive('n', 1, { ...life(1000), offers: 'a' })]);
    expect(rig.row('n')).toMatchObject({ startedMs: 1000, meta: 'm'.repeat(512), offers: 'b'.repeat(511) });
  });

  it('offers that a forwarder has dropped are unknown, until their incarnation arrives whole', () => {
    const rig = new Rig(engine);
    rig.merge(0, [alive('n', 1, { ...life(1000), offers: 'a' }), alive('n', 2)]);
    rig.merge(1, [alive('n', 2, { ...life(2000), offers: 'of another process' })]);
    expect(rig.row('n')).toMatchObject({ startedMs: 1000, offers: '' });
    rig.merge(2, [alive('n', 2, { ...life(1000), offers: 'b' }), alive('n', 2, life(1000))]);
    expect([rig.kinds(), rig.row('n').offers]).toEqual([['ext'], 'b']);
  });

  it('offers that exceed 512 bytes together with the name are ignored', () => {
    const rig = new Rig(engine);
    rig.merge(0, [alive('nn', 1, { ...life(1000), offers: 'a'.repeat(511) })]);
    expect(rig.row('nn')).toMatchObject({ status: STATUS.alive, offers: '' });
  });

  it('our earlier life is refuted, although nothing else differs', () => {
    const rig = new Rig(engine);
    rig.merge(0, [alive('self', 1, life(2000))], MERGE_FLAG.bootstrap);
    rig.table.setOwnExt(EXT);
    rig.merge(1, [alive('self', 1, life(2000)), alive('self', 1, life(0))]);
    expect(rig.kinds()).toEqual([]);
    rig.merge(2, [alive('self', 1, life(1000))]);
    expect(rig.changes()).toMatchObject([{ kind: 'refute', incarnation: 2 }]);
    expect(rig.row('self').startedMs).toBe(2000);
  });

  it('nothing has changed when a list of layers has to wait for memory', () => {
    const rig = new Rig(engine, { profileCapacity: 1 });
    rig.merge(0, [alive('n', 5)]);
    expect(rig.merge(1, [alive('n', 5, { ext: EXT, layers: 3 })])).toBe(0);
    expect(rig.row('n')).toMatchObject({ layers: 0, ext: 0 });
  });
}
