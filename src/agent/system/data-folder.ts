import { accessSync, constants, mkdirSync } from 'node:fs';
import { readFile, writeFile } from 'node:fs/promises';
import { homedir } from 'node:os';
import { isAbsolute, join } from 'node:path';
import { invalidConfig } from '../../core/util/error-helpers.ts';
import type { Settings } from '../settings/table.ts';
import { answers, fileName, socketPath } from './places.ts';

/** The file in the folder that names the socket of the agent that used it last. */
const OWNER = 'owner';

type FolderSettings = Pick<Settings, 'dataDir' | 'name' | 'bind' | 'label'>;

/**
 * Makes the folder for the state of the agent `name`, and returns it. An agent that is named after a random port has
 * none by default, because no later start could find it. Throws when the folder cannot be made or is another agent's.
 */
export async function claimDataFolder(settings: FolderSettings, name: string): Promise<string | undefined> {
  // For a service, systemd provides the folder (StateDirectory=hearsay).
  const given = settings.dataDir ?? (process.env['STATE_DIRECTORY']?.split(':')[0] || undefined);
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
