import { stripVTControlCharacters } from 'node:util';
import type { Command } from 'commander';
import type { ConsulMember, StateName } from '../../agent/api/member-shape.ts';
import type { EventLine } from '../../agent/api/streams.ts';
import type { AgentClient } from '../../agent/client.ts';
import { formatHostPort } from '../../core/util/address.ts';
import { printable } from '../../core/util/printable.ts';
import { EXIT_USAGE } from '../options.ts';
import { alignedRows } from '../output/output.ts';
import { clip, many, screenSize, Terminal } from '../output/terminal.ts';
import { type ClientFlags, clientCommand, connect } from './client-command.ts';

const ENTER_SCREEN = '\u001b[?1049h\u001b[?25l';
const LEAVE_SCREEN = '\u001b[?25h\u001b[?1049l';
const HOME = '\u001b[H';
const CLEAR_BELOW = '\u001b[J';
const CTRL_C = '\u0003';
/** The screen is drawn at most this often, in ms. Changes in between are drawn together. */
const DRAW_MS = 250;
const EVENTS_MAX = 100;

export interface TopMember {
  readonly state: StateName;
  readonly address: string;
  /** When the member entered this state; undefined if the agent did not see that happen. */
  readonly since?: number | undefined;
}

interface TopPicture {
  /** Name of the agent whose view this is. */
  readonly name: string;
  readonly members: ReadonlyMap<string, TopMember>;
  /** In the order of their times, the latest last. */
  readonly events: readonly EventLine[];
  readonly now: number;
}

/**
 * The member states, the worst first. When a square stands for several members, it shows the worst state among them.
 */
const STATES = ['failed', 'suspected', 'blocked', 'alive', 'left'] as const satisfies readonly StateName[];
/** The letter that represents each state on terminals without colours. */
const LETTERS: Readonly<Record<StateName, string>> = {
  failed: 'F',
  suspected: 's',
  blocked: 'b',
  alive: '.',
  left: '-',
};
const PROBLEMS_MAX = 8;
const CLEAR_LINE = '\u001b[K';
const MARGIN = 1;

/** Draws the whole screen as one text of at most `rows` lines. */
export function drawTop(picture: TopPicture, columns: number, rows: number): string {
  const { name, members, now } = picture;
  const paint = paints();
  const counts = STATES.map(
    (state) => [state, [...members.values()].filter((one) => one.state === state).length] as const,
  );
  const shown = counts.filter(([state, count]) => count > 0 || state === 'alive');
  const head = [
    spread(` ${paint.bold(printable(name))} sees ${many(members.size, 'member')}`, `q ends  ${clock(now)} `, columns),
    ` ${shown.map(([state, count]) => paint.of(state)(`${number(count)} ${state}`)).join('   ')}`,
    '',
  ];
  const problems = problemLines(picture);
  const left = rows - head.length - (problems.length > 0 ? problems.length + 1 : 0);
  const field = fieldLines(members, Math.max(1, columns - 2 * MARGIN), Math.max(1, Math.floor(left / 2)));
  const lines = [...head, ...field, '', ...problems, ...(problems.length > 0 ? [''] : []), ...eventLines(picture)];
  return lines
    .slice(0, rows)
    .map((line) => `${clip(line, columns)}${CLEAR_LINE}`)
    .join('\r\n');
}

/**
 * Draws a square for each member, ordered by name. If there is not enough space, a square stands for several members.
 */
function fieldLines(members: TopPicture['members'], columns: number, rows: number): string[] {
  const paint = paints();
  const states = [...members].sort(([a], [b]) => (a < b ? -1 : 1)).map(([, { state }]) => state);
  const each = Math.max(1, Math.ceil(states.length / (columns * rows)));
  const squares: string[] = [];
  for (let i = 0; i < states.length; i += each) {
    const group = states.slice(i, i + each);
    const worst = STATES.find((state) => group.includes(state)) as StateName;
    squares.push(paint.hasColor ? paint.of(worst)('■') : LETTERS[worst]);
  }
  const lines: string[] = [];
  for (let i = 0; i < squares.length; i += columns) lines.push(` ${squares.slice(i, i + columns).join('')}`);
  if (each > 1) lines.push(paint.dim(` each square: ${each} members, in the colour of the worst`));
  return lines;
}

function problemLines({ members, now }: TopPicture): string[] {
  const paint = paints();
  const problems = [...members].filter(([, { state }]) => state !== 'alive' && state !== 'left');
  problems.sort(([, a], [, b]) => (b.since ?? 0) - (a.since ?? 0));
  const rows = problems
    .slice(0, PROBLEMS_MAX)
    .map(([name, { state, address, since }]) => ['', state, name, address, since ? `for ${lasting(now - since)}` : '']);
  const text = alignedRows(rows, (cell, column) => (column === 1 ? paint.of(cell as StateName)(cell) : cell));
  const lines = text.split('\n').slice(0, -1);
  if (problems.length > PROBLEMS_MAX) lines.push(paint.dim(`  and ${number(problems.length - PROBLEMS_MAX)} more`));
  return lines;
}

function eventLines({ events }: TopPicture): string[] {
  const rows = events.toReversed().map(({ at, kind, name, address }) => ['', clock(at), kind, name, address]);
  return alignedRows(rows).split('\n').slice(0, -1);
}

function paints() {
  const { green, yellow, red, dim, bold, isColorSupported } = new Terminal().color;
  const colors = { failed: red, suspected: yellow, blocked: yellow, alive: green, left: dim };
  return { of: (state: StateName) => colors[state], dim, bold, hasColor: isColorSupported };
}

function spread(left: string, right: string, columns: number): string {
  const gap = columns - stripVTControlCharacters(left).length - right.length;
  return gap > 0 ? `${left}${' '.repeat(gap)}${right}` : left;
}

function number(value: number): string {
  return value.toLocaleString('en-US');
}

function clock(at: number): string {
  return new Date(at).toTimeString().slice(0, 8);
}

/** Formats a duration, such as "12 s", "3 min" or "2 h". */
function lasting(ms: number): string {
  const seconds = Math.max(0, Math.round(ms / 1000));
  if (seconds < 120) return `${seconds} s`;
  return seconds < 7200 ? `${Math.round(seconds / 60)} min` : `${Math.round(seconds / 3600)} h`;
}

export function topCommand(): Command {
  return clientCommand(
    'top',
    'Shows the whole cluster live in the terminal: a square for each member, the problems, and what happens.\nq ends it.',
    'hearsay top',
  ).action(async (flags: ClientFlags) => {
    if (!process.stdout.isTTY || flags.format === 'json') {
      process.stderr.write(
        'hearsay: top needs a terminal. For a pipe there is: hearsay members --watch --format json\n',
      );
      process.exit(EXIT_USAGE);
    }
    await new Top(await connect(flags)).run();
  });
}

class Top {
  readonly #agent: AgentClient;
  readonly #members = new Map<string, TopMember>();
  readonly #events: EventLine[] = [];
  readonly #ended = new AbortController();
  #name = '';
  #isDrawn = false;
  #timer: NodeJS.Timeout | undefined;

  constructor(agent: AgentClient) {
    this.#agent = agent;
  }

  async run(): Promise<void> {
    const { signal } = this.#ended;
    const lines = this.#agent.lines('GET', '/v1/hearsay/events', { signal });
    // Subscribe to the events before reading the member list, so that no change is missed in between.
    this.#name = (JSON.parse((await lines.next()).value as string) as EventLine).name;
    for (const member of await this.#agent.json<readonly ConsulMember[]>('GET', '/v1/agent/members')) {
      this.#members.set(member.Name, { state: member.State, address: formatHostPort(member.Addr, member.Port) });
    }
    this.#open();
    try {
      for await (const line of lines) this.#take(JSON.parse(line) as EventLine);
    } finally {
      this.#close();
    }
  }

  #take(event: EventLine): void {
    const { name, address, state, at } = event;
    if (state === undefined) return;
    const before = this.#members.get(name);
    this.#members.set(name, { state, address, since: before?.state === state ? before.since : at });
    this.#events.push(event);
    if (this.#events.length > EVENTS_MAX) this.#events.shift();
    this.#isDrawn = false;
  }

  #open(): void {
    process.stdout.write(ENTER_SCREEN);
    process.stdin.setRawMode(true).on('data', (keys: Buffer) => {
      if (['q', CTRL_C].includes(keys.toString())) this.#ended.abort();
    });
    process.once('SIGTERM', () => this.#ended.abort());
    process.stdout.once('error', () => this.#ended.abort());
    process.stdout.on('resize', () => this.#draw());
    this.#draw();
    let ticks = 0;
    // Redraw once a second (every fourth tick) even without a change, because the screen shows elapsed times.
    this.#timer = setInterval(() => {
      if (++ticks % 4 === 0 || !this.#isDrawn) this.#draw();
    }, DRAW_MS);
  }

  #close(): void {
    clearInterval(this.#timer);
    process.stdin.setRawMode(false).pause();
    process.stdout.write(LEAVE_SCREEN);
  }

  #draw(): void {
    const { columns, rows } = screenSize();
    const picture: TopPicture = { name: this.#name, members: this.#members, events: this.#events, now: Date.now() };
    process.stdout.write(`${HOME}${drawTop(picture, columns, rows)}${CLEAR_BELOW}`);
    this.#isDrawn = true;
  }
}
