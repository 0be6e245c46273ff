import type { JSX } from 'preact';
import { SHAPE_OF } from '../parts/glyph.tsx';
import { Line } from '../parts/lines.tsx';
import { together } from '../parts/together.ts';
import { nameGroup, SHORT_WORDS, timeLeft } from '../parts/words.ts';
import { now } from '../state/live.ts';
import type { Picture } from '../state/picture.ts';
import { go } from '../state/shell.ts';
import { age, clock, many } from '../text.ts';

const LINES_MAX = 10;
const LATEST_MAX = 8;
/** The number of recent events that are searched for the list of latest events. */
const LATEST_FROM = 450;
/** From this Lifeguard health score on, the agent's own member may suspect others wrongly. */
const UNWELL = 3;
const PROBLEM_VIEWS = { jobs: 'jobs', map: 'data', member: 'members' } as const;

/** Lists the current problems, with one line per cause instead of one per member. */
export function WorthALook({ picture }: { readonly picture: Picture }) {
  const { members, suspicions, summary, agent } = picture;
  const open = (id: number) => () => go('members', members.names[id]);
  const lines: JSX.Element[] = [];
  for (const name of summary.downServices?.names ?? []) {
    lines.push(
      <Line
        key={`service ${name}`}
        shape="critical"
        end={<span class="bad">no passing instance</span>}
        onClick={() => go('services', name)}
      >
        {name}
      </Line>,
    );
  }
  for (const name of summary.degradedServices?.names ?? []) {
    lines.push(
      <Line
        key={`service ${name}`}
        shape="warning"
        end={<span class="warn">not all pass</span>}
        onClick={() => go('services', name)}
      >
        {name}
      </Line>,
    );
  }
  for (const text of summary.shardProblems?.texts ?? []) {
    const shape = summary.shardProblems?.arePast ? 'blocked' : 'critical';
    lines.push(
      <Line key={`shards ${text}`} shape={shape} end="shards" onClick={() => go('shards')}>
        {text}
      </Line>,
    );
  }
  for (const { kind, name, text } of summary.programProblems?.first ?? []) {
    const view = PROBLEM_VIEWS[kind];
    lines.push(
      <Line key={`${kind} ${text}`} shape="warning" end={view} onClick={() => go(view, kind === 'jobs' ? '' : name)}>
        {text}
      </Line>,
    );
  }
  for (const id of summary.agreement?.behind ?? []) {
    lines.push(
      <Line key={`d${id}`} shape="blocked" end={<span class="warn">does not agree</span>} onClick={open(id)}>
        {members.names[id]}
      </Line>,
    );
  }
  for (const zone of summary.lostZones ?? []) {
    lines.push(
      <Line key={zone} shape="suspected" end="out of reach" onClick={() => go('network')}>
        {zone}
      </Line>,
    );
  }
  const since = (id: number): number => members.since[id] ?? 0;
  for (const state of ['s', 'f'] as const) {
    const groups = together(members.in(state), since, (id) => members.zones[id] ?? '');
    // List groups before single members, because a group points to a common cause.
    for (const group of [...groups].sort((a, b) => Number(b.length > 1) - Number(a.length > 1))) {
      const [id] = group;
      const times = group.flatMap((one) => {
        const suspicion = suspicions.get(one);
        return suspicion ? [timeLeft(suspicion, now.value)] : [];
      });
      const left = times.length > 0 && <span class="warn">{age(Math.min(...times) + 999)} left</span>;
      lines.push(
        <Line
          key={`${state}${id}`}
          shape={SHAPE_OF[state]}
          end={state === 's' ? left : `${age(now.value - since(id))} ago`}
          onClick={open(id)}
        >
          {nameGroup(members, group)}
        </Line>,
      );
    }
  }
  const blocked = members.in('b');
  const [first] = blocked;
  if (first !== undefined) {
    lines.push(
      <Line key="blocked" shape="blocked" end="blocked" onClick={open(first)}>
        {blocked.length === 1 ? members.names[first] : many(blocked.length, 'application')}
      </Line>,
    );
  }
  return (
    <section>
      <h2>Worth a look</h2>
      {lines.length > 0 ? (
        <ul class="look">{lines.slice(0, LINES_MAX)}</ul>
      ) : (
        <p class="soft">{summary.isJoining ? 'Not known yet.' : 'Nothing. All members answer.'}</p>
      )}
      {lines.length > LINES_MAX && (
        <p class="small soft">And {many(lines.length - LINES_MAX, 'more cause')}. Choose a state above to see all.</p>
      )}
      {summary.health >= UNWELL && (
        <p class="small warn">{agent.name} itself is unhealthy, so its view of others may be wrong.</p>
      )}
    </section>
  );
}

/** The latest events. Events with the same cause share one line. */
export function Latest({ picture }: { readonly picture: Picture }) {
  const { members, events } = picture;
  const ofMembers = events
    .filter(({ id, kind }) => id >= 0 && kind !== 'log' && kind !== 'message')
    .slice(-LATEST_FROM);
  const groups = together(
    ofMembers,
    ({ at }) => at,
    ({ kind, id, isPruned }) => `${kind} ${isPruned} ${members.zones[id]}`,
  );
  return (
    <section>
      <h2>Latest</h2>
      {groups.length === 0 && <p class="soft">Nothing has happened since {picture.agent.name} started.</p>}
      <ul class="look">
        {groups.slice(0, LATEST_MAX).map((group) => {
          const [{ at, kind, id, isPruned }] = group;
          return (
            <Line
              key={`${kind}${id}${at}`}
              shape={kind}
              end={clock(at)}
              onClick={() => go('members', members.names[id])}
            >
              {nameGroup(
                members,
                group.map((event) => event.id),
              )}{' '}
              <span class="soft">{isPruned ? 'pruned' : SHORT_WORDS[kind]}</span>
            </Line>
          );
        })}
      </ul>
    </section>
  );
}
