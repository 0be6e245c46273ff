import type { GossipEvent } from '../../core/protocol/base/types.ts';
import { type Address, formatAddress } from '../../core/util/address.ts';
import type { Clock } from '../../core/util/clock.ts';
import { HearsayError } from '../../core/util/errors.ts';
import type { CommandRunner } from './command-runner.ts';

/** The pause before each look at the other process, ms. One that is only starting has ended itself by then. */
const LOOK_MS = 1000;
/** The other process counts as gone after this many unanswered pings. */
const PINGS = 3;
/** The number of state exchanges that the older process makes after a conflict. */
const EXCHANGES = 8;

interface NamesakePort {
  readonly clock: Clock;
  readonly commands: Pick<CommandRunner, 'call' | 'joinAddresses'>;
  /** The address of a living member of another name, if there is one. */
  witness(): Address | undefined;
  fail(error: HearsayError): void;
}

export function nameTaken(name: string, other: string): HearsayError {
  return new HearsayError(
    'ERR_NAME_CONFLICT',
    `name: the running node at ${other} already has the name ${JSON.stringify(name)}. Stop that node first, or give each node its own name, as in { name: \`${name}-\${crypto.randomUUID()}\` }`,
  );
}

/** Settles a conflict with another live process of this node's name: the one that started later ends. */
export class Namesake {
  /** True when this node has started before the process of its last conflict. */
  isOlder = false;
  readonly #port: NamesakePort;
  #cancel: (() => void) | undefined;
  /** The other members do not pass on a second address of a name, so the younger process may not know of this one. */
  #uninformed: Address | undefined;
  #isStopped = false;

  constructor(port: NamesakePort) {
    this.#port = port;
  }

  onConflict({ member, other, otherStartedMs }: Extract<GossipEvent, { readonly type: 'conflict' }>): void {
    const wasOlder = this.isOlder;
    this.isOlder = false;
    if (otherStartedMs === undefined || member.startedMs === 0) return;
    const { commands, fail } = this.#port;
    const address = formatAddress(other);
    const isYounger =
      member.startedMs === otherStartedMs ? formatAddress(member.address) > address : member.startedMs > otherStartedMs;
    const ping = (left: number): void =>
      this.#later(() =>
        commands.call('ping', member.name, address).then(
          () => this.#isStopped || fail(nameTaken(member.name, address)),
          () => left > 1 && ping(left - 1),
        ),
      );
    this.isOlder = !isYounger;
    if (isYounger) ping(PINGS);
    else {
      this.#uninformed = other;
      // A repeated conflict must not put off the exchange that is already due.
      if (!wasOlder || !this.#cancel) this.#exchange(EXCHANGES);
    }
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }

  /**
   * Exchanges state with the younger process, which thereby learns of this one and ends. The further exchanges are with
   * another member, because gossip about our name goes to the younger process's address.
   */
  #exchange(left: number): void {
    this.#later(() => {
      const address = this.#uninformed ?? this.#port.witness();
      this.#uninformed = undefined;
      if (address) void this.#port.commands.joinAddresses([address]);
      if (left > 1) this.#exchange(left - 1);
    });
  }

  #later(run: () => unknown): void {
    this.#cancel?.();
    if (this.#isStopped) return;
    this.#cancel = this.#port.clock.after(LOOK_MS, () => {
      this.#cancel = undefined;
      run();
    });
  }
}
