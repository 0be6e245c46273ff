import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeEach, describe, expect, it } from 'vitest';
import { readSettings } from '../../src/agent/settings/read.ts';
import { shownSettings } from '../../src/agent/settings/show.ts';
import { allSettings, flagOf, variableOf } from '../../src/agent/settings/table.ts';
import { testFolder } from '../helpers/folders.ts';

let folder: string;
beforeEach(() => {
  folder = testFolder();
});

const KEY = Buffer.alloc(32, 7).toString('base64');

function file(name: string, text: string): string {
  const path = join(folder, name);
  writeFileSync(path, text);
  return path;
}

function read({ flags = {}, env = {}, files = [] as readonly string[] }) {
  return readSettings({ flags, env, files });
}

describe('the settings of the agent', () => {
  it('come from flags first, then the environment, then files, and say from where', () => {
    const files = [file('a.json', '{\n  "name": "of-file",\n  "label": "of-file",\n  "profile": "lan"\n}')];
    const env = { HEARSAY_NAME: 'of-env', HEARSAY_LABEL: 'of-env' };
    const { values, origins, problems } = read({ flags: { name: 'of-flag' }, env, files });
    expect(problems).toEqual([]);
    expect([values.name, values.label, values.profile, values.logLevel]).toEqual(['of-flag', 'of-env', 'lan', 'info']);
    expect([origins.name, origins.label, origins.profile, origins.logLevel]).toEqual([
      '--name',
      'HEARSAY_LABEL',
      `${files[0]}:4`,
      'default',
    ]);
  });

  it('are read from all files of a directory: lists and tags are put together, of the rest the last counts', () => {
    mkdirSync(join(folder, 'conf'));
    file('conf/1.json', '{ "join": ["a"], "tags": { "zone": "x", "role": "web" }, "name": "first" }');
    file('conf/2.json', '{ "join": ["b"], "tags": { "role": "db" }, "name": "second" }');
    file('conf/notes.txt', 'no settings');
    const { values } = read({ files: [join(folder, 'conf')] });
    expect(values).toMatchObject({ join: ['a', 'b'], tags: { zone: 'x', role: 'db' }, name: 'second' });
  });

  it('name a tag whose value is no text', () => {
    const { problems } = read({ files: [file('null.json', '{ "tags": { "role": "web", "rack": null } }')] });
    expect(problems.join()).toContain('expected a text for "rack", got null');
  });

  it('understand the files of Serf, and name what has no effect here', () => {
    const text = `{
      // comments are allowed, and a comma at the end
      "node_name": "web-1", "start_join": ["10.0.0.1"], "retry_join": ["10.0.0.2"], "encrypt_key": "${KEY}",
      "retry_interval": "45s", "event_handlers": ["member-join=./join.sh"], "snapshot_path": "/var/lib/serf",
    }`;
    const { values, warnings, problems } = read({ files: [file('serf.json', text)] });
    expect(problems).toEqual([]);
    expect(values).toMatchObject({
      name: 'web-1',
      join: ['10.0.0.1', '10.0.0.2'],
      keys: [KEY],
      rejoinInterval: 45_000,
      handlers: ['member-join=./join.sh'],
    });
    expect(warnings).toEqual([expect.stringContaining('serf.json:4: snapshot_path is a setting of Serf')]);
  });

  it('name the line of a mistake, and the key that was probably meant', () => {
    const files = [
      file('a.json', '{\n  "jion": ["a"],\n  "bind": "a:b:c"\n}'),
      file('b.json', '{\n"name": "a"\n"label": "b"}'),
    ];
    const { problems } = read({ files });
    expect(problems).toEqual([
      `${files[0]}:2: jion is not a setting, did you mean "join"?`,
      expect.stringMatching(/a\.json:3: bind: expected .*, got "a:b:c"$/),
      `${files[1]}:3: a comma is missing before this`,
    ]);
  });

  it('never show a key: not in a message about a wrong one, not in the list of settings', () => {
    const files = [file('a.json', `{ "keys": ["${KEY}"] }`), file('b.json', '{ "keys": ["secret"], secret }')];
    const { problems } = read({ env: { HEARSAY_KEYS: 'secret' }, files });
    expect(problems).toHaveLength(2);
    expect(problems.join()).not.toContain('secret');
    const shown = JSON.stringify(shownSettings(read({ files: [files[0] as string] })));
    expect(shown).not.toContain(KEY);
    expect(shown).toContain('removed (1)');
  });

  it('warn of a mistyped variable, and not of those that Kubernetes sets for a service named hearsay', () => {
    const { warnings, problems } = read({
      env: {
        HEARSAY_LOGLEVEL: 'debug',
        HEARSAY_PORT: 'tcp://10.0.0.1:7946',
        HEARSAY_SERVICE_HOST: '10.0.0.1',
        HEARSAY_NAME: '',
      },
    });
    expect(problems).toEqual([]);
    expect(warnings).toEqual(['HEARSAY_LOGLEVEL is not a setting and has no effect, did you mean HEARSAY_LOG_LEVEL?']);
  });

  it('have no flag for a secret, and no two have the same flag or variable', () => {
    for (const [name, { isSecret }] of allSettings()) if (isSecret) expect(flagOf(name)).toBeUndefined();
    for (const nameOf of [flagOf, variableOf]) {
      const names = allSettings().flatMap(([name]) => nameOf(name) ?? []);
      expect(new Set(names).size).toBe(names.length);
    }
  });
});
