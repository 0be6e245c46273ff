import type { Member, Registry } from '../../index.ts';

/** Whether a member's own part in the health of its instances is good. A stall counts against the instances only. */
export function isReachable(registry: Registry, { name, status }: Member): boolean {
  const health = registry.memberHealth(name);
  // The member list shows a new member shortly before the registry hears of it.
  return health === 'gone' ? status === 'alive' || status === 'suspect' : health !== 'lost';
}
