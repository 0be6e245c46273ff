import { isMemberEvent } from '../../core/protocol/base/events.ts';
import type { GossipEvent, MemberEvent, MemberEventName, MemberInfo } from '../../core/protocol/base/types.ts';

/** The waiting events about one member, reduced to those that the program still needs. */
interface Timeline {
  /** True when the first event was a join: the member was not alive before. */
  readonly beganWithJoin: boolean;
  /** The member's latest 'dead' or 'leave' event. */
  end: MemberEvent | undefined;
  hasJoin: boolean;
  hasUpdate: boolean;
  status: MemberEventName | undefined;
  work: 'stall' | 'resume' | undefined;
  /**
   * True after a 'revised' event, which tells maps and offers that the member's row has changed. That event is
   * delivered only if the member has no other pending event.
   */
  isRevised: boolean;
  last: MemberInfo;
}

/**
 * Holds the events for a program that has not taken any for a long time, and merges those about the same member. At
 * most four events remain per member, one from each group:
 *
 * - 'dead' or 'leave', if it was a member before
 * - 'join' or 'update', with the current data
 * - 'suspect' or 'alive'
 * - 'stall' or 'resume'
 *
 * They are queued at the position of the member's last event. A member that came and went in the meantime is left out.
 * So the number of events is bounded by the number of members before and after the backlog.
 *
 * Of the events about one zone, about our reachability or about our return, the latest remains.
 *
 * Each event is merged when it is added. Merging a hundred thousand at once would block the thread.
 */
export class MergedEvents {
  /** The entries in delivery order. A member's timeline is keyed by its name, and any other event by its subject. */
  readonly #entries = new Map<string, Timeline | Exclude<GossipEvent, MemberEvent>>();
  /** The iterator is kept between calls, because a new one would have to skip all deleted entries again. */
  #order: MapIterator<[string, Timeline | Exclude<GossipEvent, MemberEvent>]> | undefined;

  get isEmpty(): boolean {
    return this.#entries.size === 0;
  }

  /**
   * Adds an event. Returns the change in the number of waiting events: 0 or less when the event updated or cancelled
   * earlier ones.
   */
  add(event: GossipEvent): number {
    if (!isMemberEvent(event)) {
      const subject = event.type === 'zone' ? `zone ${event.zone}` : event.type;
      const isKnown = this.#entries.delete(subject);
      this.#entries.set(subject, event);
      return isKnown ? 0 : 1;
    }
    const key = `member ${event.member.name}`;
    const known = this.#entries.get(key) as Timeline | undefined;
    const before = known === undefined ? 0 : eventsOf(known).length;
    const timeline = known === undefined || eventsOf(known)[0]?.type === 'revised' ? newTimeline(event) : known;
    addEvent(timeline, event);
    const now = eventsOf(timeline).length;
    this.#entries.delete(key);
    if (now > 0) this.#entries.set(key, timeline);
    return now - before;
  }

  /**
   * Dequeues the oldest entry: either all merged events of one member, or a single event that is not about a member.
   */
  take(): readonly GossipEvent[] {
    this.#order ??= this.#entries.entries();
    const { done, value } = this.#order.next();
    if (done) {
      this.#order = undefined;
      return this.isEmpty ? [] : this.take();
    }
    const [key, entry] = value;
    this.#entries.delete(key);
    return 'beganWithJoin' in entry ? eventsOf(entry) : [entry];
  }
}

function newTimeline({ type, member }: MemberEvent): Timeline {
  return {
    beganWithJoin: type === 'join',
    end: undefined,
    hasJoin: false,
    hasUpdate: false,
    status: undefined,
    work: undefined,
    isRevised: false,
    last: member,
  };
}

function addEvent(timeline: Timeline, event: MemberEvent): void {
  const { type, member } = event;
  timeline.last = member;
  if (type === 'revised') timeline.isRevised = true;
  else if (type === 'update') timeline.hasUpdate = true;
  else if (type === 'stall' || type === 'resume') timeline.work = type;
  else {
    timeline.status = type;
    if (type === 'join') timeline.hasJoin = true;
    if (type === 'dead' || type === 'leave') {
      timeline.end = event;
      timeline.work = undefined;
    }
  }
}

function eventsOf(timeline: Timeline): MemberEvent[] {
  const { beganWithJoin, end, hasJoin, hasUpdate, status, work, last: member } = timeline;
  const isGone = status === 'dead' || status === 'leave';
  const merged: MemberEvent[] = [];
  if (end && !beganWithJoin) merged.push(end);
  if (isGone) return merged;
  if (hasJoin) merged.push({ type: 'join', member });
  else if (hasUpdate) merged.push({ type: 'update', member });
  if (status === 'suspect' || (status === 'alive' && !hasJoin)) merged.push({ type: status, member });
  if (work) merged.push({ type: work, member });
  if (timeline.isRevised && merged.length === 0) merged.push({ type: 'revised', member });
  return merged;
}
