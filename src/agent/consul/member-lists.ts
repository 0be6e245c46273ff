import type { Member } from '../../index.ts';

const [OPEN, COMMA, CLOSE] = ['[', ',', ']'].map((text) => Buffer.from(text)) as [Buffer, Buffer, Buffer];

interface Part {
  readonly inputs: readonly unknown[];
  /** The JSON of the entries, without the brackets. */
  readonly bytes: Buffer;
}

/** Writes a JSON list that joins the entries of many members. Only the parts that have changed are serialized again. */
export class MemberLists {
  #parts = new Map<string, Part>();

  /** `inputsOf` returns all values on which a member's entries depend. They are compared by identity. */
  write(
    members: readonly Member[],
    inputsOf: (member: Member) => readonly unknown[],
    entriesOf: (member: Member) => readonly object[],
  ): Buffer {
    const parts = new Map<string, Part>();
    const pieces: Buffer[] = [];
    for (const member of members) {
      const inputs = inputsOf(member);
      let part = this.#parts.get(member.name);
      if (!part?.inputs.every((input, i) => input === inputs[i]))
        part = { inputs, bytes: Buffer.from(JSON.stringify(entriesOf(member)).slice(1, -1)) };
      parts.set(member.name, part);
      if (part.bytes.length > 0) pieces.push(COMMA, part.bytes);
    }
    this.#parts = parts;
    return Buffer.concat([OPEN, ...pieces.slice(1), CLOSE]);
  }
}
