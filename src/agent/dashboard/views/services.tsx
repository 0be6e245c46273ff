import { useSignal } from '@preact/signals';
import type { CheckOutput, ServiceDetails, ServiceInstance, ServiceSummary } from '../../view/messages.ts';
import { Part, useAnswer } from '../parts/answer.tsx';
import { Glyph, type Shape } from '../parts/glyph.tsx';
import { Opened } from '../parts/opened.tsx';
import { segmentsOf } from '../parts/segments.ts';
import { Table } from '../parts/table.tsx';
import type { Picture } from '../state/picture.ts';
import { formatRoute } from '../state/route.ts';
import { go, route } from '../state/shell.ts';
import { many, num } from '../text.ts';

const STATUS: Readonly<Record<ServiceInstance['status'], readonly [Shape, string]>> = {
  passing: ['alive', 'passes'],
  warning: ['blocked', 'warning'],
  critical: ['failed', 'fails its check'],
  draining: ['left', 'is drained'],
  failed: ['failed', 'its member has failed or is unreachable'],
};
const COLUMNS = { Service: '', Passing: 'num', Instances: 'wide bars', 'Not passing': '' };
const SHOWN = 2;
const LISTED_MAX = 200;
const COLOURS = { failed: 'failed', critical: 'failed', draining: 'left', warning: 'suspect', passing: 'alive' };

export function ServicesView({ picture }: { readonly picture: Picture }) {
  // Fetch again whenever the list of down services changes, so that the table matches the headline at once.
  const down = JSON.stringify([picture.summary.downServices, picture.summary.degradedServices]);
  const services = useAnswer<readonly ServiceSummary[]>('services', () => 5000, down);
  const open = services.value?.find(({ name }) => name === route.value.item);
  return (
    <>
      <div class="bar">
        <h2>Services</h2>
        <span class="soft">An instance passes when its member, its application and its checks do.</span>
      </div>
      <Part what="The list of services" answer={services}>
        {(all) => (all.length > 0 ? <Services services={all} /> : <Empty />)}
      </Part>
      {open && <Instances service={open} />}
    </>
  );
}

/** All instances of one service. */
function Instances({ service: { name, instances, passing } }: { readonly service: ServiceSummary }) {
  const details = useAnswer<ServiceDetails>(
    `services/${encodeURIComponent(name)}`,
    () => 5000,
    `${passing}/${instances}`,
  );
  return (
    <section class="entries">
      <div class="bar">
        <Opened item={name}>Instances of {name}</Opened>
        <button type="button" class="soft push" onClick={() => go('services')}>
          Close
        </button>
      </div>
      <Part what="The list of instances" answer={details}>
        {({ instances: all }) => (
          <Table class="stack" columns={{ Instance: '', Address: '', Tags: '' }}>
            {all.slice(0, LISTED_MAX).map((instance) => (
              <tr key={instance.id}>
                <td class="whole name">
                  <Instance instance={instance} />
                </td>
                <td class="name">{instance.address}</td>
                <td class="name">{instance.tags.join(', ')}</td>
              </tr>
            ))}
          </Table>
        )}
      </Part>
      {instances > LISTED_MAX && (
        <p class="soft">
          And {num(instances - LISTED_MAX)} more. <code>hearsay services NAME</code> lists all.
        </p>
      )}
    </section>
  );
}

function Empty() {
  return (
    <div class="blank">
      <p>No service is registered.</p>
      <p>
        <code>cluster.registry().register(&#123; name: 'web', port: 8080 &#125;)</code>
      </p>
      <p class="soft">A program that does this is found by name, and appears here.</p>
      <p>
        <code>&#123; "services": [&#123; "name": "web", "port": 8080 &#125;] &#125;</code>
      </p>
      <p class="soft">In the settings of an agent this does it for a program that cannot.</p>
    </div>
  );
}

function Services({ services }: { readonly services: readonly ServiceSummary[] }) {
  const hasZones = services.some(({ zones }) => zones.length > 0);
  return (
    <Table class="stack services" columns={hasZones ? { ...COLUMNS, Zones: 'num' } : COLUMNS}>
      {services
        .toSorted((a, b) => Number(b.isDown) - Number(a.isDown))
        .map((service) => (
          <Row key={service.name} service={service} hasZones={hasZones} />
        ))}
    </Table>
  );
}

interface RowProps {
  readonly service: ServiceSummary;
  readonly hasZones: boolean;
}

function Row({ service, hasZones }: RowProps) {
  const { name, isDown, instances, passing, problems, zones } = service;
  const isOpen = useSignal(false);
  const shown = isOpen.value ? problems : problems.slice(0, SHOWN);
  const failing = instances - passing;
  return (
    <tr aria-selected={name === route.value.item}>
      <td class="name">
        <a class="link" href={formatRoute({ view: 'services', item: name })}>
          <b class={isDown ? 'bad' : undefined}>{name}</b>
        </a>
        {isDown && <span class="bad"> is down</span>}
      </td>
      <td class={isDown ? 'num bad' : 'num'} data-unit=" pass">
        {num(passing)} of {num(instances)}
      </td>
      <td class="wide">
        <svg width="100%" height="20" aria-hidden="true">
          {segmentsOf(service).map(({ status, x, width }) => (
            <rect key={status} x={`${x}%`} y="5" width={`${width}%`} height="10" fill={`var(--${COLOURS[status]})`} />
          ))}
        </svg>
      </td>
      <td class={failing === 0 ? 'wide' : 'whole name'}>
        {failing === 0 && <span class="soft">none</span>}
        {shown.map((instance) => (
          <Instance key={instance.id} instance={instance} />
        ))}
        {failing > shown.length && (
          <button
            type="button"
            class="soft link"
            disabled={isOpen.value}
            onClick={() => {
              isOpen.value = true;
            }}
          >
            and {num(failing - shown.length)} more
          </button>
        )}
      </td>
      {hasZones && <td class="num">{zones.length > 0 ? many(zones.length, 'zone') : ''}</td>}
    </tr>
  );
}

/** One instance's row. When the row is opened, the check's output is requested from the instance's member. */
function Instance({ instance: { id, service, member, port, status } }: { readonly instance: ServiceInstance }) {
  const isOpen = useSignal(false);
  const [shape, words] = STATUS[status];
  const hasReason = status !== 'passing' && status !== 'failed';
  // An agent's instance has an id of its own, which is all that tells instances without a port apart.
  const ownId = id.slice(`${member}/${service}:${port}/`.length);
  return (
    <div>
      <Glyph shape={shape} />{' '}
      <a class="link" href={formatRoute({ view: 'members', item: member })}>
        {member}
      </a>
      <span class="soft">
        {port > 0 ? `:${port}` : ownId && ` (${ownId})`} {words}
      </span>{' '}
      {hasReason && (
        <button
          type="button"
          class="soft link"
          aria-expanded={isOpen.value}
          onClick={() => {
            isOpen.value = !isOpen.value;
          }}
        >
          why?
        </button>
      )}
      {isOpen.value && hasReason && <Output key={status} id={id} member={member} />}
    </div>
  );
}

function Output({ id, member }: { readonly id: string; readonly member: string }) {
  const check = useAnswer<CheckOutput>(`check/${encodeURIComponent(id)}`, () => 10_000);
  return (
    <Part what={`What the check of ${member} said`} answer={check}>
      {({ output }) => <pre>{output || 'Its check has no output.'}</pre>}
    </Part>
  );
}
