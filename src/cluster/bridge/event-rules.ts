// Where each kind of event waits for the program, and what happens to it when too many wait.
import type { GossipEvent } from '../../core/protocol/base/types.ts';
import type { FeatureEvent } from '../../core/protocol/built-in.ts';
import type { RuntimeEvent } from './change-log.ts';

/** Each lane is a queue with its own limits and its own window. `state` goes first, and the others take turns. */
export const LANE = {
  /** Members, zones and reachability. */
  state: 0,
  /** The traffic of maps, and so of the registry and the shards, and requests that the Cluster answers itself. */
  control: 1,
  /** What the program's own listeners and handlers get. */
  program: 2,
} as const;
export type Lane = (typeof LANE)[keyof typeof LANE];

export interface EventRule {
  readonly lane: Lane;
  /**
   * - `merge`: the latest state of each subject is kept (MergedEvents).
   * - `drop`: the new event is dropped and counted. A dropped message with a topic leaves a gap.
   * - `refuse`: the engine tells the sender, before it accepts the message (ProgramQueue.accepts()).
   * - `keep`: never dropped. Such events answer our own commands, follow a message, or are merged when consecutive.
   */
  readonly overflow: 'merge' | 'drop' | 'refuse' | 'keep';
}

const STATE: EventRule = { lane: LANE.state, overflow: 'merge' };
const CONTROL: EventRule = { lane: LANE.control, overflow: 'drop' };
const MESSAGE: EventRule = { lane: LANE.program, overflow: 'drop' };
const RELIABLE: EventRule = { lane: LANE.program, overflow: 'refuse' };

/** The events that the runtime consumes. */
type Consumed = 'done' | 'logged' | 'layerFault' | 'layerStopped' | 'unreached';

const RULES: Readonly<Record<Exclude<RuntimeEvent['type'], Consumed>, EventRule>> = {
  changes: STATE,
  join: STATE,
  update: STATE,
  alive: STATE,
  suspect: STATE,
  dead: STATE,
  leave: STATE,
  stall: STATE,
  resume: STATE,
  revised: STATE,
  reachability: STATE,
  zone: STATE,
  rejoined: STATE,
  hold: STATE,
  // Anti-entropy repairs the loss of a map's message, a request times out, and a real conflict is reported again.
  mapMessage: CONTROL,
  mapDiffers: CONTROL,
  request: CONTROL,
  leafRequest: CONTROL,
  conflict: CONTROL,
  cannotForward: CONTROL,
  mapSent: { lane: LANE.control, overflow: 'keep' },
  message: MESSAGE,
  topic: MESSAGE,
  question: MESSAGE,
  layer: MESSAGE,
  progress: MESSAGE,
  probe: MESSAGE,
  // A gap keeps its place among the messages, so that no older message follows it.
  gap: { lane: LANE.program, overflow: 'keep' },
  release: { lane: LANE.program, overflow: 'keep' },
};

export function ruleOf(event: RuntimeEvent): EventRule {
  const isReliable = (event.type === 'topic' || event.type === 'message') && event.via === 'stream';
  return isReliable ? RELIABLE : RULES[event.type as keyof typeof RULES];
}

/** The lane of a batch. All its events have the same. */
export function laneOf(batch: readonly RuntimeEvent[]): Lane {
  return batch[0] ? ruleOf(batch[0]).lane : LANE.state;
}

export function gapEvent(reason: Extract<FeatureEvent, { type: 'gap' }>['reason'], from = ''): GossipEvent {
  return { type: 'gap', layer: 'topics', from, payload: new Uint8Array(0), reason };
}

export function fenceEvent(type: 'hold' | 'release', from: string, lane: number): GossipEvent {
  return { type, layer: '', from, payload: new Uint8Array(0), lane };
}

/** The member that has sent a message; '' for any other event. */
export function senderOf(event: object): string {
  return 'from' in event ? (event.from as string) : '';
}
