import type { RuntimeHello } from '../../bridge/bridge.ts';
import type { Warn } from '../../events/logger.ts';

/** On the global object, because a framework may load several copies of this module. */
const HAS_WARNED = Symbol.for('hearsay.hasWarnedOfAddon');
const holder = globalThis as { [HAS_WARNED]?: true };

/**
 * Warns once in a process when an engine has found no addon. A program that asked for the backend 'js' has not looked
 * for one, and an addon that does not load has its own warning (kernels/native.ts).
 */
export function warnOfMissingAddon({ name, reason }: RuntimeHello['backend'], warn: Warn): void {
  if (name !== 'js' || !reason.includes('no native code') || holder[HAS_WARNED]) return;
  holder[HAS_WARNED] = true;
  warn('HEARSAY_NATIVE_MISSING', {}, `${reason}, with more CPU time. The option backend: 'js' accepts that`);
}
