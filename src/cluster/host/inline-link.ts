import type { MemberInfo } from '../../protocol/base/types.ts';
import type { LinkCommand } from '../../util/link-port.ts';
import type { HostEvent } from '../link/change-log.ts';
import type { HostCommandName, HostCommands, HostHello, HostLink, HostSink } from '../link/link.ts';
import type { HostHooks, HostSettings } from '../options.ts';
import { ClusterHost } from './host.ts';

/** A host on the caller's thread. It needs no messages between threads, but a busy event loop delays it. */
class InlineLink implements HostLink {
  readonly hello: HostHello;
  readonly arenas = undefined;
  readonly #host: ClusterHost;

  constructor(host: ClusterHost, hello: HostHello) {
    this.#host = host;
    this.hello = hello;
  }

  call<K extends HostCommandName>(name: K, ...args: HostCommands[K]['args']): Promise<HostCommands[K]['answer']> {
    return this.#host.call(name, ...args);
  }

  drivePeerLinks(commands: readonly LinkCommand[]): void {
    this.#host.drivePeerLinks(commands);
  }

  members(): readonly MemberInfo[] {
    return this.#host.members();
  }

  member(name: string): MemberInfo | undefined {
    return this.#host.member(name);
  }

  close(): Promise<void> {
    return Promise.resolve();
  }
}

/**
 * Starts a host on this thread. Resolves when it is bound and the first join was tried. When `signal` aborts
 * before that, it closes the host and rejects.
 */
export async function startInline(
  settings: HostSettings,
  hooks: HostHooks,
  requireJoin: boolean,
  sink: HostSink,
  signal: AbortSignal | undefined,
): Promise<HostLink> {
  // It may have aborted while this file was loaded.
  signal?.throwIfAborted();
  // A host on this thread makes no runs of changes.
  const host = new ClusterHost(settings, hooks, false, sink as HostSink<HostEvent>);
  const abort = (): void => void host.stop();
  signal?.addEventListener('abort', abort, { once: true });
  try {
    return new InlineLink(host, await host.start(requireJoin));
  } finally {
    signal?.removeEventListener('abort', abort);
  }
}
