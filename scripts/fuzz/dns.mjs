// Fuzzes the DNS server without its sockets. Each answer is read by the decoder of another project.
import { decode, encode } from 'dns-packet';
import { HEADER_BYTES, RCODE, RESULT_NAMES, STREAM_BYTES } from '../../src/agent/dns/format.ts';
import { Names } from '../../src/agent/dns/names.ts';
import { readQuery } from '../../src/agent/dns/query.ts';
import { DnsResponder } from '../../src/agent/dns/responder.ts';
import { Counts, Finding, REASONS } from './targets.mjs';

const OPT_BYTES = 11;
const DOMAINS = ['hearsay', 'consul'];
const ZONES = [...DOMAINS, 'in-addr.arpa', 'ip6.arpa'];
const QUESTIONS = [
  ['web.service.hearsay', 'A'],
  ['v2.Web.service.dc1.hearsay', 'SRV'],
  ['_web._tcp.service.hearsay', 'SRV'],
  ['web-1.node.hearsay', 'ANY'],
  ['web-1.node.hearsay', 'TXT'],
  ['1.0.0.10.in-addr.arpa', 'PTR'],
  ['hearsay', 'SOA'],
  ['hearsay', 'NS'],
  ['0a000001.addr.hearsay', 'A'],
  ['example.com', 'AAAA'],
  // The hyphen becomes a dot within the label.
  ['web-hearsay', 'A'],
  ['_tcp-hearsay.service.hearsay', 'A'],
];

const members = Array.from({ length: 20 }, (_, i) => ({
  name: `web-${i}`,
  host: i % 5 === 0 ? `fd00::${i}` : `10.0.0.${i}`,
  status: 'alive',
  tags: { role: 'web', text: 'x'.repeat(300) },
}));
const instances = members.map(({ name, host }, i) => ({
  member: name,
  host,
  port: 8000 + i,
  weight: 1,
  tags: ['v2'],
  health: 'passing',
  since: 1,
}));

/** A copy that is no Buffer, because slice() of a Buffer copies nothing. */
function withDots(packet) {
  return Uint8Array.from(packet, (byte, i) => (packet.indexOf('-hearsay') === i ? 0x2e : byte));
}

/** Damaged questions, in packets and in streams. */
export class DnsTarget {
  name = 'dns';
  counts = new Counts();
  #corpus = QUESTIONS.flatMap(([name, type]) => {
    const questions = [{ name, type }];
    const edns = { type: 'OPT', name: '.', udpPayloadSize: 1232, options: [] };
    return [[], [edns]].map((additionals) => withDots(encode({ type: 'query', id: 7, questions, additionals })));
  });
  #responder = new DnsResponder(
    new Names(
      { members: () => members },
      {
        registry: { listed: (name) => (name === 'web' ? instances : []), allNames: ['web'] },
        spellingsOf: () => [],
      },
      { now: () => 0 },
    ),
    { domains: DOMAINS, ttl: 5, server: '10.0.0.1' },
  );

  run(inputs) {
    for (let i = 0; i < 16; i++) {
      const input = inputs.damaged(inputs.pick(this.#corpus));
      const isStream = inputs.below(4) === 0;
      const room = inputs.below(8) === 0 ? 0 : STREAM_BYTES;
      const answer = this.#responder.answer(input, isStream, room);
      if (answer)
        this.counts.add(this.#check(input, answer, isStream ? STREAM_BYTES : readQuery(input).answerBytes), input);
      else this.counts.add(REASONS.indexOf('not answered'), input);
    }
    return 16;
  }

  /** Returns the position of the result in REASONS. */
  #check(input, answer, bytesMax) {
    if (answer.length > bytesMax) throw new Finding(`an answer of ${answer.length} bytes`, input);
    if (answer[0] !== input[0] || answer[1] !== input[1]) throw new Finding('the answer has another id', input);
    let packet;
    try {
      packet = decode(answer);
    } catch (error) {
      throw new Finding(`another program cannot read the answer ${answer.toString('hex')}: ${error.message}`, input);
    }
    if (packet.type !== 'response') throw new Finding('the answer is a question', input);
    const asked = `.${packet.questions[0]?.name.toLowerCase()}`;
    const zone = ZONES.find((one) => asked.endsWith(`.${one}`));
    const strange = packet.authorities.find(({ name }) => name.toLowerCase() !== zone);
    if (strange) throw new Finding(`the answer speaks for the domain ${strange.name}`, input);
    const result = answer[3] & 0xf;
    // It may have an OPT record (RFC 6891), but must not amplify.
    if (result === RCODE.formatError && answer.length > Math.min(input.length, HEADER_BYTES + OPT_BYTES))
      throw new Finding('a long complaint', input);
    return result === RCODE.ok ? 0 : REASONS.indexOf(RESULT_NAMES[result]);
  }
}
