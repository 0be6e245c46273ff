import { signal } from '@preact/signals';
import {
  type Shaded,
  shadeApplications,
  shadeStates,
  shadeTrips,
  shadeVersions,
  usualTrips,
} from '../field/colourings.ts';
import { Field } from '../field/field.tsx';
import { Picks } from '../parts/picks.tsx';
import { Search } from '../parts/search.tsx';
import { describeMember } from '../parts/words.ts';
import { palette } from '../scheme.ts';
import { now } from '../state/live.ts';
import type { Members } from '../state/members.ts';
import type { Picture } from '../state/picture.ts';
import { go, only, route, search } from '../state/shell.ts';
import { num, short } from '../text.ts';
import { MemberFacts } from './member-facts.tsx';
import { FEW, MemberTable } from './member-table.tsx';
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

/** The colouring that the user has chosen last; the table shows the same members. */
const colour = signal<Colour>('state');

export function MembersView({ picture }: { readonly picture: Picture }) {
  const { members } = picture;
  const isFew = members.count <= FEW;
  const chosen = members.names.indexOf(route.value.item);
  return (
    <div class="cols">
      <div>
        {isFew ? (
          <div class="bar">
            <Search />
          </div>
        ) : (
          <Bar members={members} />
        )}
        {isFew || colour.value === 'table' ? (
          <MemberTable picture={picture} isWanted={wanted(members)} />
        ) : (
          <Cells picture={picture} how={colour.value} chosen={chosen} />
        )}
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
function wanted({ names, zones, states }: Members): ((id: number) => boolean) | undefined {
  const [state, text] = [only.value, search.value.toLowerCase()];
  if (!state && !text) return undefined;
  const isState = (id: number): boolean => !state || states[id] === state || (state === 'a' && states[id] === 'b');
  return (id) => isState(id) && `${names[id]} ${zones[id]}`.toLowerCase().includes(text);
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
      <Search />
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
}

function Cells({ picture, how, chosen }: CellsProps) {
  const { members } = picture;
  const { classes, shades, unknown } = SHADES[how](members);
  const isWanted = wanted(members);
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
