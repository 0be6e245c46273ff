import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { acceptsGzip, type HttpRequest, type HttpResponse, type Route, text } from './http/port.ts';

const TYPES: Readonly<Record<string, string>> = {
  html: 'text/html; charset=utf-8',
  js: 'text/javascript; charset=utf-8',
  css: 'text/css; charset=utf-8',
  svg: 'image/svg+xml',
};
/** The pages load nothing from other origins and run no inline scripts. */
const POLICY =
  "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:; connect-src 'self'; base-uri 'none'; form-action 'none'; frame-ancestors 'none'";
/** Matches a file name with a content hash. Such a file never changes. */
const HASHED = /-[0-9A-Z]{8}\.\w+$/;

/**
 * The files of the dashboard, from memory. They hold no data, so they are served without a token. The page itself asks
 * for a token where one is needed.
 */
export function pageRoutes(folder = fileURLToPath(new URL('../../dist/dashboard/', import.meta.url))): Route[] {
  const files = filesIn(folder).filter((name) => !name.endsWith('.gz'));
  const routes = files.map((name) => pageRoute(folder, name));
  if (routes.length === 0) routes.push(page('/', () => text('The dashboard was not built: run make build.', 404)));
  // Consul serves its UI under these paths.
  for (const path of ['/ui', '/ui/']) routes.push(page(path, () => ({ status: 302, headers: { location: '/' } })));
  return routes;
}

function pageRoute(folder: string, name: string): Route {
  const plain = readFileSync(`${folder}/${name}`);
  const packed = readFileSync(`${folder}/${name}.gz`);
  const headers = {
    'content-type': TYPES[name.split('.').at(-1) as string] ?? 'application/octet-stream',
    'content-security-policy': POLICY,
    'cache-control': HASHED.test(name) ? 'max-age=31536000, immutable' : 'no-cache',
    vary: 'accept-encoding',
  };
  return page(name === 'index.html' ? '/' : `/${name}`, (request) =>
    acceptsGzip(request)
      ? { status: 200, headers: { ...headers, 'content-encoding': 'gzip' }, body: packed }
      : { status: 200, headers, body: plain },
  );
}

function page(path: string, handle: (request: HttpRequest) => HttpResponse): Route {
  return { method: 'GET', path, access: 'open', summary: 'A file of the dashboard.', isPage: true, handle };
}

function filesIn(folder: string): string[] {
  try {
    return readdirSync(folder);
  } catch {
    return [];
  }
}
