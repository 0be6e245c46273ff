// What a member can do, by the capability bits in its layers field. constants.ts describes each bit.
import { MAPS_BIT, MESSAGING_BIT, OFFERS_BIT, REPAIR_BIT, START_BIT, WATCH_BIT } from './constants.ts';

export const announcesStart = (layers: number): boolean => (layers & START_BIT) !== 0;
export const readsSenderTags = announcesStart;
export const acceptsWatches = (layers: number): boolean => (layers & WATCH_BIT) !== 0;
export const repairsItself = (layers: number): boolean => (layers & REPAIR_BIT) !== 0;
export const readsBatches = (layers: number): boolean => (layers & MESSAGING_BIT) !== 0;
export const acceptsAllLinks = readsBatches;
export const forwardsOffers = (layers: number): boolean => (layers & OFFERS_BIT) !== 0;
export const announcesMaps = (layers: number): boolean => (layers & MAPS_BIT) !== 0;
