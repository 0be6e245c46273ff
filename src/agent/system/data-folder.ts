import { accessSync, constants, existsSync, mkdirSync } from 'node:fs';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { isAbsolute, join } from 'node:path';
import { invalidConfig } from '../../core/util/error-helpers.ts';
import type { AgentContext } from '../context.ts';
import type { KeyListener } from '../settings/key-file.ts';
import { historyPath, recordKeys, unseenKeys } from '../settings/key-history.ts';
import type { Settings } from '../settings/table.ts';
import { answers, fileName, socketPath } from './places.ts';

/** The file in the folder that names the socket of the agent that used it last. */
const OWNER = 'owner';
/** The history of this name has the hashes of all keys that the data in a default folder has been used with. */
const KEYS = 'cluster-keys';
/** The files whose contents the agent passes on to its cluster. */
const DATA = ['kv.snapshot', 'kv.recent', 'services.json'];

type FolderSettings = Pick<Settings, 'dataDir' | 'name' | 'bind' | 'label' | 'verifyIncoming'>;

/**
 * Makes the folder for the state of the agent `name`, and returns it. An agent that is named after a random port has
 * none by default, because no later start could find it. Throws when the folder cannot be made or is another agent's.
 */
export async function claimDataFolder(settings: FolderSettings, name: string): Promise<string | undefined> {
  const given = givenFolder(settings);
  if (given === undefined && settings.name === undefined && settings.bind?.endsWith(':0')) return undefined;
  try {
    const folder = given ?? defaultFolder(name, settings.label);
    mkdirSync(folder, { recursive: true, mode: 0o700 });
    if (given === undefined) accessSync(folder, constants.W_OK);
    await claim(folder, socketPath(name));
    return folder;
  } catch (error) {
    throw invalidConfig(`dataDir: ${(error as Error).message}. Give this agent a folder of its own: --data-dir FOLDER`);
  }
}

/**
 * Ties a default folder to the cluster's keys, and returns the function that must get each change of them. Throws when
 * the folder has data from a cluster that shares no key with this one.
 */
export async function tieToKeys(
  settings: FolderSettings,
  folder: string,
  { cluster, files }: Pick<AgentContext, 'cluster' | 'files'>,
): Promise<KeyListener | undefined> {
  if (givenFolder(settings) !== undefined) return undefined;
  const base = join(folder, KEYS);
  const path = historyPath(base);
  const first = await cluster.keys.list();
  const keys = first.map(base64Of);
  // Record "no key" as the key '', so that a cluster that is getting its first key still shares one with its past.
  if (keys.length === 0 || settings.verifyIncoming === false) keys.push('');
  if (unseenKeys(base, keys).length === keys.length) {
    if (DATA.some((name) => existsSync(join(folder, name))))
      throw invalidConfig(
        `dataDir: the data in ${folder} is from a cluster with other keys. To start without it, give this agent another folder: --data-dir FOLDER. To bring it into this cluster, delete ${path}`,
      );
    await rm(path);
  }
  const file = files.add(path, () => recordKeys(base, keys, []));
  const note: KeyListener = async (next) => {
    keys.push(...next.map(base64Of).filter((key) => !keys.includes(key)));
    file.changed();
    await file.save();
  };
  await cluster.keys.onChange(note);
  await note(await cluster.keys.list());
  return note;
}

function base64Of(key: Uint8Array): string {
  return Buffer.from(key).toString('base64');
}

function givenFolder({ dataDir }: FolderSettings): string | undefined {
  // For a service, systemd provides the folder (StateDirectory=hearsay).
  return dataDir ?? (process.env['STATE_DIRECTORY']?.split(':')[0] || undefined);
}

/** Agents of one name but different labels belong to different clusters, and must not get each other's keys. */
function defaultFolder(name: string, label: string | undefined): string {
  const home = process.env[process.platform === 'win32' ? 'LOCALAPPDATA' : 'XDG_STATE_HOME'] ?? '';
  const state = isAbsolute(home) ? home : join(homedir(), '.local', 'state');
  return join(state, 'hearsay', `agent-${fileName(label ? `${name}@${label}` : name)}`);
}

async function claim(folder: string, socket: string): Promise<void> {
  const file = join(folder, OWNER);
  const last = await readFile(file, 'utf8').catch(() => '');
  // Only a path is tried, because connect() would take a number for a port.
  if (isAbsolute(last) && (await answers(last))) throw new Error(`the agent at ${last} uses ${folder}`);
  // A full disk must not stop the start. The saved files report it.
  if (last !== socket) await writeFile(file, socket, { mode: 0o600 }).catch(() => undefined);
}
