/**
 * hearsay/leaf: only the leaf, in a tenth of the memory of the whole package (docs/leaves.md). Its
 * HearsayError is a class of its own, so compare the `code`.
 */
export { HearsayError } from '../../util/errors.ts';
export { Leaf, type LeafEventMap, type LeafMessage } from './leaf.ts';
export type { LeafMap } from './map.ts';
export type { LeafRegistration } from './offers.ts';
export type { LeafOptions } from './options.ts';
export type { LeafRegistry } from './registry.ts';
export type { LeafService } from './request.ts';
