import { type Command, InvalidArgumentError, Option } from 'commander';
import { type ConsulMember, STATE_NAMES, toConsul } from '../../agent/api/member-shape.ts';
import type { EventLine } from '../../agent/api/streams.ts';
import type { AgentClient } from '../../agent/client.ts';
import { InputError } from '../../agent/input/text.ts';
import { zoneNameOf } from '../../cluster/api/operations/zone-name.ts';
import { formatHostPort } from '../../core/util/address.ts';
import { parseList, parsePairs } from '../../core/util/parse.ts';
import { printable } from '../../core/util/printable.ts';
import type { ZoneInfo } from '../../index.ts';
import { pattern } from '../options.ts';
import { alignedRows, printJson, printJsonText, warn } from '../output/output.ts';
import { Terminal } from '../output/terminal.ts';
import { type ClientFlags, clientCommand, connect, untilInterrupted } from './client-command.ts';

const WITHOUT_AGENT = 'Without an agent:';
/** How long to wait for an answer from the member that --seed names, in ms. */
const ANSWER_MS = 5000;

interface MembersFlags extends ClientFlags {
  readonly seed?: string;
  readonly label?: string;
  readonly keysFile?: string;
  readonly watch?: boolean;
  readonly status?: RegExp;
  readonly name?: RegExp;
  readonly tag?: readonly (readonly [name: string, value: RegExp])[];
  readonly zone?: RegExp;
}

/** A member in the output of `--format json`, with the fields of `serf members`. */
interface ShownMember {
  readonly name: string;
  readonly addr: string;
  readonly port: number;
  readonly tags: Readonly<Record<string, string>>;
  readonly status: string;
  readonly protocol: { readonly min: number; readonly max: number; readonly version: number };
}

export function membersCommand(): Command {
  return clientCommand(
    'members',
    'Lists the members of the cluster, as the agent sees them: name, address, status, tags.\nStatus is alive, suspected, blocked (its event loop is blocked), failed or left.',
    `hearsay members --status 'failed|left'
hearsay members --tag role=web --format json
hearsay members --watch
hearsay members --seed 10.0.0.1`,
  )
    .option('-w, --watch', 'then stream each change, one per line')
    .option(
      '--status <pattern>',
      'only members with this status; this and the next filters are regular expressions',
      statusPattern,
    )
    .option('--name <pattern>', 'only members with a matching name', pattern)
    .option('--zone <pattern>', 'only members in a matching zone', pattern)
    .option('--tag <name=pattern>', 'only members with a matching tag; may be given several times', tagPattern)
    .addOption(
      new Option('--seed <address>', 'ask this member instead of an agent, without joining its cluster')
        .conflicts('watch')
        .helpGroup(WITHOUT_AGENT),
    )
    .addOption(new Option('--label <label>', 'label of its cluster').helpGroup(WITHOUT_AGENT))
    .addOption(
      new Option(
        '--keys-file <file>',
        'file with the keys of its cluster; also HEARSAY_KEYS, the keys themselves',
      ).helpGroup(WITHOUT_AGENT),
    )
    .action(async (flags: MembersFlags) => {
      if (flags.seed === undefined) await showMembers(flags);
      else show(await membersOfSeed(flags.seed, flags), flags);
    });
}

async function membersOfSeed(seed: string, { label, keysFile }: MembersFlags): Promise<readonly ShownMember[]> {
  const [{ membersOf }, { readKeys }, { readSettings }] = await Promise.all([
    import('../../cluster/runtime/member-list.ts'),
    import('../../agent/settings/options.ts'),
    import('../../agent/settings/read.ts'),
  ]);
  const env = { HEARSAY_KEYS: process.env['HEARSAY_KEYS'] };
  const { values, problems } = readSettings({ flags: { label: label || undefined, keysFile }, env, files: [] });
  if (problems.length > 0) throw new InputError(problems.join('; '));
  const keys = readKeys(values, warn);
  const options = {
    ...(values.label === undefined ? {} : { label: values.label }),
    ...(keys.length === 0 ? {} : { keys }),
  };
  return (await membersOf(seed, options, ANSWER_MS)).map(toConsul).map(toShown);
}

/** Prints the members that match the filter flags, sorted by zone and name. */
function show(members: readonly ShownMember[], flags: MembersFlags): void {
  const chosen = members.filter((member) => isChosen(member, flags));
  const place = ({ tags, name }: ShownMember): string => `${tags['zone'] ?? ''}\0${name}`;
  chosen.sort((a, b) => (place(a) < place(b) ? -1 : 1));
  if (flags.format === 'text') process.stdout.write(memberRows(chosen));
  else if (!flags.watch) printJson({ members: chosen });
  else for (const member of chosen) printJsonText(JSON.stringify(member));
}

async function showMembers(flags: MembersFlags): Promise<void> {
  const agent = await connect(flags);
  // Start to listen before reading the list, so that no change is missed in between.
  const changes = flags.watch ? agent.lines('GET', '/v1/hearsay/events', { signal: untilInterrupted() }) : undefined;
  await changes?.next();
  const query = { 'own-tags': '' };
  const members = (await agent.json<readonly ConsulMember[]>('GET', '/v1/agent/members', { query })).map(toShown);
  show(members, flags);
  const hasZones = members.some((member) => zoneNameOf(member) !== undefined);
  if (hasZones && flags.format === 'text') process.stdout.write(await lostText(agent));
  for await (const line of changes ?? []) {
    const event = JSON.parse(line) as EventLine;
    const { name, state: status, tags = {} } = event;
    if (status === undefined || !isChosen({ name, status, tags }, flags)) continue;
    if (flags.format === 'text') process.stdout.write(changeLine(event));
    else printJsonText(line);
  }
}

/**
 * Returns a line for each zone that is unreachable. The members of such a zone keep their last known status, so the
 * member list alone would mislead.
 */
async function lostText(agent: AgentClient): Promise<string> {
  const zones = await agent.json<readonly ZoneInfo[]>('GET', '/v1/hearsay/zones');
  return zones
    .filter(({ isReachable }) => !isReachable)
    .map(({ name }) => `no member here reaches ${printable(name)}: its members are shown with their last status\n`)
    .join('');
}

function toShown(member: ConsulMember): ShownMember {
  const { Name: name, Addr: host, Port: port, Tags: tags, State: status } = member;
  return {
    name,
    addr: formatHostPort(host, port),
    port,
    tags,
    status,
    protocol: { min: member.DelegateMin, max: member.DelegateMax, version: member.DelegateCur },
  };
}

function isChosen(
  { name, status, tags }: Pick<ShownMember, 'name' | 'status' | 'tags'>,
  flags: Pick<MembersFlags, 'status' | 'name' | 'tag' | 'zone'>,
): boolean {
  if (flags.status?.test(status) === false || flags.name?.test(name) === false) return false;
  if (flags.zone?.test(tags['zone'] ?? '') === false) return false;
  return flags.tag?.every(([tag, value]) => value.test(tags[tag] ?? '')) ?? true;
}

function memberRows(members: readonly ShownMember[]): string {
  const { green, yellow, red, dim } = new Terminal().color;
  const paints: Readonly<Record<string, (text: string) => string>> = {
    alive: green,
    suspected: yellow,
    blocked: yellow,
    failed: red,
    left: dim,
  };
  const rows = members.map(({ name, addr, status, tags }) => [name, addr, status, tagsText(tags)]);
  return alignedRows(rows, (text, column) => (column === 2 ? (paints[text]?.(text) ?? text) : text));
}

/**
 * Formats a member's tags. For a member with a zone it omits the tag `started`, which is internal data for other
 * members and of no use to an operator.
 */
function tagsText(tags: Readonly<Record<string, string>>): string {
  const isInZone = zoneNameOf({ tags }) !== undefined;
  return Object.entries(tags)
    .filter(([name, value]) => value !== '' && !(isInZone && name === 'started'))
    .map(([name, value]) => `${name}=${value}`)
    .join(',');
}

function changeLine({ at, kind, name, address }: EventLine): string {
  return `${new Date(at).toTimeString().slice(0, 8)}  ${kind.padEnd(9)}  ${printable(name)}  ${address}\n`;
}

/** Builds the pattern for a status filter, in which `dead` is accepted for `failed`. */
function statusPattern(text: string): RegExp {
  const wanted = new RegExp(pattern(parseList(text.replace(/\bdead\b/gi, 'failed')).join('|')), 'i');
  if (STATE_NAMES.some((name) => wanted.test(name))) return wanted;
  throw new InvalidArgumentError(`No member ever has this status. Expected ${STATE_NAMES.join(', ')}.`);
}

function tagPattern(text: string, before: MembersFlags['tag'] = []): MembersFlags['tag'] {
  const tags = parsePairs(text).map(([name, value]) => [name, value === undefined ? /./ : pattern(value)] as const);
  return [...before, ...tags];
}
