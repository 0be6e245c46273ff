import type { HttpServer } from './port.ts';

/** Where a server listens: a unix socket, or a port; 0 takes a free one. */
export type Endpoint =
  | { readonly path: string }
  | { readonly host: string; readonly port: number; readonly tls?: Certificate | undefined };

export interface Certificate {
  /** PEM files. */
  readonly certFile: string;
  readonly keyFile: string;
}

/** The low-level interface that both servers implement, and on which the agent's HttpServer is built. */
export interface ServerFace extends Pick<HttpServer, 'kind' | 'publish' | 'viewers' | 'close'> {
  /** Resolves with the port; rejects when the address is taken. To be called for each address. */
  listen(endpoint: Endpoint): Promise<number>;
  /** Reads the files of the certificate again. New connections get what is in them now. */
  renewCertificate(): void;
}
