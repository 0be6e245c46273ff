import { HearsayError } from '../../../core/util/errors.ts';
import type { Asker } from '../../../features/layers/leaves/index.ts';
import { INSTANCES_MAX, keyOf } from '../../../features/registry/record.ts';
import type { Registration } from '../../../features/registry/registration.ts';
import type { Registry } from '../../../features/registry/registry.ts';
import { invalidValue } from '../../input/describe.ts';
import type { LeafRequest, LeafService } from '../../leaf/request.ts';

/** Maximum number of services that one leaf may offer. */
export const LEAF_SERVICES_MAX = 16;
/** Maximum number of services of all leaves together. It leaves room for the services of this member's own program. */
export const ALL_LEAVES_SERVICES_MAX = INSTANCES_MAX / 2;
/**
 * The pattern that a leaf's service names must match. Only hearsay's agent may announce names outside this pattern,
 * because programs written for Consul use such names.
 */
const NAME = /^[a-z0-9](?:[\w.-]{0,61}[a-z0-9])?$/i;

/**
 * The services of the leaves that are attached to this member. This member announces each leaf's services, and
 * withdraws them when that leaf has gone.
 */
export class LeafServices {
  /** The registrations, keyed by the leaf's session and then by the service's key. */
  readonly #offers = new Map<number, Map<string, Promise<Registration>>>();
  readonly #whenGone: (session: number) => Promise<unknown>;

  constructor(whenGone: (session: number) => Promise<unknown>) {
    this.#whenGone = whenGone;
  }

  /** Announces a service, or what has changed about it. */
  async offer(
    { session, name, host }: Asker,
    { service, status, reason }: Extract<LeafRequest, { readonly do: 'offer' }>,
    registry: Registry,
  ): Promise<void> {
    if (!NAME.test(service.name))
      throw refused(invalidValue('name', service.name, '1 to 63 letters, digits, hyphens, underscores and dots'));
    const own = this.#of(session);
    const announcement = { ...service, id: name, host: service.host ?? host };
    const key = keyOf(announcement);
    // A draining instance is first announced as critical. With a better status, callers could pick it in the moment
    // between the announcement and the drain.
    const said = status === 'draining' ? 'critical' : status;
    const known = own.get(key);
    if (known) (await known).replace(announcement);
    else {
      if (own.size >= LEAF_SERVICES_MAX) throw refused(`a leaf may offer ${LEAF_SERVICES_MAX} services`);
      if (this.#size >= ALL_LEAVES_SERVICES_MAX)
        throw refused(
          `the core member announces ${ALL_LEAVES_SERVICES_MAX} services of leaves already; use more members`,
        );
      // A leaf may attach again before we hear that its previous session has ended. The service is then still
      // registered under that previous session, so close the old registration first.
      void registry.own.find((other) => other.key === key)?.close();
      own.set(key, registry.announce(announcement, said));
    }
    try {
      const registration = (await own.get(key)) as Registration;
      registration.set(said, reason);
      if (status === 'draining') await registration.drain();
    } catch (error) {
      own.delete(key);
      throw error;
    }
  }

  async withdraw({ session, name }: Asker, service: Pick<LeafService, 'name' | 'port'>): Promise<void> {
    const own = this.#offers.get(session);
    const key = keyOf({ ...service, id: name });
    const registration = own?.get(key);
    own?.delete(key);
    await (await registration)?.close();
  }

  get #size(): number {
    let size = 0;
    for (const own of this.#offers.values()) size += own.size;
    return size;
  }

  #of(session: number): Map<string, Promise<Registration>> {
    const known = this.#offers.get(session);
    if (known) return known;
    const own = new Map<string, Promise<Registration>>();
    this.#offers.set(session, own);
    const end = (): void => {
      this.#offers.delete(session);
      for (const offer of own.values())
        offer.then(
          (registration) => registration.close(),
          () => {},
        );
    };
    this.#whenGone(session).then(end, end);
    return own;
  }
}

function refused(why: string): HearsayError {
  return new HearsayError('ERR_ARGUMENT_INVALID', `register: ${why}`);
}
