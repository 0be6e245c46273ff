// Run-time checks for mistakes that TypeScript reports, but that JavaScript would silently accept.
import type { EventEmitter } from 'node:events';
import { invalidArgument } from '../../core/util/error-helpers.ts';
import type { WarningCode } from '../../core/util/errors.ts';
import { closest } from '../../core/util/misspelling.ts';
import { describeText } from '../../core/util/printable.ts';

/** The names of an event map. The compiler checks that none is missing. */
export type EventNames<Events> = Readonly<Record<keyof Events, true>>;

const BUILT_IN = ['newListener', 'removeListener', 'error'];
/** The most warnings that are remembered, since event names may come from data. */
const WARNED_MAX = 256;
const warned = new Set<string>();

/**
 * Warns when a listener is added for an event that hearsay never emits. This is only a warning, because a program may
 * emit events of its own.
 */
export function checkEventNames(owner: string, emitter: object, names: Readonly<Record<string, true>>): void {
  (emitter as EventEmitter).on('newListener', (name: unknown) => {
    if (typeof name !== 'string' || Object.hasOwn(names, name) || BUILT_IN.includes(name)) return;
    const id = `${owner} ${name}`;
    if (warned.has(id) || warned.size >= WARNED_MAX) return;
    warned.add(id);
    const known = Object.keys(names);
    const meant = closest(name, known);
    const advice = meant === undefined ? `it has ${known.join(', ')}` : `did you mean "${meant}"?`;
    const warning = { type: 'HearsayWarning', code: 'HEARSAY_UNKNOWN_EVENT' satisfies WarningCode };
    process.emitWarning(`${owner} has no event ${describeText(name)}; ${advice}`, warning);
  });
}

/** Throws when a program calls a private constructor directly. `internal` is an argument that only start() passes. */
export function assertStarted(className: string, internal: unknown): void {
  if (internal === undefined)
    throw invalidArgument(`new ${className}() starts nothing; use \`await ${className}.start(options)\``);
}
