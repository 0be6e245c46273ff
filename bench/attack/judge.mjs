// The limits for the cost of an attack, and the table with the measured cost.
import { EVENT_LIMITS } from '../../src/cluster/runtime/event-outbox.ts';
import { STREAM_BYTES_MAX } from '../../src/core/driver/stream-budget.ts';
import { lan } from '../../src/core/protocol/base/config.ts';
import { WAITING_BYTES_MAX } from '../../src/core/protocol/sync/merger.ts';
import { STREAM_LIMITS } from '../../src/core/wire/stream-limits.ts';
import { SYNC_BYTES_MAX } from '../../src/core/wire/sync-message.ts';

const MIB = 2 ** 20;
const MEMBERS_MAX = lan({ name: 'a', address: { ip: new Uint8Array(4), port: 1 } }).membersMax;
/**
 * Memory per member, bytes: its name and metadata have up to 512 bytes each, and tables double when they are
 * full.
 */
const MEMBER_BYTES = 2048;
/** The sum of the memory limits in docs/internals/limits.md, without events about members. */
const MEMORY_MIB =
  (MEMBERS_MAX * MEMBER_BYTES + STREAM_BYTES_MAX + WAITING_BYTES_MAX + STREAM_LIMITS.decompressedBytes + SYNC_BYTES_MAX + EVENT_LIMITS.messageBytes) / MIB;
/**
 * Events about members that wait for the program. Only an attack that changes members all the time fills
 * this.
 */
const EVENTS_MIB = ((EVENT_LIMITS.memberEvents + MEMBERS_MAX) * MEMBER_BYTES) / MIB;

const whole = (number) => (Number.isFinite(number) ? Math.round(number).toLocaleString('en') : 'never');
const ratio = (got, spent) => (got === 0 ? 0 : got / spent);

/** A cluster is starved when it has to wait for a processor for more than this share of the time. */
const STARVED = 0.5;

/**
 * How much longer everything may take in the short form (`isPatient`), because it runs beside other programs:
 * a thread that gets a tenth of its time needs ten times as long.
 */
const slowness = ({ paid, isPatient }) => (isPatient ? 1 / (1 - Math.min(0.99, paid.waiting ?? 0)) : 1);

/** True when the machine, and not the attack, is to blame for a failed join or a wrong verdict. */
const isExcused = ({ paid, isPatient }) => isPatient && paid.waiting > STARVED;

/** After some attacks each join has to carry 100,000 invented members. It must still work. */
const joinMsMax = ({ fillsTable }) => (fillsTable ? 10_000 : 2000);

/** How long a live member may be held for dead, ms. */
function absenceMsMax(result) {
  return result.isBelieved || isExcused(result) ? 2000 * result.slack * slowness(result) : 0;
}

/**
 * One entry per column: its title, the text of a result, and the condition. `limit` describes the condition
 * in words. The short form allows `slack` times as long for everything, and `detectionMs` for a crash. Both
 * grow with slowness().
 */
const COSTS = [
  {
    title: 'longest pause of an engine, ms',
    limit: '50',
    text: ({ paid }) => whole(paid.stopMs),
    holds: ({ paid, slack }) => paid.stopMs <= 50 * slack,
  },
  {
    title: 'memory, MiB',
    limit: `${whole(MEMORY_MIB)}; for \`swell\` ${whole(MEMORY_MIB + EVENTS_MIB)}`,
    text: ({ paid }) => whole(paid.memoryBytes / MIB),
    holds: ({ paid, changesMembers }) => paid.memoryBytes <= (MEMORY_MIB + (changesMembers ? EVENTS_MIB : 0)) * MIB,
  },
  {
    title: 'sent to others, per packet and per byte',
    limit: '3',
    text: ({ spent }) => `${ratio(spent.packetsHeard, spent.packets).toFixed(1)}, ${ratio(spent.bytesHeard, spent.bytes).toFixed(1)}`,
    holds: ({ spent }) => spent.packetsHeard <= 3 * spent.packets && spent.bytesHeard <= 3 * spent.bytes,
  },
  {
    title: 'joins, the slowest in ms',
    limit: 'all, 2,000; with a full table 10,000',
    text: ({ paid }) => `${paid.joins}, ${whole(paid.joinMs)}`,
    holds: (result) =>
      (result.paid.joinsFailed === 0 || isExcused(result)) && result.paid.joinMs <= joinMsMax(result) * result.slack * slowness(result),
  },
  {
    title: 'crashes, the last seen after ms',
    limit: '2,000',
    text: ({ paid }) => `${paid.crashes}, ${whole(paid.detectionMs)}`,
    holds: (result) => result.paid.detectionMs <= result.detectionMs * slowness(result),
  },
  {
    title: 'live members declared dead, ms',
    limit: '0; when forged 2,000',
    text: ({ paid }) => whole(paid.absenceMs),
    holds: (result) => result.paid.absenceMs <= absenceMsMax(result),
  },
  { title: 'map values lost', limit: '0', text: ({ paid }) => whole(paid.lost), holds: ({ paid }) => paid.lost === 0 },
];

/** Titles of the columns whose condition failed; empty when all are fine. */
export function missed(result) {
  if (result.error) return [result.error.split('\n')[0]];
  return COSTS.filter(({ holds }) => !holds(result)).map(({ title }) => title);
}

const COLUMNS = [...COSTS, { title: 'without a processor, %', limit: '', text: ({ paid }) => whole(100 * (paid.waiting ?? Number.NaN)), holds: () => true }];
const NOTE =
  '"Without a processor": how much of the time the attacked engine could have worked but had to wait, because the cluster and the attacker share the processors of one machine. Joins and crashes are measured by the clock, so this makes them slower.';
const HEAD = ['attack', 'by', 'backend', 'spent: packets', 'MB', 'connections', 's', ...COLUMNS.map(({ title }) => title)];
const LIMITS = ['at most', '', '', '', '', '', '', ...COLUMNS.map(({ limit }) => limit)];

function cells(result) {
  const { attacks, by, backend, spent } = result;
  const attack = attacks.join(', ');
  if (result.error) return [attack, by, backend, ...missed(result)];
  const { packets, bytes, connections, seconds } = spent;
  const costs = COLUMNS.map(({ text, holds }) => (holds(result) ? text(result) : `**${text(result)}**`));
  return [attack, by, backend, whole(packets), whole(bytes / 1e6), whole(connections), whole(seconds), ...costs];
}

const line = (texts) => `| ${texts.join(' | ')} |`;
/** All results as a Markdown table. Results that miss their target are bold. */
export function table(results, method) {
  const head = [line(HEAD), line(HEAD.map((_, i) => (i < 3 ? '---' : '---:'))), line(LIMITS)];
  return [...head, ...results.map((result) => line(cells(result))), '', NOTE, '', method];
}
