import { createHash } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';

export interface Registry {
  readonly url: string;
  close(): void;
}

/** An npm registry on loopback that serves one package: the packed file, with what its package.json says. */
export async function startRegistry(tarball: string, manifest: { name: string; version: string }): Promise<Registry> {
  const bytes = readFileSync(tarball);
  const hash = (algorithm: string, encoding: 'hex' | 'base64'): string =>
    createHash(algorithm).update(bytes).digest(encoding);
  const { name, version } = manifest;
  const file = `/${name}/-/${name}-${version}.tgz`;
  const server = createServer((request, response) => {
    const url = `http://${request.headers.host}`;
    if (request.url === file) {
      response.end(bytes);
    } else if (request.url === `/${name}`) {
      const dist = {
        tarball: `${url}${file}`,
        shasum: hash('sha1', 'hex'),
        integrity: `sha512-${hash('sha512', 'base64')}`,
      };
      const versions = { [version]: { ...manifest, dist } };
      const time = { [version]: '2020-01-01T00:00:00.000Z' };
      response.setHeader('content-type', 'application/json');
      response.end(JSON.stringify({ name, 'dist-tags': { latest: version }, versions, time }));
    } else {
      response.statusCode = 404;
      response.end('{}');
    }
  });
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  return { url: `http://127.0.0.1:${(server.address() as AddressInfo).port}`, close: () => server.close() };
}
