import type { LinkCommand } from '../../core/calls/link-port.ts';
import type { MemberInfo } from '../../core/protocol/base/types.ts';
import { whenAborted } from '../../core/util/deadline.ts';
import type { MapCommand } from '../../features/layers/maps.ts';
import type { Bridge, RuntimeCommandName, RuntimeCommands, RuntimeHello, RuntimeSink } from '../bridge/bridge.ts';
import type { RuntimeEvent } from '../bridge/change-log.ts';
import type { RuntimeHooks, RuntimeSettings } from '../options.ts';
import { NodeRuntime } from '../runtime/runtime.ts';

/** A runtime on the caller's thread. It needs no messages between threads, but a busy event loop delays it. */
class InlineBridge implements Bridge {
  readonly hello: RuntimeHello;
  readonly arenas = undefined;
  readonly isInline = true;
  readonly #runtime: NodeRuntime;

  constructor(runtime: NodeRuntime, hello: RuntimeHello) {
    this.#runtime = runtime;
    this.hello = hello;
  }

  call<K extends RuntimeCommandName>(
    name: K,
    ...args: RuntimeCommands[K]['args']
  ): Promise<RuntimeCommands[K]['answer']> {
    return this.#runtime.call(name, ...args);
  }

  drivePeerLinks(commands: readonly LinkCommand[]): void {
    this.#runtime.drivePeerLinks(commands);
  }

  driveMaps(commands: readonly MapCommand[]): void {
    this.#runtime.driveMaps(commands);
  }

  exiting(): undefined {
    this.call('sendLast', [], []).catch(() => undefined);
  }

  barrier(run: () => void): void {
    this.call('barrier').then(run, run);
  }

  members(): readonly MemberInfo[] {
    return this.#runtime.members();
  }

  member(name: string): MemberInfo | undefined {
    return this.#runtime.member(name);
  }

  afterWork(): void {
    this.#runtime.sendOverdueHeartbeats();
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

/**
 * Starts a runtime on this thread. Resolves when it is bound and the first join was tried. When `signal` aborts before
 * that, it closes the runtime and rejects.
 */
export async function startInline(
  settings: RuntimeSettings,
  hooks: RuntimeHooks,
  requireJoin: boolean,
  sink: RuntimeSink,
  signal: AbortSignal | undefined,
): Promise<Bridge> {
  // The signal may have aborted while this module was being loaded.
  signal?.throwIfAborted();
  // The cast is safe: a runtime on this thread reports only GossipEvents, never the packed `Changes` of change-log.ts.
  const runtime = new NodeRuntime(settings, hooks, false, sink as RuntimeSink<RuntimeEvent>);
  const forget = whenAborted(signal, () => void runtime.stop());
  try {
    return new InlineBridge(runtime, await runtime.start(requireJoin));
  } finally {
    forget();
  }
}
