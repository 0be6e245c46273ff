// Writes into docs/dns.md what `dig` says about a real service:
//
//   scripts/run scripts/docs/dns.mjs        needs `make build` and dig (Debian: bind9-dnsutils)

import { freePort } from '../helpers/programs.mjs';
import { writeBetween } from './markers.mjs';
import { fence, Terminals } from './terminals.mjs';

const SERVICE = (seed) => `
import { Cluster } from 'hearsay';
const cluster = await Cluster.start({ name: 'web-1', seeds: ['${seed}'] });
await cluster.registry().register({ name: 'web', port: 8080, tags: ['v2'] });
await cluster.registry().register({ name: 'web', port: 8081 });
console.log('registered');
`;
const ASK = 'dig @127.0.0.1 -p 8600';

const port = String(await freePort());
// The reader's agent has port 8600.
const setup = `dig() { command dig "\${@/#8600/${port}}"; }`;
const terminals = new Terminals();
try {
  const { agent } = await terminals.agent('', ['--alone', '--name', 'agent-1', '--dns', port], 'agent-1 is ready');
  const [, seed] = /agent-1 is ready {2}address=(\S+)/.exec(agent.output);
  await terminals.program(SERVICE(seed), 'registered');
  await terminals.run(`until dig @127.0.0.1 -p 8600 web.service.hearsay | grep -q NOERROR; do sleep 0.1; done`, setup);
  const lines = ['$ hearsay agent --dns 8600', '', '# in another terminal, while a program offers the service web'];
  for (const typed of [
    `${ASK} +short web.service.hearsay`,
    `${ASK} +noall +answer +additional web.service.hearsay SRV`,
    `${ASK} +short web-1.node.hearsay`,
  ]) {
    lines.push(...(await terminals.run(typed, setup)));
  }
  writeBetween('docs/dns.md', 'ask', fence(lines));
} finally {
  await terminals.end();
}
