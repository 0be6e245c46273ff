export class Folder {
  write(file: string, text: string): void;
  node(args: readonly string[], env?: Readonly<Record<string, string>>): Program;
  end(): Promise<void>;
}

export interface Program {
  readonly output: string;
  readonly endingSignal: NodeJS.Signals | null;
  until(text: string | RegExp, timeoutMs?: number): Promise<void>;
  ended(): Promise<number | null>;
  signal(name: NodeJS.Signals): void;
  stop(): Promise<void>;
}

export function freePort(): Promise<number>;
