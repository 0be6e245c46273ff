import { unwatchFile, watchFile } from 'node:fs';
import { createServer } from 'node:net';
import { createSecureContext } from 'node:tls';
import { formatHostPort, isLoopback, parseIp } from '../../core/util/address.ts';
import { invalidConfig } from '../../core/util/error-helpers.ts';
import { HearsayError } from '../../core/util/errors.ts';
import { readBytes } from '../input/text.ts';
import { Dispatcher } from './dispatcher.ts';
import { type Access, HttpGate } from './gate.ts';
import { HTTP_LIMITS, type HttpLimits } from './limits.ts';
import { loadUws, type Uws } from './load-uws.ts';
import { NodeServer } from './node-server.ts';
import type { Channel, HttpServer, Route } from './port.ts';
import type { Certificate, ServerFace } from './server-face.ts';
import { UwsServer } from './uws-server.ts';

export interface ListenOptions {
  /** Path of the unix socket. */
  readonly socket?: string;
  /** The addresses to try. The server listens on the first one that is free; port 0 means any free port. */
  readonly addresses: readonly { readonly host: string; readonly port: number }[];
  /** Additional addresses. The server also listens on each of these that is free. */
  readonly alsoAt?: readonly { readonly host: string; readonly port: number }[];
  readonly routes: readonly Route[];
  readonly channels?: readonly Channel[];
  /** 'auto', the default: uWebSockets.js where it loads. */
  readonly server?: 'auto' | 'uws' | 'node';
  readonly access?: Access;
  readonly certificate?: Certificate;
  readonly limits?: Partial<HttpLimits>;
  /** Called for unexpected errors in routes. */
  readonly onFault?: (error: unknown, request: string) => void;
  /** For tests: the file from which the module uWebSockets.js is resolved. */
  readonly uwsFrom?: string;
}

/** How often the certificate's files are checked for changes, ms. Certificates are renewed weeks before they expire. */
const LOOK_MS = 30_000;

/**
 * Switches a server to the new certificate when the certificate's files have changed. Open connections are not
 * affected.
 */
class CertificateRenewal {
  readonly #certificate: Certificate;
  readonly #server: ServerFace;
  #used: string;

  /** Throws ERR_CONFIG_INVALID when the files cannot be used. `onFault` is called when renewed files cannot be used. */
  constructor(certificate: Certificate, server: ServerFace, onFault: (error: unknown, what: string) => void) {
    this.#certificate = certificate;
    this.#server = server;
    this.#used = readCertificate(this.#certificate);
    const look = (): void => {
      try {
        this.renew();
      } catch (error) {
        onFault(error, 'reading the new certificate; the old one stays');
      }
    };
    for (const file of Object.values(this.#certificate))
      watchFile(file, { interval: LOOK_MS, persistent: false }, look);
  }

  /**
   * Reloads the certificate, and returns true if it has changed. Throws when it is unusable, for example when only one
   * of its two files has been replaced so far.
   */
  renew(): boolean {
    const next = readCertificate(this.#certificate);
    if (next === this.#used) return false;
    this.#server.renewCertificate();
    this.#used = next;
    return true;
  }

  end(): void {
    for (const file of Object.values(this.#certificate)) unwatchFile(file);
  }
}

/** The contents of both files. Throws ERR_CONFIG_INVALID when they cannot be used. */
export function readCertificate({ certFile, keyFile }: Certificate): string {
  try {
    const [cert, key] = [readBytes(certFile).toString(), readBytes(keyFile).toString()];
    createSecureContext({ cert, key });
    return `${cert}\0${key}`;
  } catch (error) {
    throw new HearsayError('ERR_CONFIG_INVALID', `http: the certificate is unusable: ${(error as Error).message}`, {
      cause: error,
    });
  }
}

/**
 * Starts the agent's HTTP server. Rejects with ERR_CONFIG_INVALID when other machines could reach an address that is
 * not protected (see checkProtection()). Rejects with ERR_BIND_FAILED when it cannot listen.
 */
export async function listen(options: ListenOptions): Promise<HttpServer> {
  const { socket, addresses, routes, channels = [], access = {}, certificate, onFault = () => undefined } = options;
  const isOpenToAll = channels.length === 0 && routes.every((route) => route.access === 'open');
  if (!isOpenToAll) for (const { host } of addresses) checkProtection(host, access, certificate);
  const gate = new HttpGate(access);
  const limits = { ...HTTP_LIMITS, ...options.limits };
  const dispatcher = new Dispatcher({ routes, channels, gate, limits, onFault });
  const { uws, reason } = chooseServer(options);
  const server = uws ? new UwsServer(uws, dispatcher) : new NodeServer(dispatcher);
  const renewal = certificate && new CertificateRenewal(certificate, server, onFault);
  const served: string[] = [];
  try {
    if (socket !== undefined) {
      await bind(server.listen({ path: socket }), socket);
      served.push(`unix:${socket}`);
    }
    if (addresses.length > 0) served.push(await firstFree(server, addresses, certificate));
  } catch (error) {
    renewal?.end();
    await server.close(0);
    throw error;
  }
  for (const address of options.alsoAt ?? []) {
    const one = await firstFree(server, [address], certificate).catch(() => undefined);
    if (one !== undefined) served.push(one);
  }
  return {
    kind: server.kind,
    reason,
    addresses: served,
    publish: (path, text) => server.publish(path, text),
    viewers: (path) => server.viewers(path),
    replaceTokens: (tokens) => {
      const isNarrowed = gate.replaceTokens(tokens);
      if (isNarrowed) dispatcher.cutUnauthorized();
      return isNarrowed;
    },
    renewCertificate: () => renewal?.renew() ?? false,
    close: (deadlineMs) => {
      renewal?.end();
      return server.close(deadlineMs);
    },
  };
}

/**
 * Chooses between uWebSockets.js and `node:http`. Throws ERR_CONFIG_INVALID when the settings require uWebSockets.js
 * and it does not load.
 */
export function chooseServer({ server = 'auto', uwsFrom }: Pick<ListenOptions, 'server' | 'uwsFrom'>): {
  uws?: Uws;
  reason: string;
} {
  if (server === 'node') return { reason: 'the settings ask for it' };
  const uws = loadUws(uwsFrom);
  if (typeof uws !== 'string') return { uws, reason: 'uWebSockets.js is installed' };
  if (server === 'auto') return { reason: uws };
  throw invalidConfig(
    `http-server: ${uws}. Install it beside hearsay as docs/api.md says, or leave the choice to "auto"`,
  );
}

/**
 * If `addresses` has exactly one entry, binds it briefly as a test, and rejects if that fails because it is in use, for
 * example. Does nothing otherwise.
 */
export async function refuseTaken(addresses: ListenOptions['addresses']): Promise<void> {
  const [only] = addresses;
  if (!only || addresses.length > 1) return;
  const trial = createServer();
  const listening = new Promise<number>((resolve, reject) => {
    trial.once('error', reject).listen(only, () => resolve(0));
  });
  await bind(listening, formatHostPort(only.host, only.port));
  await new Promise((resolve) => trial.close(resolve));
}

async function firstFree(
  server: ServerFace,
  addresses: ListenOptions['addresses'],
  tls: Certificate | undefined,
): Promise<string> {
  for (const [i, { host, port }] of addresses.entries()) {
    try {
      const bound = await bind(server.listen({ host, port, tls }), formatHostPort(host, port));
      return `${tls ? 'https' : 'http'}://${formatHostPort(host, bound)}`;
    } catch (error) {
      const { code } = (error as HearsayError).cause as NodeJS.ErrnoException;
      if (code !== 'EADDRINUSE' || i === addresses.length - 1) throw error;
    }
  }
  throw new Error('no address');
}

const WHY: Readonly<Record<string, string>> = {
  EADDRINUSE: 'another process does. Choose another port',
  EADDRNOTAVAIL: 'this machine does not have this address',
  EACCES: 'this user may not. Choose a port from 1024 on',
};

async function bind(listening: Promise<number>, address: string): Promise<number> {
  try {
    return await listening;
  } catch (error) {
    const { code, message } = error as NodeJS.ErrnoException;
    const why = code === undefined ? message : (WHY[code] ?? message);
    throw new HearsayError('ERR_BIND_FAILED', `http: cannot listen on ${address}: ${why}`, { cause: error });
  }
}

/**
 * Throws ERR_CONFIG_INVALID when other machines can reach `host` without protection. Such an address needs tokens, and
 * a certificate that protects them in transit. Neither is required behind a proxy.
 */
export function checkProtection(host: string, { tokens = [], isBehindProxy }: Access, certificate?: Certificate): void {
  const ip = parseIp(host);
  if (host === 'localhost' || (ip && isLoopback(ip)) || isBehindProxy) return;
  const missing = [
    ...(tokens.length > 0 ? [] : ['--http-tokens FILE']),
    ...(certificate ? [] : ['--http-certificate FILE and --http-key FILE']),
  ];
  if (missing.length === 0) return;
  throw invalidConfig(
    `http: other machines can reach ${host}. Add ${missing.join(', and ')}; or --behind-proxy, if a proxy encrypts and only it can reach this port`,
  );
}
