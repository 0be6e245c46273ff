// Settings as people write them. `files/` holds the samples byte for byte.
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { clusterOptions, httpOptions, readKeys, readTokens } from '../../../src/agent/settings/options.ts';
import { shownSettings } from '../../../src/agent/settings/show.ts';
import { verifiedSettings } from '../../../src/agent/settings/verify.ts';
import { silentLogger } from '../../../src/cluster/events/logger.ts';
import { resolveOptions } from '../../../src/cluster/input/resolve-options.ts';
import { repoPath } from '../../helpers/files.ts';
import { suiteFolder } from '../../helpers/folders.ts';
import { LONG } from '../../helpers/long.ts';

const KEY = 'AQEBAQEBAQEBAQEBAQEBAQ==';
const folder = suiteFolder();

const sample = (name: string): string => repoPath(`test/agent/input/files/${name}`);
const read = ({ flags = {}, env = {}, files = [] as string[] }) => verifiedSettings({ flags, env, files });
const readSample = (name: string) => read({ files: [sample(name)] });

function file(name: string, content: string | Uint8Array): string {
  writeFileSync(join(folder, name), content);
  return join(folder, name);
}

describe('sample files', () => {
  test.each(['bom.json', 'utf16.json'])('%s is read like plain UTF-8', (name) => {
    expect(readSample(name)).toMatchObject({ values: { name: 'web-1' }, problems: [], warnings: [] });
  });

  test('keys-bom.json holds a key', () => {
    expect(readKeys({ keys: undefined, keysFile: sample('keys-bom.json') })).toEqual([KEY]);
  });

  test('latin1.json is refused as not UTF-8', () => {
    expect(readSample('latin1.json').problems).toEqual([expect.stringContaining('latin1.json:1: this is not UTF-8')]);
  });

  test('numbers.json has numbers where texts are expected', () => {
    const values = { http: '7380', socketMode: '660', tags: { port: '8080' } };
    expect(readSample('numbers.json')).toMatchObject({ values, problems: [], warnings: [] });
  });

  test('serf.json has a role, a level in capitals and a duration of two parts', () => {
    const values = { name: 'web-1', tags: { role: 'web' }, logLevel: 'info', rejoinInterval: 90_000 };
    expect(readSample('serf.json')).toMatchObject({ values, problems: [], warnings: [] });
  });

  test('service-with-comment.json defines a service', () => {
    expect(readSample('service-with-comment.json').values.services).toMatchObject([{ name: 'web', port: 8080 }]);
  });

  test('times-as-numbers.json keeps its meaning, and each duration asks for a unit', () => {
    const { values, problems, warnings } = readSample('times-as-numbers.json');
    expect([values.dnsTtl, problems]).toEqual([30, []]);
    expect(warnings.map((line) => line.replace(/^.*json:1: /, ''))).toEqual([
      'dnsTtl: 30 has no unit and counts as 30 ms; write one, as in "30s"',
      'service: Interval: 10 has no unit and counts as 10 ns; write one, as in "10s"',
      'service: Timeout: 5 has no unit and counts as 5 ns; write one, as in "5s"',
    ]);
  });

  test('two-ways.json is refused, because one of its two ways would not be checked', () => {
    expect(readSample('two-ways.json').problems).toEqual([
      expect.stringContaining('HTTP and TCP: a check has one kind'),
    ]);
  });

  test('good-but-refused.json is refused before the agent starts', () => {
    expect(readSample('good-but-refused.json').problems).toEqual([
      expect.stringMatching(/json:1: service: .*expected/),
    ]);
  });

  test('tokens-with-comments.txt holds one token', () => {
    const { values } = read({ flags: { httpTokens: sample('tokens-with-comments.txt') } });
    expect(readTokens(values)).toEqual(['abcdef0123456789abcdef0123456789']);
  });

  test('of settings.d the HCL file is read, and the YAML file is named', () => {
    const warnings = [expect.stringContaining('agent.yaml is not read')];
    expect(readSample('settings.d')).toMatchObject({ values: { keys: [KEY] }, problems: [], warnings });
    expect(readSample('settings.d/agent.yaml').problems).toEqual([expect.stringContaining('only JSON and HCL')]);
  });

  test('web.hcl defines services and checks, in every encoding and with every line end', LONG, () => {
    const { values, problems, warnings } = readSample('web.hcl');
    expect([problems, warnings]).toEqual([[], []]);
    const way = { type: 'http', method: 'POST', headers: { Host: ['shop.example.org'] }, body: '{"deep": true}\n' };
    expect(values.services).toMatchObject([
      { name: 'web', weight: 10, meta: { version: '1.10' }, checks: [{ id: 'web-http', everyMs: 90_000, way }] },
      { name: 'db', checks: [{ way: { type: 'script' } }, { way: { ttlMs: 1_800_000 } }] },
    ]);
    expect(values.checks).toMatchObject([{ id: 'disk' }]);
    const windows = readFileSync(sample('web.hcl'), 'utf8').replaceAll('\n', '\r\n');
    const [marked, plain] = [Buffer.from(`\ufeff${windows}`, 'utf16le'), Buffer.from(windows, 'utf16le')];
    const forms = [`\ufeff${windows}`, marked, plain, Buffer.from(marked).swap16(), Buffer.from(plain).swap16()];
    for (const form of forms) expect(read({ files: [file('form.hcl', form)] }).values).toEqual(values);
  });
});

describe('forms of a value', () => {
  test('variables and flags may have line ends, capitals, lists and URL-safe keys', () => {
    const key = Buffer.alloc(32, 0xfb);
    const env = {
      HEARSAY_LABEL: 'prod\n',
      HEARSAY_NAME: 'web-1\r',
      HEARSAY_ALONE: 'True',
      HEARSAY_KEYS: `${key.toString('base64url')}\n`,
      HEARSAY_ZONE: ' ',
      HEARSAY_DNS: 'OFF',
    };
    const flags = {
      tags: ['role=web,rack=7', 'ports=80,443'],
      join: ['127.0.0.1,127.0.0.2', 'exec=cut -d, -f1 hosts'],
      leaveTimeout: '1m30s',
      logLevel: 'WARNING',
    };
    const { values, problems, warnings } = read({ env, flags });
    expect([problems, warnings]).toEqual([[], []]);
    expect(values).toMatchObject({
      label: 'prod',
      name: 'web-1',
      alone: true,
      keys: [key.toString('base64')],
      zone: undefined,
      dns: 'off',
      tags: { role: 'web', rack: '7', ports: '80,443' },
      join: ['127.0.0.1', '127.0.0.2', 'exec=cut -d, -f1 hosts'],
      leaveTimeout: 90_000,
      logLevel: 'warn',
    });
  });

  test('a duration without a unit in a flag is refused, and the message says so', () => {
    expect(read({ flags: { dnsTtl: '30' } }).problems).toEqual([
      expect.stringContaining('expected a duration with a unit'),
    ]);
  });

  test('an empty entry turns off neither encryption nor the filter of addresses', () => {
    const { problems } = read({ flags: { allowedCidrs: [''] }, files: [file('empty.json', '{"keys": [""]}')] });
    expect(problems).toEqual([expect.stringContaining('keys: expected 16'), expect.stringContaining('--allow-from')]);
  });

  test('--http ::1 is loopback', () => {
    const { values, problems } = read({ flags: { http: '::1' } });
    expect([problems, httpOptions(values).addresses]).toEqual([[], [{ host: '::1', port: 7380 }]]);
  });

  test('keys of a file may have any letter case, and numbers and booleans may be texts', () => {
    const text = `{ "Service": { "NAME": "web", "Port": "8080", "tags": "a, b", "Check": {} }, "log-level": "Debug",
      "ConsulCompat": "yes", "zone": null, "tuning": { "gossipNodes": "4" } }`;
    const result = read({ files: [file('case.json', text)] });
    expect(resolveOptions(clusterOptions(result.values, [], silentLogger)).settings.tuning.gossipNodes).toBe(4);
    expect(result).toMatchObject({
      values: {
        services: [{ port: 8080, tags: ['a', 'b'], checks: [] }],
        logLevel: 'debug',
        consulCompat: true,
      },
      problems: [],
    });
  });

  test('Latin-1 in a comment is only a warning', () => {
    const files = [file('comment.json', Buffer.from('// Köln\n{"name": "a"}', 'latin1'))];
    const warnings = [expect.stringContaining('comment.json:1: this is not UTF-8')];
    expect(read({ files })).toMatchObject({ values: { name: 'a' }, problems: [], warnings });
  });

  test('a file of keys may be what keygen printed', () => {
    expect(readKeys({ keys: undefined, keysFile: file('key', `# since May\r\n${KEY}\r\n`) })).toEqual([KEY]);
  });

  test('several tokens on a line count with a warning, but words of prose never do', () => {
    const [first, second] = ['a'.repeat(16), 'b#'.repeat(8)];
    const { values, warnings } = read({ flags: { httpTokens: file('two', `\ufeff${first} ${second} # both\r\n`) } });
    expect([readTokens(values), warnings]).toEqual([
      [first, second],
      [expect.stringContaining('two:1: each of the 2')],
    ]);
    const { problems } = read({ flags: { httpTokens: file('prose', `${first}\n// token for prometheus\n`) } });
    expect(problems).toEqual([
      expect.stringMatching(/prose:2: expected one token on the line; a comment begins with #$/),
    ]);
  });
});

describe('nothing is skipped in silence', () => {
  test("an existing folder of Consul's agent is read, and what has no effect is a warning", () => {
    const text = `server = true\nbind_addr = "127.0.0.1"\nclient_addr = "0.0.0.0"\nencrypt = "${KEY}"\nlog_level = "INFO"
      verify_incoming = false\nnode_meta { rack = "7" }\nacl { enabled = true }\nlog_json = true`;
    const { values, problems, warnings } = read({ files: [file('consul.hcl', text)] });
    expect(problems).toEqual([]);
    const expected = { bind: '127.0.0.1', keys: [KEY], verifyIncoming: true, tags: { rack: '7' }, logFormat: 'json' };
    expect(values).toMatchObject(expected);
    const unused = warnings.map((line) => /: (\w+) is a setting of Consul and has no effect here: ./.exec(line)?.[1]);
    expect(unused).toEqual(['server', 'client_addr', 'verify_incoming', 'acl']);
  });

  test("of a folder, all is named that is not read, except files in use and Kubernetes' own", () => {
    for (const name of ['conf', 'conf/..data', 'conf/more']) mkdirSync(join(folder, name));
    file('conf/agent.json.bak', '{}');
    const flags = { httpTokens: file('conf/tokens', 'secret') };
    const { warnings } = read({ flags, files: [join(folder, 'conf')] });
    expect(warnings.map((line) => /conf\/(\S+) is not read/.exec(line)?.[1])).toEqual(['agent.json.bak', 'more']);
  });

  test('every unknown variable is named, except those that Kubernetes injects', () => {
    const unknown = ['ALLOW_FROM', 'ENCRYPT_KEY', 'SEEDS', 'TOKEN', 'HTTP_PORT', 'TUNING'];
    const injected = ['SERVICE_HOST', 'SERVICE_PORT_GOSSIP', 'PORT_7946_UDP_ADDR', 'API_SERVICE_PORT'];
    const env = Object.fromEntries([...unknown, ...injected].map((name) => [`HEARSAY_${name}`, '1']));
    expect(read({ env: { ...env, HEARSAY_API_PORT: 'tcp://10.0.0.1:80' } }).warnings).toEqual([
      'HEARSAY_ALLOW_FROM is not a setting and has no effect, did you mean HEARSAY_ALLOWED_CIDRS?',
      'HEARSAY_ENCRYPT_KEY is not a setting and has no effect, did you mean HEARSAY_KEYS?',
      'HEARSAY_SEEDS is not a setting and has no effect, did you mean HEARSAY_JOIN?',
      'HEARSAY_TOKEN is not a setting and has no effect, did you mean HEARSAY_HTTP_TOKEN?',
      expect.stringMatching(/^HEARSAY_HTTP_PORT is not a setting/),
      'HEARSAY_TUNING has no effect: only a file can give tuning',
    ]);
  });

  test('a field or a service that is given twice is named', () => {
    const text = '{"services": [{"name": "a", "port": 1,\n"port": 2}, {"name": "a", "Name": "a"}]}';
    expect(read({ files: [file('twice.json', text)] }).warnings).toEqual([
      expect.stringContaining('twice.json:2: port is given twice'),
      expect.stringContaining('name and Name are the same field'),
      'services: two have the id "a", and only the last one counts',
    ]);
  });

  test.each([
    [{ http: '99999' }, '--http: expected'],
    [{ dataDir: join(sample('bom.json'), 'data') }, 'bom.json is no folder'],
    [{ httpCertificate: sample('bom.json'), httpKey: sample('bom.json') }, 'the certificate is unusable'],
    [{ services: { name: 'a'.repeat(200) } }, 'name, port and id: expected at most 256 bytes'],
    [{ services: { name: 'a', meta: { text: 'x'.repeat(2000) } } }, 'tags and meta: expected at most'],
  ])('what would stop the start is a problem beforehand (%#)', (flags, problem) => {
    expect(read({ flags }).problems).toEqual([expect.stringContaining(problem)]);
  });

  test('a check of a service that is not in the settings is named, because only a saved one would do', () => {
    const { problems, warnings } = read({ flags: { checks: { name: 'c', ttl: '1s', service_id: 'none' } } });
    expect([problems, warnings]).toEqual([[], [expect.stringContaining('there is no service none')]]);
  });
});

describe("Consul's files", () => {
  const readHcl = (text: string) => read({ files: [file('consul.hcl', text)] });

  test('repeated lists are appended', () => {
    const lists = 'checks = [{ ttl = "1s" }] checks = [{ ttl = "2s" }] tags = ["a"] tags = ["b"]';
    const services = [{ tags: ['a', 'b'], checks: [{ way: { ttlMs: 1000 } }, { way: { ttlMs: 2000 } }] }];
    expect(readHcl(`service { name = "web" ${lists} }`)).toMatchObject({ values: { services }, warnings: [] });
  });

  test('an object may be written as a list of one', () => {
    const { values } = readHcl(`node_meta = [{ rack = "7" }]
      service {
        name = "web" meta = [{ a = "1" }] weights = [{ passing = 3 }]
        tagged_addresses = [{ wan = [{ address = "192.0.2.1", port = 80 }] }]
      }`);
    const taggedAddresses = { wan: { Address: '192.0.2.1', Port: 80 } };
    expect(values).toMatchObject({ tags: { rack: '7' }, services: [{ meta: { a: '1' }, weight: 3, taggedAddresses }] });
    expect(readHcl('service { name = "web" tagged_addresses = "a" }').problems.join()).toContain('expected an object');
  });

  test('addresses may be templates, and advertise_addr may be empty', () => {
    const template = '{{ GetAllInterfaces | include `flags` `loopback` | sort `type,size` | attr `address` }}';
    expect(readHcl(`bind_addr = "${template}" retry_join = ["${template}:1"] advertise_addr = ""`)).toMatchObject({
      values: { bind: '127.0.0.1', join: ['127.0.0.1:1'], advertise: undefined },
      problems: [],
    });
  });

  test('no top-level key of Consul 1.7.3 or 1.22.0 is "not a setting"', () => {
    const keys = readFileSync(sample('consul-keys.txt'), 'utf8').trim().split(/\s+/);
    const all = file('keys.json', JSON.stringify(Object.fromEntries(keys.map((key) => [key, null]))));
    expect([keys.length, read({ files: [all] }).problems]).toEqual([171, []]);
  });

  test('connect is skipped with a warning', () => {
    expect(readHcl('service { name = "web" connect { sidecar_service {} } }')).toMatchObject({
      values: { services: [{ name: 'web' }] },
      warnings: [expect.stringContaining('no service mesh, so web gets no sidecar')],
    });
  });

  test('cloud auto-join is refused by name, without its credentials', () => {
    const { problems } = readHcl('retry_join = ["provider=aws tag_key=a secret_access_key=hush"]');
    expect(problems).toEqual([expect.stringMatching(/cloud auto-join is not supported; use .*exec=/)]);
    expect(problems[0]).not.toContain('hush');
  });

  test('tags that are too long are named as the cause', () => {
    const { problems } = readHcl(`service { name = "web" tags = ["${'a'.repeat(1300)}"] }`);
    expect(problems.join()).toContain('of which 1304 are tags and 0 are meta');
  });

  test('a file of 4 MiB is read, and a larger or endless one is refused', () => {
    const ofSize = (bytes: number) => readHcl(`${'pid_file = "'.padEnd(bytes - 1, 'a')}"`).problems;
    expect(ofSize(4 * 2 ** 20)).toEqual([]);
    for (const problems of [ofSize(4 * 2 ** 20 + 1), read({ files: ['/dev/zero'] }).problems])
      expect(problems).toEqual([expect.stringContaining('is larger than 4 MiB')]);
  });
});

test('seeds with a semicolon between them are no host name', () => {
  expect(read({ env: { HEARSAY_JOIN: '10.0.0.5;10.0.0.6' } }).problems.join()).toContain('expected an address');
});

test('the default profile is shown, also when the tuning selects it', () => {
  const tuned = file('tuned.json', '{ "tuning": { "probeIntervalMs": 2000 } }');
  expect([[], [tuned]].map((files) => shownSettings(read({ files }))['profile']?.value)).toEqual(['fast', 'lan']);
});

test.each([
  [{ meta: { zone: 'a', rack: null } }, 'meta: expected an object of strings, got null at meta.rack'],
  [{ tags: ['a', null] }, 'got null at tags[1]'],
  [{ meta: 7 }, /meta: expected an object of strings, got 7$/],
])('a service with %j is refused with the place and the value that are wrong', (fields, message) => {
  const path = file('entry.json', JSON.stringify({ service: { name: 'web', ...fields } }));
  expect(read({ files: [path] }).problems.join()).toMatch(message);
});
