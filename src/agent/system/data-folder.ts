import { accessSync, constants, existsSync, mkdirSync, statSync } from 'node:fs';
import { readFile, rm, writeFile } from 'node:fs/promises';
import { homedir, hostname } from 'node:os';
import { dirname, isAbsolute, join, resolve } from 'node:path';
import { portSuffix } from '../../cluster/input/advertise.ts';
import { DEFAULT_PORT, LOCAL_PORTS } from '../../cluster/input/resolve.ts';
import { parseAddressParts } from '../../core/util/address.ts';
import { invalidConfig } from '../../core/util/error-helpers.ts';
import type { AgentLog } from '../log.ts';
import type { Settings } from '../settings/table.ts';
import { lockFolder, type Unlock } from './folder-lock.ts';
import { answers, fileName } from './places.ts';

/** This file marks the folder of an agent whose name follows the free port. */
const UNNAMED = 'unnamed';
/** In a folder that release 0.9.0 has used last, this file names the socket of that agent, which takes no lock. */
const OWNER = 'owner';

type FolderSettings = Pick<Settings, 'dataDir' | 'name' | 'bind' | 'label'>;

export interface DataFolder {
  readonly path: string;
  readonly isDefault: boolean;
  readonly unlock: Unlock;
}

/** Resolves with the reason why a default folder's data must not enter the agent's cluster, if there is one. */
export type Objection = (folder: string) => Promise<string | undefined>;

/**
 * Makes and locks the folder for the state of the agent `name`, if it has one. Throws when the folder cannot be made,
 * is another agent's, or has the data of another cluster.
 */
export async function claimDataFolder(
  settings: FolderSettings,
  name: string,
  objection: Objection,
  log: AgentLog,
): Promise<DataFolder | undefined> {
  if (!hasFolder(settings)) return undefined;
  const given = givenFolder(settings);
  const isDefault = given === undefined;
  const isUnnamed = isDefault && settings.name === undefined && settings.bind === undefined;
  const paths = isUnnamed ? foldersOfUnnamed(name, settings.label) : [given ?? defaultFolder(name, settings.label)];
  let refusal: string | undefined;
  for (const path of paths) {
    // Do not start empty beside data that the operator may expect.
    if (refusal !== undefined && !existsSync(path)) break;
    const unlock = await take(path, log);
    if (!unlock) continue;
    const reason = isDefault ? await objection(path) : undefined;
    if (reason === undefined) {
      // A full disk must not stop the start. The saved files report it.
      if (isUnnamed) await writeFile(join(path, UNNAMED), '').catch(() => undefined);
      await rm(join(path, OWNER)).catch(() => undefined);
      return { path, isDefault, unlock };
    }
    refusal ??= reason;
    await unlock();
  }
  throw refusal === undefined ? unusable(`another agent uses ${paths[0]}`) : invalidConfig(`dataDir: ${refusal}`);
}

/** Throws when the agent could not make its folder, or could not write to a default one. */
export function verifyDataFolder(settings: FolderSettings): void {
  if (!hasFolder(settings)) return;
  const given = givenFolder(settings);
  try {
    const { port = DEFAULT_PORT } = parseAddressParts(settings.bind ?? '') ?? {};
    const folder = resolve(given ?? defaultFolder(settings.name ?? hostname() + portSuffix(port), settings.label));
    let path = folder;
    while (!existsSync(path) && dirname(path) !== path) path = dirname(path);
    if (!statSync(path).isDirectory()) throw new Error(`${path} is no folder`);
    if (path !== folder || given === undefined) accessSync(path, constants.W_OK);
  } catch (error) {
    const { message } = error as Error;
    throw unusable(given === undefined ? `the default folder needs a writable home (${message})` : message);
  }
}

function unusable(problem: string): Error {
  return invalidConfig(`dataDir: ${problem}. Give this agent a folder of its own: --data-dir FOLDER`);
}

/** An agent that is named after a random port has none by default, because no later start could find it. */
function hasFolder(settings: FolderSettings): boolean {
  return givenFolder(settings) !== undefined || settings.name !== undefined || !settings.bind?.endsWith(':0');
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

/**
 * The folders that an agent tries if its name follows the free port: those of such agents, in an order that does not
 * depend on its port. Then comes the one of its present name, those of release 0.9.0 (the latest first), and new ones.
 */
function foldersOfUnnamed(name: string, label: string | undefined): string[] {
  const own = defaultFolder(name, label);
  const all = [...LOCAL_PORTS.map((port) => defaultFolder(hostname() + portSuffix(port), label)), own];
  const having = (file: string): string[] => all.filter((path) => existsSync(join(path, file)));
  const released = having(OWNER).sort((a, b) => statSync(b).mtimeMs - statSync(a).mtimeMs);
  const fresh = [own, ...all].filter((path) => !existsSync(path));
  return [...new Set([...having(UNNAMED), ...[own].filter(existsSync), ...released, ...fresh])];
}

/** Resolves with undefined when another agent uses the folder. */
async function take(path: string, log: AgentLog): Promise<Unlock | undefined> {
  try {
    mkdirSync(path, { recursive: true, mode: 0o700 });
  } catch (error) {
    throw unusable((error as Error).message);
  }
  const owner = await readFile(join(path, OWNER), 'utf8').catch(() => '');
  // Only a path is tried, because connect() would take a number for a port.
  if (isAbsolute(owner) && (await answers(owner))) return undefined;
  return lockFolder(path).catch((err: unknown) => {
    log.warn({ err, folder: path }, 'the data folder cannot be locked, so nothing keeps a second agent out of it');
    return async () => undefined;
  });
}
