import { decode, encode } from 'dns-packet';
import { describe, expect, it } from 'vitest';
import { AnswerWriter } from '../../../src/agent/dns/answer-writer.ts';
import { RCODE } from '../../../src/agent/dns/format.ts';
import { readQuery } from '../../../src/agent/dns/query.ts';
import { question } from './ask.ts';

/** A packet with this header, and then these bytes. */
function packet(header: { flags?: number; questions?: number; others?: number }, ...bytes: number[]): Buffer {
  const { flags = 0, questions = 1, others = 0 } = header;
  const words = [7, flags, questions, 0, 0, others];
  return Buffer.from([...words.flatMap((word) => [word >> 8, word & 255]), ...bytes]);
}

const A_IN = [0, 1, 0, 1] as const;
const OPT = [0, 0, 41, 4, 0, 0, 0, 0x80, 0, 0, 0] as const;
const problemOf = (bytes: Buffer): number | undefined => readQuery(bytes)?.problem;

describe('a question', () => {
  it('is read in lower case, with what the client says of itself', () => {
    expect(readQuery(question('Web.service.HEARSAY', 'SRV', { udpBytes: 1000 }))).toEqual({
      name: 'web.service.hearsay',
      type: 33,
      end: 37,
      answerBytes: 1000,
      hasEdns: true,
      ednsFlags: 0,
      problem: RCODE.ok,
    });
    expect(readQuery(question('a.hearsay'))).toMatchObject({ answerBytes: 512, hasEdns: false });
    expect(readQuery(question('a.hearsay', 'A', { udpBytes: 100 }))?.answerBytes).toBe(512);
    expect(readQuery(question('a.hearsay', 'A', { udpBytes: 9000 }))?.answerBytes).toBe(9000);
  });

  it('gets no answer when it is an answer itself, or has no header', () => {
    expect(readQuery(packet({ flags: 0x8000 }, 0, ...A_IN))).toBeUndefined();
    expect(readQuery(Buffer.alloc(11))).toBeUndefined();
  });

  it.each([
    ['a pointer to itself', packet({}, 0xc0, 12, ...A_IN)],
    ['a pointer behind a label', packet({}, 1, 97, 0xc0, 12, ...A_IN)],
    ['two pointers to each other', packet({}, 0xc0, 14, 0xc0, 12, ...A_IN)],
    ['a label of 64 bytes', packet({}, 64, ...new Array(64).fill(97), 0, ...A_IN)],
    ['a name of 256 bytes', packet({}, ...new Array(127).fill([1, 97]).flat(), 1, 97, 0, ...A_IN)],
    ['a name without an end', packet({}, 3, 97)],
    ['no type', packet({}, 0, 0, 1)],
    ['no question', packet({ questions: 0 })],
    ['65,535 questions', packet({ questions: 65_535 }, 0, ...A_IN)],
    ['65,535 further records that are not there', packet({ others: 65_535 }, 0, ...A_IN)],
    ['a record that is longer than the packet', packet({ others: 1 }, 0, ...A_IN, 0, 0, 1, 0, 1, 0, 0, 0, 0, 255, 255)],
    [
      'two records of EDNS',
      packet({ others: 2 }, 0, ...A_IN, ...[0, 0, 41, 4, 0, 0, 0, 0, 0, 0, 0], ...[0, 0, 41, 4, 0, 0, 0, 0, 0, 0, 0]),
    ],
    ['more than 4 KiB', Buffer.concat([packet({}, 0, ...A_IN), Buffer.alloc(4096)])],
  ])('with %s is refused as malformed', (_, bytes) => {
    expect(problemOf(bytes)).toBe(RCODE.formatError);
  });

  it('further records are skipped, also those with pointers in their names', () => {
    const record = { type: 'A', name: 'a.hearsay', data: '10.0.0.1' } as const;
    const bytes = encode({ type: 'query', questions: [{ name: 'a.hearsay', type: 'A' }], authorities: [record] });
    expect(problemOf(bytes)).toBe(RCODE.ok);
    expect(problemOf(packet({ others: 1 }, 0, ...A_IN, 0xc0, 12, 0, 1, 0, 1, 0, 0, 0, 0, 0, 0))).toBe(RCODE.ok);
  });

  it('what this server cannot do is named: updates, transfers, other classes, and later versions of EDNS', () => {
    expect(problemOf(packet({ flags: 0x2800 }, 0, ...A_IN))).toBe(RCODE.notImplemented);
    expect(problemOf(question('hearsay', 'AXFR'))).toBe(RCODE.notImplemented);
    expect(problemOf(packet({}, 0, 0, 16, 0, 3))).toBe(RCODE.refused);
    expect(problemOf(packet({ others: 1 }, 0, ...A_IN, 0, 0, 41, 4, 0, 0, 1, 0, 0, 0, 0))).toBe(RCODE.badVersion);
  });

  it.each([
    ['an unknown opcode', packet({ flags: 0x2800, others: 1 }, 0, ...A_IN, ...OPT), RCODE.notImplemented],
    ['no question', packet({ questions: 0, others: 1 }, ...OPT), RCODE.formatError],
    ['two questions', packet({ questions: 2, others: 1 }, 0, ...A_IN, 0xc0, 12, ...A_IN, ...OPT), RCODE.formatError],
    ['two OPT records', packet({ others: 2 }, 0, ...A_IN, ...OPT, ...OPT), RCODE.formatError],
  ])('with EDNS and %s gets an error with an OPT record', (_, bytes, problem) => {
    const [query, writer] = [readQuery(bytes), new AnswerWriter()];
    writer.begin(bytes, query, 512);
    const answer = writer.end(query, query.problem);
    expect([answer[3], decode(answer).additionals]).toMatchObject([problem, [{ type: 'OPT', flag_do: true }]]);
    expect(answer.length).toBeLessThanOrEqual(bytes.length);
  });

  it('a dot within a label is no border between labels', () => {
    const bytes = packet({}, 9, ...Buffer.from('a.hearsay'), 0, ...A_IN);
    expect(readQuery(bytes)?.name).toBe('a\0hearsay');
  });
});
