import { signal } from '@preact/signals';
import { useMemo } from 'preact/hooks';
import type { MemberDetails, Suspicion } from '../../view/messages.ts';
import { jobsOfMember, type MemberProgram } from '../../view/program-words.ts';
import { holdingsOf, type ShardsSummary } from '../../view/shard-words.ts';
import {
  type Shaded,
  shadeApplications,
  shadeStates,
  shadeTrips,
  shadeVersions,
  usualTrips,
} from '../field/colourings.ts';
import { Field } from '../field/field.tsx';
import { Account } from '../parts/account.tsx';
import { Part, useAnswer } from '../parts/answer.tsx';
import { Glyph, SHAPE_OF } from '../parts/glyph.tsx';
import { Opened } from '../parts/opened.tsx';
import { Picks } from '../parts/picks.tsx';
import { Search } from '../parts/search.tsx';
import { accountOf, accountWithoutTimeline, describeEvent, describeMember, describeState } from '../parts/words.ts';
import { palette } from '../scheme.ts';
import { now } from '../state/live.ts';
import type { Members } from '../state/members.ts';
import { keyOf, type Picture } from '../state/picture.ts';
import { go, only, route, search } from '../state/shell.ts';
import { clock, num, short } from '../text.ts';
import { FEW, MemberTable } from './member-table.tsx';
import { Warnings } from './programs.tsx';
import { Latest, WorthALook } from './side.tsx';

const COLOURS = {
  state: 'State',
  trip: 'Round trip',
  version: 'Version',
  application: 'Application',
  table: 'Table',
} as const;
type Colour = keyof typeof COLOURS;
const SHADES: Readonly<Record<Exclude<Colour, 'table'>, (members: Members) => Shaded>> = {
  state: shadeStates,
  trip: shadeTrips,
  version: shadeVersions,
  application: shadeApplications,
};

const SEARCH_LABEL = 'Name, address, zone or tag';

/** The colouring that the user has chosen last; the table shows the same members. */
const colour = signal<Colour>('state');

const OUTCOME_TEXTS: Readonly<Record<Suspicion['outcome'], string>> = {
  failed: 'Why was it declared dead?',
  waiting: 'Why is it suspected?',
  answered: 'Why was it suspected?',
  left: 'Why was it suspected?',
};

/** The details of one member, beside the field. For a failed member, the reason comes first. */
function MemberFacts({ picture, id }: { readonly picture: Picture; readonly id: number }) {
  const { members } = picture;
  const name = members.names[id] ?? '';
  const state = members.states[id] ?? 'a';
  // Fetch the details again when the member's state changes.
  const details = useAnswer<MemberDetails>(`member/${encodeURIComponent(name)}`, () => 10_000, state);
  const shards = useAnswer<readonly ShardsSummary[]>('shards', () => 10_000, state);
  const program = useAnswer<MemberProgram | null>(`programs/${encodeURIComponent(name)}`, () => 10_000, state).value;
  const tripMs = members.trips[id];
  const suspicion = picture.suspicions.get(id) ?? details.value?.suspicion;
  return (
    <>
      <section>
        <div class="bar">
          <Opened item={name}>{name}</Opened>
          <button type="button" class="soft push" onClick={() => go('members')}>
            Close
          </button>
        </div>
        <p>
          <Glyph shape={SHAPE_OF[state]} /> {describeState(picture, id, now.value)}
        </p>
      </section>
      {suspicion && (
        <section>
          <h2>{OUTCOME_TEXTS[suspicion.outcome]}</h2>
          <Account suspicion={suspicion} isLatest>
            {(account) => <p>{accountOf(account, now.value)}</p>}
          </Account>
          <p>
            <button type="button" class="link" onClick={() => go('failures', keyOf(suspicion))}>
              See the timeline
            </button>
          </p>
        </section>
      )}
      {!suspicion && details.value?.state === 'f' && (
        <section>
          <h2>{OUTCOME_TEXTS.failed}</h2>
          <p>{accountWithoutTimeline(details.value, picture.agent, now.value)}</p>
        </section>
      )}
      <section>
        <Part what={`What is known of ${name}`} answer={details}>
          {({ address, version, incarnation, tags, services }) => (
            <dl class="facts">
              <dt>Address</dt>
              <dd>{address}</dd>
              <dt>Runs</dt>
              <dd>{program ? `hearsay ${program.version}, ${program.backend} backend` : version}</dd>
              {id !== picture.agent.self && state !== 'f' && state !== 'l' && (
                <>
                  <dt>Round trip</dt>
                  <dd>{tripMs === undefined ? 'not known' : `about ${short(tripMs)} ms`}</dd>
                </>
              )}
              <dt>Incarnation</dt>
              <dd>{incarnation}</dd>
              {Object.entries(tags)
                .filter(([key]) => key !== 'started' || !members.zones[id])
                .map(([key, value]) => (
                  <>
                    <dt>{key}</dt>
                    <dd>{value}</dd>
                  </>
                ))}
              {services.map((service) => (
                <>
                  <dt>{service.service}</dt>
                  <dd>
                    {service.port > 0 && `port ${service.port}, `}
                    {service.status}
                  </dd>
                </>
              ))}
              {[...holdingsOf(shards.value ?? [], name), ...jobsOfMember(program?.jobs ?? [])].map(([of, text]) => (
                <>
                  <dt>{of}</dt>
                  <dd>{text}</dd>
                </>
              ))}
            </dl>
          )}
        </Part>
      </section>
      {program && program.warnings.length > 0 && (
        <section>
          <h2>Its warnings</h2>
          <Warnings warnings={program.warnings} />
        </section>
      )}
      {details.value && details.value.events.length > 0 && (
        <section>
          <h2>What happened to it</h2>
          <ul class="moments">
            {[...details.value.events]
              .reverse()
              .slice(0, 8)
              .map((event) => (
                <li key={`${event.at}${event.kind}`}>
                  <span class="soft">{clock(event.at)}</span> {describeEvent(event)}
                </li>
              ))}
          </ul>
        </section>
      )}
    </>
  );
}

export function MembersView({ picture }: { readonly picture: Picture }) {
  const { members } = picture;
  const isFew = members.count <= FEW;
  const chosen = members.names.indexOf(route.value.item);
  const isWanted = useWanted(members);
  return (
    <div class="cols">
      <div>
        {isFew ? (
          <div class="bar">
            <Search label={SEARCH_LABEL} />
          </div>
        ) : (
          <Bar members={members} />
        )}
        {isFew || colour.value === 'table' ? (
          <MemberTable picture={picture} isWanted={isWanted} />
        ) : (
          <Cells picture={picture} how={colour.value} chosen={chosen} isWanted={isWanted} />
        )}
        {members.count === 1 && <Alone address={picture.agent.address} />}
      </div>
      <aside class={chosen >= 0 ? 'details' : undefined}>
        {chosen < 0 && route.value.item && (
          <p class="warn name">
            {picture.agent.name} does not know {route.value.item}.
          </p>
        )}
        {chosen >= 0 ? (
          <MemberFacts picture={picture} id={chosen} />
        ) : (
          <>
            <WorthALook picture={picture} />
            <Latest picture={picture} />
          </>
        )}
      </aside>
    </div>
  );
}

/** Returns the user's filter for members; undefined: all. */
function useWanted({ names, addresses, zones, states }: Members): ((id: number) => boolean) | undefined {
  const [state, text] = [only.value, search.value.trim().toLowerCase()];
  // The snapshot has no tags, because they can be larger than all the rest. So they are fetched only for a search.
  const tagged = useAnswer<readonly { Name: string; Tags: object }[]>(
    text && '../agent/members?own-tags',
    () => 10_000,
  ).value;
  const tags = useMemo(
    () =>
      new Map(
        tagged?.map(({ Name, Tags }) => [
          Name,
          Object.entries(Tags)
            .map((tag) => tag.join('='))
            .join(' '),
        ]),
      ),
    [tagged],
  );
  if (!state && !text) return undefined;
  const isState = (id: number): boolean => !state || states[id] === state || (state === 'a' && states[id] === 'b');
  const wordsOf = (id: number): string => [names[id], addresses[id], zones[id], tags.get(names[id] ?? '')].join(' ');
  return (id) => isState(id) && wordsOf(id).toLowerCase().includes(text);
}

/** Shown when the agent knows no other member. */
function Alone({ address }: { readonly address: string }) {
  return (
    <div class="blank">
      <h2>Start another member and tell it where this one is</h2>
      <p>
        <code>hearsay agent --join {address}</code>
      </p>
      <p class="soft">It appears here as soon as it has joined.</p>
    </div>
  );
}

function Bar({ members }: { readonly members: Members }) {
  const how = colour.value;
  const shades = how === 'table' || how === 'state' ? [] : SHADES[how](members).shades;
  return (
    <div class="bar">
      <Picks
        label="What colours the members"
        options={COLOURS}
        chosen={how}
        choose={(next) => {
          colour.value = next;
        }}
      />
      <Search label={SEARCH_LABEL} />
      <div class="legend">
        {how === 'state' && <span class="hint">One square is one member. Each keeps its place.</span>}
        {shades.map(({ colour: name, text, count }) => (
          <span key={text} class={count === 0 ? 'is-zero' : undefined}>
            <i style={{ background: `var(--${name})` }} />
            {text} <b>{num(count)}</b>
          </span>
        ))}
      </div>
    </div>
  );
}

interface CellsProps {
  readonly picture: Picture;
  readonly how: Exclude<Colour, 'table'>;
  readonly chosen: number;
  readonly isWanted: ReturnType<typeof useWanted>;
}

function Cells({ picture, how, chosen, isWanted }: CellsProps) {
  const { members } = picture;
  const { classes, shades, unknown } = SHADES[how](members);
  const usual = how === 'trip' ? usualTrips(members) : undefined;
  return (
    <Field
      picture={picture}
      colouring={{
        classes,
        colours: shades.map((shade) => palette.value[shade.colour]),
        ...(unknown !== undefined && { dots: unknown }),
        ...(isWanted && { isFaint: (id: number) => !isWanted(id) }),
      }}
      isPlain={how !== 'state'}
      chosen={chosen}
      describe={(id) => describeMember(picture, id, now.value)}
      {...(usual && { note: ({ group }) => `${short(usual.get(group.zone) ?? 0)} ms` })}
      choose={(id) => go('members', members.names[id])}
    />
  );
}
