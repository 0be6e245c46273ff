/** One argument, as Node splits NODE_OPTIONS: at spaces outside of double quotes. */
const ARGUMENT = /(?:"(?:\\.|[^"\\])*"|[^ "])+/g;
const PRELOAD = /^(-r|--require|--import|--(experimental[-_])?loader)(=|$)/;
/** It is for code from --eval or stdin, and a thread that starts from a file refuses it. */
const INPUT_TYPE = /^--input[-_]type(=|$)/;
/** With Yarn Plug'n'Play, packages cannot be read without these. */
const YARN_HOOK = /\.pnp\.(c?js|loader\.mjs)"?$/;

type Environment = Record<string, string | undefined>;

/**
 * The options for one of our worker threads. The application's preloads would run again there, and fail when
 * they open a port or call chdir().
 */
export function workerOptions(env: Environment, keepsPreloads = false): { execArgv: string[]; env: Environment } {
  const args = [...(env['NODE_OPTIONS']?.match(ARGUMENT) ?? [])];
  const kept: string[] = [];
  for (let arg = args.shift(); arg !== undefined; arg = args.shift()) {
    const name = arg.replaceAll('"', '');
    const isUnwanted = INPUT_TYPE.test(name) || (PRELOAD.test(name) && !keepsPreloads);
    const option = isUnwanted && !name.includes('=') ? `${arg} ${args.shift()}` : arg;
    if (!isUnwanted || YARN_HOOK.test(option)) kept.push(option);
  }
  return { execArgv: [], env: { ...env, NODE_OPTIONS: kept.join(' ') } };
}
