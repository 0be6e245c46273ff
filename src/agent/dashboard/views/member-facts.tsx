import type { MemberDetails, Suspicion } from '../../view/messages.ts';
import type { ProgramSummary } from '../../view/program-words.ts';
import { holdingsOf, type ShardsSummary } from '../../view/shard-words.ts';
import { Part, useAnswer } from '../parts/answer.tsx';
import { because } from '../parts/because.ts';
import { Glyph, SHAPE_OF } from '../parts/glyph.tsx';
import { Opened } from '../parts/opened.tsx';
import { describeEvent, describeState } from '../parts/words.ts';
import { now } from '../state/live.ts';
import { keyOf, type Picture } from '../state/picture.ts';
import { go } from '../state/shell.ts';
import { clock, short } from '../text.ts';
import { Warnings } from './programs.tsx';

const OUTCOME_TEXTS: Readonly<Record<Suspicion['outcome'], string>> = {
  failed: 'Why was it declared dead?',
  waiting: 'Why is it suspected?',
  answered: 'Why was it suspected?',
  left: 'Why was it suspected?',
};

/** The details of one member, beside the field. For a failed member, the reason comes first. */
export function MemberFacts({ picture, id }: { readonly picture: Picture; readonly id: number }) {
  const { members } = picture;
  const name = members.names[id] ?? '';
  const state = members.states[id] ?? 'a';
  // Fetch the details again when the member's state changes.
  const details = useAnswer<MemberDetails>(`member/${encodeURIComponent(name)}`, () => 10_000, state);
  const shards = useAnswer<readonly ShardsSummary[]>('shards', () => 10_000, state);
  const program = useAnswer<ProgramSummary | null>(`programs/${encodeURIComponent(name)}`, () => 10_000, state).value;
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
          <p>{because(suspicion, now.value)}</p>
          <p>
            <button type="button" class="link" onClick={() => go('failures', keyOf(suspicion))}>
              See the timeline
            </button>
          </p>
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
              {holdingsOf(shards.value ?? [], name).map(([of, text]) => (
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
