import { readdirSync, readFileSync } from 'node:fs';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { WebSocketServer } from 'ws';
import type { Change } from '../../../../src/agent/view/messages.ts';
import {
  generateEntries,
  generateInstances,
  generateMaps,
  generateNetwork,
  generateServices,
  generateTraffic,
} from './answers.ts';
import type { SyntheticCluster } from './cluster.ts';

const HEARTBEAT_MS = 1000;
const TYPES: Readonly<Record<string, string>> = { html: 'text/html', js: 'text/javascript', css: 'text/css' };
const POLICY =
  "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";

export interface SyntheticServer {
  readonly url: string;
  /** Lets time pass in the cluster, and tells the viewers what has changed. */
  tell(): void;
  /** While it is broken it answers each request with an error, and keeps no connection. */
  setBroken(isBroken: boolean): void;
  close(): Promise<void>;
}

export interface ServeOptions {
  readonly port?: number;
  /** Asked for all but the files of the page. */
  readonly token?: string;
}

/** Serves the dashboard from `folder`, and what an agent of this cluster would answer. */
export async function serveSynthetic(
  cluster: SyntheticCluster,
  folder: string,
  { port = 0, token }: ServeOptions = {},
): Promise<SyntheticServer> {
  const files = new Map(readdirSync(folder).map((name) => [`/${name}`, readFileSync(join(folder, name))]));
  let isBroken = false;
  const json = (response: ServerResponse, value: unknown): void => {
    response.writeHead(value === undefined ? 404 : 200, { 'content-type': 'application/json' });
    response.end(JSON.stringify(value === undefined ? 'There is no such thing.' : value));
  };
  const server = createServer((request, response) => {
    const url = new URL(request.url ?? '/', 'http://localhost');
    const path = url.pathname === '/' ? '/index.html' : url.pathname;
    const file = files.get(`${path}.gz`);
    if (isBroken) response.writeHead(503).end('broken off');
    else if (file) {
      const type = TYPES[path.split('.').at(-1) ?? ''] ?? '';
      response.writeHead(200, {
        'content-type': `${type}; charset=utf-8`,
        'content-encoding': 'gzip',
        'content-security-policy': POLICY,
      });
      response.end(file);
    } else if (token && request.headers.authorization !== `Bearer ${token}`)
      response.writeHead(401).end('A request from another machine needs a token.');
    else json(response, answer(cluster, request.method ?? '', path, url.searchParams));
  });
  const protocol = token && `token.${Buffer.from(token).toString('base64url')}`;
  const sockets = new WebSocketServer({
    server,
    path: '/v1/hearsay/live',
    verifyClient: ({ req }: { readonly req: IncomingMessage }) =>
      !isBroken && (!protocol || (req.headers['sec-websocket-protocol'] ?? '').includes(protocol)),
  });
  await new Promise<void>((resolve) => server.listen(port, '127.0.0.1', resolve));
  const closeSockets = (): void => {
    for (const socket of sockets.clients) socket.terminate();
  };
  const send = (change: Change): void => {
    const text = JSON.stringify(change);
    for (const socket of sockets.clients) socket.send(text);
  };
  const heart = setInterval(() => send(cluster.heartbeat(Date.now())), HEARTBEAT_MS);
  return {
    url: `http://127.0.0.1:${(server.address() as AddressInfo).port}/`,
    tell() {
      send(cluster.change(Date.now()));
    },
    setBroken(to) {
      isBroken = to;
      closeSockets();
    },
    async close() {
      clearInterval(heart);
      closeSockets();
      server.closeAllConnections();
      await new Promise((resolve) => server.close(resolve));
    },
  };
}

function answer(cluster: SyntheticCluster, method: string, path: string, query: URLSearchParams): unknown {
  const now = Date.now();
  const { members, self } = cluster;
  const [, , , what, name = ''] = path.split('/').map(decodeURIComponent);
  switch (what) {
    case 'snapshot':
      return cluster.snapshot(now);
    case 'members':
      return members.map(({ name }) => ({ Name: name, Tags: {} }));
    case 'member':
      return cluster.details(name, now);
    case 'suspicions':
      return name ? null : cluster.suspicions(now);
    case 'spread':
      return method === 'POST' ? cluster.sendRumor(now) : (cluster.spread(query.get('news') ?? '', now) ?? null);
    case 'services':
      return name ? generateInstances(members, name) : generateServices(members);
    case 'programs':
      return name ? null : { living: 0, members: [], silent: [], topics: [], allTopics: { perSecond: 0 } };
    case 'shards':
      return [];
    case 'map-names':
      return ['sessions', 'settings'];
    case 'check':
      return { output: `GET /health: 503 Service Unavailable\n{"database":"no connection","instance":"${name}"}` };
    case 'maps':
      if (method === 'POST') return generateMaps(members, now)[0];
      return name
        ? generateEntries(name, self, query.get('prefix') ?? '', query.get('after') ?? '', now)
        : generateMaps(members, now);
    case 'network':
      return generateNetwork(members);
    case 'traffic':
      return generateTraffic(members, now);
    default:
      return undefined;
  }
}
