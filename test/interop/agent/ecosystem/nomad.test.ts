// Nomad uses our agent as its Consul.
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { bench } from '../../helpers/harness.ts';
import { folderWith, OURS, run, startNomad, startOurs, textOf, WITHIN_MS } from './programs.ts';

const { cleanup } = bench();

const JOB = `job "shop" {
  group "web" {
    network {
      port "http" {}
    }
    service {
      name = "shop"
      port = "http"
      tags = ["v1"]
      check {
        type     = "http"
        path     = "/"
        interval = "1s"
        timeout  = "1s"
      }
    }
    update {
      min_healthy_time = "1s"
    }
    task "server" {
      driver = "raw_exec"
      config {
        command = "${process.execPath}"
        args    = ["-e", "require('http').createServer((_, r) => r.end()).listen(process.env.NOMAD_PORT_http, '127.0.0.1')"]
      }
    }
  }
}`;

test('Nomad places a job with a service, sees it become healthy, and deregisters it', async () => {
  await startOurs(cleanup);
  const { log } = await startNomad(cleanup, true);
  const job = join(folderWith({ 'shop.nomad.hcl': JOB }), 'shop.nomad.hcl');
  const nomad = async (...args: string[]) => (await run('nomad', args)).stdout;
  await expect.poll(() => nomad('node', 'status'), { timeout: WITHIN_MS, interval: 500 }).toContain('ready');
  // It follows the deployment, which succeeds when the agent says that the check passes.
  expect(await run('nomad', ['job', 'run', job])).toMatchObject({
    code: 0,
    stdout: expect.stringContaining('successful'),
  });
  const instances = async () => JSON.parse(await textOf(OURS, 'health/service/shop?passing&tag=v1'));
  expect(await instances()).toHaveLength(1);
  await nomad('job', 'stop', '-detach', 'shop');
  await expect.poll(() => textOf(OURS, 'catalog/service/shop'), { timeout: WITHIN_MS }).toBe('[]');
  expect(log.filter((line) => /(WARN|ERROR).*consul/i.test(line))).toEqual([]);
}, 180_000);
