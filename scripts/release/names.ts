// The public names of a built checkout that its types do not show: one line for each.
import { execFile } from 'node:child_process';
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';

interface Manifest {
  readonly name: string;
  readonly bin: { readonly hearsay: string };
  readonly exports: Readonly<Record<string, { readonly import?: { readonly default: string } }>>;
}

interface OpenApi {
  readonly paths: Record<string, Record<string, { readonly parameters?: readonly { name: string; in: string }[] }>>;
}

export function manifestOf(root: string): Manifest {
  return JSON.parse(readFileSync(join(root, 'package.json'), 'utf8')) as Manifest;
}

/** Returns the help of a command. */
type Help = (words: readonly string[]) => string | Promise<string>;

function helpFromProcess(root: string): Help {
  const main = join(root, manifestOf(root).bin.hearsay);
  const env = { ...process.env, NO_COLOR: '1' };
  return async (words) => (await promisify(execFile)(process.execPath, [main, ...words, '--help'], { env })).stdout;
}

export async function namesOf(root: string, help: Help = helpFromProcess(root)): Promise<string[]> {
  const read = (file: string): string => (existsSync(join(root, file)) ? readFileSync(join(root, file), 'utf8') : '');
  const found = (kind: string, file: string, pattern: RegExp): string[] =>
    [...read(file).matchAll(pattern)].map(([, name]) => `${kind} ${name}`);
  // Other tests compare these documents with what the code does.
  const names = [
    ...(await exportsOf(root)),
    ...(await commandsOf(help, [])),
    ...routesOf(read('docs/openapi.json')),
    // Up to 0.7.0, the table of settings is on the first of these pages.
    ...['docs/agent.md', 'docs/internals/agent.md'].flatMap((page) => [
      ...found('setting', page, /^\| `([a-z]\w*)`[ |]/gm),
      ...found('setting', page, /`(?<=^These settings follow the rule: .*)(\w+)`/gm),
    ]),
    ...found('warning', 'docs/warnings.md', /^## (HEARSAY_\w+)/gm),
    ...found('metric', 'docs/metrics.md', /`(hearsay_\w+)[`{]/g),
    ...found('make', 'Makefile', /^([a-z-]+):.*## /gm),
  ];
  return [...new Set(names)].sort();
}

/** Leaves out the make targets that neither the README nor a user page names. Those are for developers only. */
export function promised(root: string, names: readonly string[]): string[] {
  const pages = readdirSync(join(root, 'docs')).flatMap((file) => (file.endsWith('.md') ? `docs/${file}` : []));
  const text = ['README.md', ...pages].map((page) => readFileSync(join(root, page), 'utf8')).join('\n');
  const named = new Set(text.match(/\bmake [a-z-]+/g));
  return names.filter((name) => !name.startsWith('make ') || named.has(name));
}

/** What each entry point really exports, as ESM and as CommonJS. */
async function exportsOf(root: string): Promise<string[]> {
  const { name, exports } = manifestOf(root);
  const names: string[] = [];
  for (const [path, entry] of Object.entries(exports)) {
    const specifier = name + path.slice(1);
    names.push(`entry ${specifier}`);
    if (entry.import === undefined) continue;
    const imported: object = await import(pathToFileURL(join(root, entry.import.default)).href);
    const required: object = createRequire(join(root, 'package.json'))(specifier);
    names.push(...Object.keys(imported).map((key) => `import ${specifier} ${key}`));
    names.push(...Object.keys(required).map((key) => `require ${specifier} ${key}`));
  }
  return names;
}

/** A command with its flags, and those below it, from its help. */
async function commandsOf(help: Help, words: readonly string[]): Promise<string[]> {
  const text = await help(words);
  const command = ['hearsay', ...words].join(' ');
  const terms = [...text.matchAll(/^ {2}(\S+(?: \S+)*)(?: {2}|$)/gm)].map(([, term]) => term as string);
  const flags = terms.filter((term) => term.startsWith('-')).flatMap((term) => term.match(/(?<!\S)--?[\w-]+/g) ?? []);
  const hasCommands = /^Usage: .*\[command\]/.test(text);
  const below = hasCommands ? terms.flatMap((term) => /^(?!help\b|hearsay\b)[a-z][\w-]*/.exec(term) ?? []) : [];
  const names = [`command ${command}`, ...flags.map((flag) => `flag ${command} ${flag}`)];
  for (const word of below) names.push(...(await commandsOf(help, [...words, word])));
  return names;
}

function routesOf(openApi: string): string[] {
  if (openApi === '') return [];
  return Object.entries((JSON.parse(openApi) as OpenApi).paths).flatMap(([path, methods]) =>
    Object.entries(methods).flatMap(([method, { parameters = [] }]) => {
      const route = `route ${method.toUpperCase()} ${path.replace(/\{\w+\}/g, '{}')}`;
      return [route, ...parameters.filter((one) => one.in === 'query').map(({ name }) => `${route} ?${name}`)];
    }),
  );
}
