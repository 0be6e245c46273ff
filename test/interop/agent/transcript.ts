import { writeBetween } from '../../../scripts/docs/markers.mjs';
import { runChild } from '../helpers/children.ts';

/** Set by scripts/interop/main.mjs --write. */
const IS_WANTED = process.env['INTEROP_WRITE'] === '1';

/** What real programs were asked, and what they said. `--write` puts it into recorded.md. */
export class Transcript {
  /** The lines of each program, by its title. */
  readonly #sections = new Map<string, string[]>();
  /** The ports that programs usually have, and those that they have here. */
  readonly #ports: (readonly [usual: string, here: string])[] = [];

  /** A reader sees `usual` in place of a free port of this machine. */
  usualPort(usual: number, here: number): void {
    this.#ports.push([`${usual}`, `${here}`]);
  }

  /** Runs commands with a shell. They have the usual ports. */
  async play(title: string, ...commands: readonly string[]): Promise<void> {
    if (!IS_WANTED) return;
    for (const command of commands) {
      const here = this.#ports.reduce((text, [usual, port]) => text.replace(usual, port), command);
      const { stdout, stderr } = await runChild('sh', ['-c', here], 20_000);
      this.add(title, command, stdout + stderr);
    }
  }

  /** A command that has run already. */
  add(title: string, command: string, output: string): void {
    const text = this.#ports.reduce((text, [usual, port]) => text.replaceAll(port, usual), output.trim());
    this.#sections.set(title, [...(this.#sections.get(title) ?? []), `$ ${command}`, ...text.split('\n')]);
  }

  /** `marks`: the name of the markers. */
  write(marks: string): void {
    if (!IS_WANTED) return;
    const sections = [...this.#sections].map(([title, lines]) => [`${title}:`, '', '```console', ...lines, '```']);
    writeBetween(
      'test/interop/agent/recorded.md',
      marks,
      sections.flatMap((lines, i) => (i === 0 ? lines : ['', ...lines])),
    );
  }
}
