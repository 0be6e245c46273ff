// Keeps a list of the workers that can take jobs, while members join, leave, fail and change their tags.
//
//   node examples/membership-manager.ts
//
// Node 22.18 and later run TypeScript as it is. With an earlier Node: npx tsx.
import { Cluster, type Member } from 'hearsay';

/**
 * True when a member can take jobs: it is up, not suspected, not stalled, and its tags say that it is free.
 */
function canWork({ status, stalled, tags: { state } }: Member): boolean {
  return status === 'alive' && !stalled && state === 'ready';
}

const manager = await Cluster.start({ name: 'manager', bind: '127.0.0.1:0', profile: 'local' });
const workers = new Set<string>();
function update(event: string, member: Member): void {
  if (member.isSelf) return;
  if (canWork(member)) workers.add(member.name);
  else workers.delete(member.name);
  console.log(`${event.padEnd(8)} ${member.name.padEnd(8)} workers: ${[...workers].join(' ') || '(none)'}`);
}
for (const event of ['join', 'update', 'suspect', 'alive', 'dead', 'leave', 'stall', 'resume'] as const) {
  manager.on(event, (member) => update(event, member));
}

/** Resolves at the next such event about this member. Call it before you cause the event. */
function next(event: 'join' | 'update' | 'dead' | 'leave', name: string): Promise<void> {
  return new Promise((resolve) => {
    manager.on(event, (member) => {
      if (member.name === name) resolve();
    });
  });
}

const seeds = [manager.self.address];
const start = (name: string): Promise<Cluster> =>
  Cluster.start({ name, bind: '127.0.0.1:0', profile: 'local', seeds, tags: { state: 'ready' } });

const joined = ['anna', 'ben', 'chloe'].map((name) => next('join', name));
const [anna, ben, chloe] = await Promise.all([start('anna'), start('ben'), start('chloe')]);
await Promise.all(joined);

const busy = next('update', 'anna');
await anna.setTags({ state: 'busy' }); // anna takes no more jobs
await busy;

const gone = next('leave', 'ben');
await ben.leave(); // ben leaves and tells the others
await gone;

const failed = next('dead', 'chloe');
await chloe.stop(); // chloe stops without leaving: it is suspected, then declared dead
await failed;

await anna.leave();
await manager.leave();
