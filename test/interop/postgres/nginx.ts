import { spawn } from 'node:child_process';
import { mkdtempSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished } from 'vitest';
import { freePort, stopChild } from '../helpers/children.ts';

/** Debian's nginx as a load balancer, with upstream keep-alive and without retries. It ends with the test. */
export async function startNginx(parent: string, upstreams: readonly number[]) {
  const [folder, port] = [mkdtempSync(join(parent, 'nginx-')), await freePort()];
  const url = `http://127.0.0.1:${port}`;
  const configure = (ports: readonly number[]): void =>
    writeFileSync(
      join(folder, 'nginx.conf'),
      `daemon off; pid nginx.pid; error_log stderr crit; events {}
      http {
        access_log off;
        ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${kind};`).join(' ')}
        upstream app { ${ports.map((one) => `server 127.0.0.1:${one} max_fails=0;`).join(' ')} keepalive 16; }
        server {
          listen 127.0.0.1:${port};
          # A reload closes the idle connections of nginx's own clients, which would race with their requests.
          keepalive_timeout 0;
          location /upstreams { return 200 "${ports}"; }
          location / {
            proxy_pass http://app; proxy_next_upstream off; proxy_buffering off;
            proxy_http_version 1.1; proxy_set_header Connection "";
          }
        }
      }`,
    );
  const applied = (ports: readonly number[]) =>
    expect.poll(async () => (await fetch(`${url}/upstreams`)).text(), { timeout: 60_000 }).toBe(`${ports}`);
  configure(upstreams);
  const root = process.env['INTEROP_NGINX'] as string;
  const child = spawn(join(root, 'usr/sbin/nginx'), ['-p', folder, '-c', 'nginx.conf', '-e', 'stderr'], {
    stdio: 'inherit',
  });
  onTestFinished(() => stopChild(child, 'SIGTERM'));
  await applied(upstreams);
  return {
    url,
    /** nginx has no active health checks, so the caller passes the ready instances, as an ingress controller does. */
    async route(ports: readonly number[]): Promise<void> {
      configure(ports);
      child.kill('SIGHUP');
      await applied(ports);
    },
  };
}
