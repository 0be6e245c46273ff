import {
  activityOf,
  conditionOf,
  faultsOf,
  hasFailingCalls,
  kindOf,
  movesOf,
  type ShardsSummary,
  stateOf,
  storeErrorsOf,
} from '../../view/shard-words.ts';
import { Part, useAnswer } from '../parts/answer.tsx';
import { Figure, MemberCell, Table } from '../parts/table.tsx';
import { num } from '../text.ts';

/** The polling intervals. Each request reaches every host, so settled shards are polled less often. */
const EVERY_MS = { settled: 3000, moving: 1000 } as const;

/** Shards and singletons: which host has what, and what is moving. */
export function ShardsView() {
  const answer = useAnswer<readonly ShardsSummary[]>('shards', (all) =>
    all.every(({ isSettled }) => isSettled) ? EVERY_MS.settled : EVERY_MS.moving,
  );
  return (
    <Part what="The list of shards" answer={answer}>
      {(all) => (all.length > 0 ? all.map((shards) => <Hosts key={shards.name} shards={shards} />) : <Empty />)}
    </Part>
  );
}

function Empty() {
  return (
    <div class="blank">
      <p>No member hosts shards or a singleton.</p>
      <p>
        <code>{"cluster.shards('carts', { gain, answer, lose })"}</code>
      </p>
      <p class="soft">A program that does this is listed here, with the shards that it has.</p>
    </div>
  );
}

function Hosts({ shards }: { readonly shards: ShardsSummary }) {
  const most = Math.max(1, ...shards.hosts.map(({ open }) => open.length));
  const isBad = shards.unavailable > 0 || storeErrorsOf(shards).length > 0 || shards.losses;
  return (
    <section class="shards">
      <div class="bar">
        <h2 class="name">{shards.name}</h2>
        <span class="soft">{kindOf(shards)}</span>
        <span class={isBad ? 'bad' : shards.isSettled ? 'good' : 'warn'}>{conditionOf(shards)}</span>
      </div>
      {activityOf(shards) && <p class={hasFailingCalls(shards) ? 'bad' : 'soft'}>{activityOf(shards)}.</p>}
      {faultsOf(shards).map((text) => (
        <p key={text} class="bad">
          {text}.
        </p>
      ))}
      <Table class="stack" columns={{ Host: 'long', State: '', Open: 'num', Share: 'wide', Moving: '' }}>
        {shards.hosts.map((host) => (
          <tr key={host.name}>
            <MemberCell name={host.name} />
            <td class={host.state === 'serving' && !host.standby ? undefined : 'warn'}>{stateOf(host)}</td>
            <Figure text={num(host.open.length)} unit="open" />
            <td class="wide">
              <i class="share" style={{ width: `${(100 * host.open.length) / most}%` }} />
            </td>
            <td class="name">{movesOf(host)}</td>
          </tr>
        ))}
      </Table>
    </section>
  );
}
