import type { Command } from 'commander';
import type { ConsulMember } from '../../agent/api/member-shape.ts';
import type { EventLine } from '../../agent/api/streams.ts';
import type { AgentClient } from '../../agent/client.ts';
import { formatHostPort } from '../../core/util/address.ts';
import { EXIT_USAGE } from '../options.ts';
import { screenSize } from '../output/terminal.ts';
import { type ClientFlags, clientCommand, connect } from './client-command.ts';
import { drawTop, type TopMember, type TopPicture } from './top-picture.ts';

const ENTER_SCREEN = '\u001b[?1049h\u001b[?25l';
const LEAVE_SCREEN = '\u001b[?25h\u001b[?1049l';
const HOME = '\u001b[H';
const CLEAR_BELOW = '\u001b[J';
const CTRL_C = '\u0003';
/** The screen is drawn at most this often, in ms. Changes in between are drawn together. */
const DRAW_MS = 250;
const EVENTS_MAX = 100;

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
