import { describe, expect, it } from 'vitest';
import { type LoadNode, NEVER_MS } from '../../src/loadtest/load-node.ts';
import { Scheduler } from '../../src/loadtest/scheduler.ts';
import { MESSAGE } from '../../src/wire/constants.ts';

/** Three nodes that only note their turns. Others wait for the timers of node 2. */
function thread(readingThreads = new Int32Array(1)) {
  const turns: string[] = [];
  const nodes = [0, 1, 2].map((index) => {
    const packets: number[] = [];
    const driver = {
      addPacket: (_: unknown, bytes: Uint8Array) => packets.push(bytes[1] as number),
      handlePackets: () => turns.push(`${index} reads ${packets.splice(0)}`),
      wake: () => turns.push(`${index} wakes`),
    };
    const times = { dueMs: NEVER_MS, urgentMs: NEVER_MS, periodicMs: NEVER_MS, pausedUntilMs: 0 };
    const engine = { urgentUntilMs: index === 2 ? 100 : 0 };
    return { index, driver, engine, isUp: true, held: [], ...times } as unknown as LoadNode;
  }) as [LoadNode, LoadNode, LoadNode];
  const scheduler = new Scheduler(nodes, 3, 0, readingThreads);
  let sent = 0;
  const send = (node: LoadNode, type: number): void => {
    scheduler.receive(0, node, { ip: new Uint8Array(4), port: 1 }, Uint8Array.of(type, ++sent));
    scheduler.handleCollected();
  };
  const plan = (node: LoadNode, dueMs: number): void => scheduler.schedule(Object.assign(node, { dueMs }));
  return { nodes, plan, scheduler, send, turns };
}

describe('the scheduler of a thread', () => {
  it('runs urgent timers, then updates, then periodic work', () => {
    const { nodes, plan, scheduler, send, turns } = thread();
    plan(nodes[0], 1);
    plan(nodes[2], 9);
    for (const node of [nodes[1], nodes[2], nodes[1]]) send(node, MESSAGE.dead);
    expect(scheduler.run(10)).toBe(false);
    expect(turns).toEqual(['2 reads 2', '2 wakes', '1 reads 1,3', '0 wakes']);
  });

  it('holds periodic work back while another thread has unread updates', () => {
    const shared = new Int32Array(1);
    const [idle, busy] = [thread(shared), thread(shared)];
    idle.plan(idle.nodes[0], 1);
    busy.send(busy.nodes[0], MESSAGE.dead);
    busy.nodes[0].driver.handlePackets = () => idle.scheduler.run(10);
    busy.scheduler.run(10);
    expect(idle.turns).toEqual([]);
    idle.scheduler.run(10);
    expect(idle.turns).toEqual(['0 wakes']);
  });

  it('does not let periodic work wait for ever', () => {
    const { nodes, plan, scheduler, send, turns } = thread();
    plan(nodes[0], 1);
    send(nodes[1], MESSAGE.dead);
    scheduler.run(2000);
    expect(turns).toEqual(['0 wakes', '1 reads 1']);
  });

  it('delivers a ping at once, after the updates that came before it', () => {
    const { nodes, send, turns } = thread();
    send(nodes[0], MESSAGE.dead);
    send(nodes[0], MESSAGE.ping);
    expect(turns).toEqual(['0 reads 1,2']);
  });

  it('delivers to a paused node afterwards, and to a killed one never', () => {
    const { nodes, scheduler, send, turns } = thread();
    scheduler.pause(nodes[0], 50);
    send(nodes[0], MESSAGE.ping);
    send(nodes[1], MESSAGE.dead);
    scheduler.kill(nodes[1]);
    scheduler.run(49);
    expect(turns).toEqual([]);
    scheduler.run(50);
    expect(turns).toEqual(['0 reads 1']);
  });
});
