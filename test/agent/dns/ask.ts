import { type Answer, decode, encode, type RecordType } from 'dns-packet';
import type { DnsResponder } from '../../../src/agent/dns/responder.ts';
import type { Registry } from '../../../src/index.ts';

/** The types of the package lack ANY. */
export type AskedType = RecordType | 'ANY';

export interface AskOptions {
  /** The longest answer over UDP that the client takes. Without it, the client does not know EDNS. */
  readonly udpBytes?: number;
  readonly isStream?: boolean;
  readonly room?: number;
}

/** A question as clients send it. */
export function question(name: string, type: AskedType = 'A', { udpBytes }: AskOptions = {}): Buffer {
  const edns = { type: 'OPT', name: '.', udpPayloadSize: udpBytes ?? 0, flags: 0, options: [] } as const;
  const additionals = udpBytes === undefined ? [] : [edns as never];
  return encode({
    type: 'query',
    id: 4711,
    flags: 0x100,
    questions: [{ name, type: type as RecordType, class: 'IN' }],
    additionals,
  });
}

/** An answer, with its records as sorted texts such as `web-1.node.hearsay A 192.0.2.7`. */
export interface Heard {
  readonly result: string;
  /** The client shall ask again over TCP. */
  readonly isCut: boolean;
  readonly found: readonly string[];
  readonly authority: readonly string[];
  readonly more: readonly string[];
  readonly bytes: number;
}

/** Asks a responder, and reads its answer with a decoder that is not ours. */
export function ask(responder: DnsResponder, name: string, type: AskedType = 'A', options: AskOptions = {}): Heard {
  const answer = responder.answer(question(name, type, options), options.isStream ?? false, options.room);
  if (!answer) throw new Error(`no answer to ${name} ${type}`);
  return read(answer);
}

export function read(answer: Buffer): Heard {
  const { answers = [], authorities = [], additionals = [], flag_tc: isCut, ...rest } = decode(answer);
  return {
    // The types of the package lack it.
    result: (rest as unknown as { readonly rcode: string }).rcode,
    isCut,
    found: textsOf(answers),
    authority: textsOf(authorities),
    more: textsOf(additionals),
    bytes: answer.length,
  };
}

function textsOf(records: readonly Answer[]): string[] {
  return records.flatMap((one) => (one.type === 'OPT' ? [] : [`${one.name} ${one.type} ${textOf(one)}`])).sort();
}

function textOf(record: Answer): string {
  if (record.type === 'SRV') {
    const { priority, weight, port, target } = record.data;
    return `${priority} ${weight} ${port} ${target}`;
  }
  if (record.type === 'SOA') return `${record.data.mname} ${record.data.rname} ${record.data.minimum}`;
  return String((record as { readonly data?: unknown }).data);
}

/** What DNS needs of an agent's catalog. */
export function catalogOf(registry: Registry) {
  const spellingsOf = (lower: string) =>
    registry.allNames.filter((one) => one !== lower && one.toLowerCase() === lower);
  return { registry, spellingsOf };
}
