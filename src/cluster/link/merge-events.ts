import { isMemberEvent } from '../../protocol/base/events.ts';
import type { GossipEvent, MemberEvent, MemberEventName, MemberInfo } from '../../protocol/base/types.ts';

/** The events of one member, reduced to the necessary ones. */
interface Story {
  /** True when the first event was a join: the member was not alive before. */
  readonly beganWithJoin: boolean;
  /** The last time it failed or left. */
  end: MemberEvent | undefined;
  hasJoin: boolean;
  hasUpdate: boolean;
  status: MemberEventName | undefined;
  work: 'stall' | 'resume' | undefined;
  /** A 'revised' counts only while nothing else is to be told. */
  isRevised: boolean;
  last: MemberInfo;
}

/**
 * Waiting events for a program that has not taken events for a long time. At most four per member remain, at
 * the place of its last event: its end (if it was there before), 'join' or 'update' with the present data,
 * 'suspect' or 'alive', and 'stall' or 'resume'. A member that came and went in the meantime is left out. So
 * the number of events is limited by the number of members then and now. Other events stay.
 *
 * Each event is merged when it is added. To merge a hundred thousand at once would stop the thread.
 */
export class MergedEvents {
  /** Stories by the name of the member; other events by number. In the order in which they will be taken. */
  readonly #entries = new Map<string | number, Story | Exclude<GossipEvent, MemberEvent>>();
  /** It stays between two calls, because a new one would begin with all deleted entries. */
  #order: MapIterator<[string | number, Story | Exclude<GossipEvent, MemberEvent>]> | undefined;
  #others = 0;

  get isEmpty(): boolean {
    return this.#entries.size === 0;
  }

  /** Adds an event. Returns how many more events wait: 0 or less when it changed or ended earlier ones. */
  add(event: GossipEvent): number {
    if (!isMemberEvent(event)) {
      this.#entries.set(this.#others++, event);
      return 1;
    }
    const { name } = event.member;
    const known = this.#entries.get(name) as Story | undefined;
    const before = known === undefined ? 0 : eventsOf(known).length;
    const story = known === undefined || eventsOf(known)[0]?.type === 'revised' ? newStory(event) : known;
    addEvent(story, event);
    const now = eventsOf(story).length;
    this.#entries.delete(name);
    if (now > 0) this.#entries.set(name, story);
    return now - before;
  }

  /** Removes and returns the first event that is not about a member, or the events of the first member. */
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

function newStory({ type, member }: MemberEvent): Story {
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

function addEvent(story: Story, event: MemberEvent): void {
  const { type, member } = event;
  story.last = member;
  if (type === 'revised') story.isRevised = true;
  else if (type === 'update') story.hasUpdate = true;
  else if (type === 'stall' || type === 'resume') story.work = type;
  else {
    story.status = type;
    if (type === 'join') story.hasJoin = true;
    if (type === 'dead' || type === 'leave') {
      story.end = event;
      story.work = undefined;
    }
  }
}

function eventsOf(story: Story): MemberEvent[] {
  const { beganWithJoin, end, hasJoin, hasUpdate, status, work, last: member } = story;
  const isGone = status === 'dead' || status === 'leave';
  const told: MemberEvent[] = [];
  if (end && !beganWithJoin) told.push(end);
  if (isGone) return told;
  if (hasJoin) told.push({ type: 'join', member });
  else if (hasUpdate) told.push({ type: 'update', member });
  if (status === 'suspect' || (status === 'alive' && !hasJoin)) told.push({ type: status, member });
  if (work) told.push({ type: work, member });
  if (story.isRevised && told.length === 0) told.push({ type: 'revised', member });
  return told;
}
