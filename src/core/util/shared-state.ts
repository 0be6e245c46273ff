// A process can load several copies of this code: with `import` and with `require`, and in the bundles of different
// entry points. What must exist once therefore cannot be a plain variable of a module.
import { VERSION } from './version.ts';

/** Returns the value that all copies share under `name`. Another version may give it another shape, and has its own. */
export function sharedState<T>(name: string, create: () => T): T {
  const holder = globalThis as unknown as Record<symbol, T | undefined>;
  const key = Symbol.for(`hearsay.${VERSION}.${name}`);
  holder[key] ??= create();
  return holder[key];
}

/** Makes `instanceof` accept the instances of all copies of a class. Its subclasses keep the usual test. */
export function shareInstances(shared: { readonly prototype: object }, name: string): void {
  const brand = Symbol.for(`hearsay.${name}`);
  Object.defineProperty(shared.prototype, brand, { value: true });
  Object.defineProperty(shared, Symbol.hasInstance, {
    value(this: unknown, value: unknown): boolean {
      return this === shared ? brand in Object(value) : Function.prototype[Symbol.hasInstance].call(this, value);
    },
  });
}
