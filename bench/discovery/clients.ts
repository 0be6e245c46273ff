// HTTP and DNS clients for Consul's ports.
import { createSocket } from 'node:dgram';
import { once } from 'node:events';
import { Agent, type IncomingMessage, request } from 'node:http';
import { connect } from 'node:net';
import { encode } from 'dns-packet';

const [HTTP_PORT, DNS_PORT] = [8500, 8600];
const connections = new Agent({ keepAlive: true, maxFreeSockets: 600, timeout: 3000 });

export interface Answer {
  readonly index: string;
  json<T>(): T;
}

/** A GET, or with `body` a PUT. Rejects unless the status is 200. */
export async function ask(host: string, path: string, body?: object, signal?: AbortSignal): Promise<Answer> {
  const method = body ? 'PUT' : 'GET';
  const asking = request({ host, port: HTTP_PORT, path: `/v1/${path}`, method, agent: connections, signal });
  const [response] = (await once(asking.end(body && JSON.stringify(body)), 'response')) as [IncomingMessage];
  const pieces: Buffer[] = await response.toArray();
  if (response.statusCode !== 200) throw new Error(`${method} ${host} ${path}: ${response.statusCode} ${pieces}`);
  return { index: String(response.headers['x-consul-index']), json: () => JSON.parse(String(Buffer.concat(pieces))) };
}

const waiting = new Map<number, (answer: Buffer) => void>();
const udp = createSocket('udp4').on('message', (packet) => waiting.get(packet.readUInt16BE(0))?.(packet));
let lastId = 0;

/** Looks a service up with EDNS. Rejects when the answer has fewer than `records`. */
export async function dig(host: string, service: string, type: 'A' | 'SRV', records: number, isTcp = false) {
  lastId = (lastId % 0xffff) + 1;
  const id = lastId;
  const edns = { type: 'OPT', name: '.', udpPayloadSize: 4096 } as never;
  const question = encode({ id, questions: [{ name: `${service}.service.consul`, type }], additionals: [edns] });
  const answer = await (isTcp ? overTcp(host, question) : overUdp(host, question, id));
  if (answer.readUInt16BE(6) < records) throw new Error(`${host}: ${answer.readUInt16BE(6)} records for ${service}`);
}

async function overUdp(host: string, question: Buffer, id: number): Promise<Buffer> {
  udp.send(question, DNS_PORT, host);
  const answer = await new Promise<Buffer>((resolve) => waiting.set(id, resolve));
  waiting.delete(id);
  return answer;
}

async function overTcp(host: string, question: Buffer): Promise<Buffer> {
  const socket = connect(DNS_PORT, host);
  socket.write(Buffer.concat([Buffer.of(0, question.length), question]));
  let answer = Buffer.alloc(0);
  for await (const piece of socket) {
    answer = Buffer.concat([answer, piece]);
    if (answer.length >= 2 && answer.length === 2 + answer.readUInt16BE(0)) break;
  }
  return answer.subarray(2);
}
