import type { Clock, Timers } from '../../core/util/clock.ts';
import type * as LargeParts from '../api/large-parts.ts';
import type { MapPort } from '../api/maps/map-port.ts';
import type { Logger } from '../events/logger.ts';
import type { ClusterSettings } from '../options.ts';
import type { Bridge, RuntimeSink } from './bridge.ts';

/** An engine that other code drives, for example a simulation. */
export interface Attachment {
  readonly settings: ClusterSettings;
  readonly clock: Clock;
  /** Timers that outlive the node. A shutdown needs them for the entries that it closes after `clock` has stopped. */
  readonly lastingClock: Timers;
  readonly logger?: Logger | undefined;
  readonly openBridge: (sink: RuntimeSink) => Bridge;
  readonly openMaps: () => MapPort;
  readonly largeParts: Omit<typeof LargeParts, 'MapPort'>;
}

/**
 * Property key of the function that makes a Cluster for an Attachment. It is a registered symbol, because hearsay and
 * hearsay/sim are separate bundles.
 */
export const ATTACH: unique symbol = Symbol.for('hearsay.attach');
/** Property key of the method that tells an attached Cluster that its process has ended. */
export const CRASH: unique symbol = Symbol.for('hearsay.crash');

/** The key of the method by which the simulator says that another node has got its Cluster. */
export const MEET: unique symbol = Symbol.for('hearsay.meet');
