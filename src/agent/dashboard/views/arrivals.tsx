import { orderMembers } from '../field/order.ts';
import type { Picture } from '../state/picture.ts';
import { formatRoute } from '../state/route.ts';
import { span } from '../text.ts';
import { classesAt, NOT_ASKED, NOT_YET, type Wave } from './wave.ts';

interface ArrivalsProps {
  readonly picture: Picture;
  readonly wave: Wave | undefined;
  readonly moment: number;
}

/**
 * Shows when each member received the update, on a shared time axis. It is used for clusters that are small enough to
 * list every name.
 */
export function Arrivals({ picture: { members }, wave, moment }: ArrivalsProps) {
  const classes = wave && classesAt(wave, moment);
  const ids = orderMembers(members)
    .groups.flatMap((group) => group.ids)
    .filter((id) => members.isUp(id) || members.states[id] === 's' || (wave?.after[id] ?? -1) >= 0);
  return (
    <table class="few">
      <thead>
        <tr>
          <th>Member</th>
          <th class="num">Heard it after</th>
          <th class="wide arrival">
            <span class="hidden">The same as a picture</span>
          </th>
        </tr>
      </thead>
      <tbody>
        {ids.map((id) => {
          const ms = wave?.after[id] ?? -1;
          const heard = classes?.[id] ?? NOT_YET;
          const isKnown = heard !== NOT_YET && heard !== NOT_ASKED;
          return (
            <tr key={id}>
              <td>
                <a class="link" href={formatRoute({ view: 'members', item: members.names[id] ?? '' })}>
                  {members.names[id]}
                </a>
              </td>
              <td class="num">{isKnown ? span(ms) : wave && heard === NOT_ASKED ? 'no answer' : ''}</td>
              <td class="wide">
                <svg width="100%" height="24" aria-hidden="true">
                  <path d="M0 12H2000" stroke="var(--line)" />
                  {isKnown && wave && (
                    <rect x={`${(ms / wave.lastMs) * 97}%`} y="7" width="10" height="10" fill="var(--alive-ink)" />
                  )}
                </svg>
              </td>
            </tr>
          );
        })}
      </tbody>
    </table>
  );
}
