import { alarms } from './programs/alarms.ts';
import { endings } from './programs/endings.ts';
import { everything } from './programs/everything.ts';
import { maps } from './programs/maps.ts';
import type { Case } from './world.ts';

export const CASES: readonly Case[] = [...everything, ...endings, ...alarms, ...maps];
