import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect, test } from 'vitest';
import { testFolder } from '../../../helpers/folders.ts';
import { freePort, runChild } from '../../helpers/children.ts';
import { bench } from '../../helpers/harness.ts';
import { AgentProcess } from '../agent-process.ts';

/** Set by scripts/interop/main.mjs. UWS is empty where uWebSockets.js does not load. */
const { INTEROP_JAVA: JAVA = '', INTEROP_UWS: UWS = '' } = process.env;
const CLIENT = fileURLToPath(new URL('Client.java', import.meta.url));
const TOKEN = 'a-token-for-this-test';
const { cleanup } = bench();

test.each(UWS ? ['node', 'uws'] : ['node'])("the JDK's HttpClient uses both ports of the server %s", async (server) => {
  const [api, metrics] = [`127.0.0.1:${await freePort()}`, `127.0.0.1:${await freePort()}`];
  const tokens = join(testFolder(), 'tokens');
  writeFileSync(tokens, TOKEN);
  const flags = ['--bind', '127.0.0.1:0', '--http', api, '--metrics', metrics, '--http-tokens', tokens];
  const agent = await AgentProcess.startWith([`NODE_PATH=${UWS}/node_modules`], 'a', '--http-server', server, ...flags);
  cleanup.add(() => agent.stop());
  const expected = {
    [`PUT http://${api}/v1/kv/colour?token=${TOKEN} blue`]: '200 true',
    [`GET http://${api}/v1/kv/colour?raw&token=${TOKEN}`]: '200 blue',
    [`HEAD http://${api}/v1/kv/colour?token=${TOKEN}`]: '200',
    [`GET http://${api}/v1/kv/colour`]: expect.stringMatching(/^401 /),
    [`PUT http://${api}/v1/agent/service/register?token=${TOKEN} {"Name":"web"}`]: '200',
    [`GET http://${api}/v1/catalog/services?token=${TOKEN}`]: '200 {"web":[]}',
    [`GET http://${api}/v1/status/leader`]: expect.stringMatching(/^200 "127\.0\.0\.1:\d+"$/),
    [`GET http://${api}/readyz`]: '200 ready',
    [`GET http://${metrics}/readyz`]: '200 ready',
    [`GET http://${metrics}/metrics`]: expect.stringMatching(/^200 # HELP /),
  };
  const { stdout, stderr } = await runChild(JAVA, [CLIENT, ...Object.keys(expected)], 40_000);
  expect(stdout.trimEnd().split('\n'), stderr).toEqual(Object.values(expected));
});
