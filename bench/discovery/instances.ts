// The instances that both sides hold. A member takes at most 1,000, so only the first 1,000 belong to the agents.
import { sized } from '../size.ts';

export const KEY = Buffer.alloc(32, 7).toString('base64');
export const PER_MEMBER = sized(1000, 50);
/** The members without an agent. */
export const MEMBERS = sized(9, 2);
export const INSTANCES = PER_MEMBER * (1 + MEMBERS);
const SERVICES = sized(50, 5);
/** The sizes of svc-0 and svc-1. The other services share the rest. */
export const [SMALL, LARGE] = [PER_MEMBER / SERVICES, PER_MEMBER];

export function range(length: number, from = 0): number[] {
  return Array.from({ length }, (_, i) => from + i);
}

export function instance(i: number) {
  const service = i < PER_MEMBER ? i % SERVICES : i < PER_MEMBER + LARGE - SMALL ? 1 : 2 + (i % (SERVICES - 2));
  return {
    ID: `i-${i}`,
    Name: `svc-${service}`,
    Address: `127.9.${Math.floor(i / 250)}.${1 + (i % 250)}`,
    Port: 10_000 + i,
    Tags: ['http', 'v2'],
    Meta: { build: 'a1b2c3d' },
  };
}
