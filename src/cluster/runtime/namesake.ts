import type { GossipEvent } from '../../core/protocol/base/types.ts';
import type { GossipEngine } from '../../core/protocol/engine.ts';
import { type Address, formatAddress } from '../../core/util/address.ts';
import type { Clock } from '../../core/util/clock.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { STATUS } from '../../core/wire/constants.ts';
import type { CommandRunner } from './command-runner.ts';

/** The pause before each step, ms. A process that is only starting has ended itself by then. */
const LOOK_MS = 1000;
/** The younger process acts this much later, so that the two never end at the same moment, ms. */
const YOUNGER_MS = 500;
/** The other process counts as gone after this many unanswered pings. */
const PINGS = 3;
/** The number of members that are asked which process they list. */
const WITNESSES = 5;
/** The number of state exchanges in which the process that stays takes its name back. */
const EXCHANGES = 8;

interface NamesakePort {
  readonly clock: Clock;
  readonly engine: Pick<GossipEngine, 'config' | 'members' | 'timesSeen' | 'keepName'>;
  readonly commands: Pick<CommandRunner, 'call' | 'joinAddresses'>;
  fail(error: HearsayError): void;
}

export function nameTaken(name: string, other: string): HearsayError {
  return new HearsayError(
    'ERR_NAME_CONFLICT',
    `name: the running node at ${other} already has the name ${JSON.stringify(name)}. Stop that node first, or give each node its own name, as in { name: \`${name}-\${crypto.randomUUID()}\` }`,
  );
}

/**
 * Settles a conflict with another live process of this node's name. The one that the cluster lists keeps the name, and
 * the other ends. After a tie, the older one keeps it.
 */
export class Namesake {
  /** True when this node has started before the process of its last conflict. */
  isOlder = false;
  readonly #port: NamesakePort;
  #cancel: (() => void) | undefined;
  #isJudging = false;
  #isStopped = false;

  constructor(port: NamesakePort) {
    this.#port = port;
  }

  onConflict({ member, other, otherStartedMs }: Extract<GossipEvent, { readonly type: 'conflict' }>): void {
    this.isOlder = false;
    if (otherStartedMs === undefined || member.startedMs === 0) return;
    this.isOlder =
      member.startedMs === otherStartedMs
        ? formatAddress(member.address) < formatAddress(other)
        : member.startedMs < otherStartedMs;
    // A repeated conflict must not put off the verdict that is already due.
    if (this.#isJudging) return;
    this.#isJudging = true;
    this.#later(0, async () => {
      // Until the conflict has ended for the listed process, it would not announce a leave.
      if ((await this.#lead()) > 0) this.#port.engine.keepName();
      this.#later(this.isOlder ? LOOK_MS : LOOK_MS + YOUNGER_MS, () => this.#judge(other));
    });
  }

  stop(): void {
    this.#isStopped = true;
    this.#cancel?.();
  }

  async #judge(other: Address): Promise<void> {
    const { commands, engine, fail } = this.#port;
    const { name } = engine.config;
    const lead = await this.#lead();
    if (lead < 0 || (lead === 0 && !this.isOlder)) {
      if ((await this.#answers(other)) && !this.#isStopped) fail(nameTaken(name, formatAddress(other)));
    } else if (!this.#isStopped) {
      // The members do not pass on a second address of a name, so the other process may not know of this one.
      await commands.joinAddresses([other]);
      if (lead > 0) engine.keepName();
    }
    this.#isJudging = false;
    this.#exchange(EXCHANGES);
  }

  /** Asks the witnesses, and resolves with the number that list this process, less the number that do not. */
  async #lead(): Promise<number> {
    const { commands, engine } = this.#port;
    const seenBefore = engine.timesSeen;
    const { joined } = await commands.joinAddresses(this.#witnesses);
    return 2 * (engine.timesSeen - seenBefore) - joined;
  }

  /** Both processes ask the same members, as far as they know the same ones. */
  get #witnesses(): Address[] {
    const { engine } = this.#port;
    return engine
      .members()
      .filter(({ name, status }) => status === STATUS.alive && name !== engine.config.name)
      .sort((a, b) => (a.name < b.name ? -1 : 1))
      .slice(0, WITNESSES)
      .map(({ address }) => address);
  }

  async #answers(other: Address): Promise<boolean> {
    const { commands, engine } = this.#port;
    for (let i = 0; i < PINGS; i++)
      if (
        await commands.call('ping', engine.config.name, formatAddress(other)).then(
          () => true,
          () => false,
        )
      )
        return true;
    return false;
  }

  /** Gossip about our name may still go to the other address, so only an exchange tells us of that process's end. */
  #exchange(left: number): void {
    this.#later(LOOK_MS, () => {
      void this.#port.commands.joinAddresses(this.#witnesses.slice(0, 1));
      if (left > 1) this.#exchange(left - 1);
    });
  }

  #later(ms: number, run: () => unknown): void {
    this.#cancel?.();
    if (!this.#isStopped) this.#cancel = this.#port.clock.after(ms, run);
  }
}
