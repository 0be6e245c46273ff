import { type ChildProcessWithoutNullStreams, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { text } from 'node:stream/consumers';

/** ip and nft are not in the PATH of an ordinary user. */
/** A namespace reaches no public host, and loading their certificates triples the start of Node. */
const ENV = { ...process.env, PATH: `${process.env['PATH']}:/usr/sbin:/sbin`, NODE_EXTRA_CA_CERTS: '' };
const AS_USER = process.getuid?.() !== 0;
const UNSHARE = ['unshare', ...(AS_USER ? ['--user', '--map-root-user'] : []), '--net', '--mount'];
/** Keeps a namespace alive until its standard input closes, so none outlives this process. */
const HOLD = ['sh', '-c', 'ip link set lo up && echo && exec cat'];

/** Says in one sentence why this machine cannot run members in network namespaces; undefined when it can. */
export function whyNoNamespaces(): string | undefined {
  const works = (...[program, ...args]: [string, ...string[]]): boolean =>
    spawnSync(program, args, { env: ENV, stdio: 'ignore' }).status === 0;
  if (process.platform !== 'linux') return 'network namespaces exist only on Linux';
  if (!works('ip', '-V') || !works('nft', '-v') || !works('nsenter', '-V'))
    return 'it needs ip, nft and nsenter (on Debian: apt-get install iproute2 nftables util-linux)';
  if (!works(...(UNSHARE as [string]), 'sh', '-c', 'ip link add br0 type bridge && nft add table inet t'))
    return 'it needs root, or unprivileged user namespaces, to make a network namespace with a bridge and a firewall';
  return undefined;
}

/** A network namespace, which has no route to the machine's own network, with mounts of its own. */
export class Namespace {
  readonly #holder: ChildProcessWithoutNullStreams;

  private constructor(holder: ChildProcessWithoutNullStreams) {
    this.#holder = holder;
  }

  /** Namespaces that are to be linked need a common `parent`, whose user namespace they share. */
  static async create(parent?: Namespace): Promise<Namespace> {
    const [program, ...args] = UNSHARE as [string, ...string[]];
    const holder = parent
      ? parent.spawn(['unshare', '--net', '--mount', ...HOLD])
      : spawn(program, [...args, ...HOLD], { env: ENV });
    await new Promise((resolve, reject) => {
      holder.stdout.once('data', resolve);
      holder.once('error', reject).once('exit', () => reject(new Error('could not make a network namespace')));
    });
    return new Namespace(holder);
  }

  /** Names the namespace in `ip link ... netns PID`. */
  get pid(): number {
    return this.#holder.pid as number;
  }

  spawn(command: readonly string[], cwd = '/'): ChildProcessWithoutNullStreams {
    const enter = [`--target=${this.pid}`, ...(AS_USER ? ['--user', '--preserve-credentials'] : []), '--net'];
    return spawn('nsenter', [...enter, '--mount', 'env', `--chdir=${cwd}`, ...command], { env: ENV });
  }

  /** Runs shell commands. Rejects at the first that fails. */
  async run(script: string, input = ''): Promise<void> {
    const child = this.spawn(['sh', '-ec', script]);
    // A script that does not read its input may end before it is written.
    child.stdin.on('error', () => {}).end(input);
    const [errors, [code]] = await Promise.all([text(child.stderr), once(child, 'exit')]);
    if (code !== 0) throw new Error(`${script}: ${errors.trim()}`);
  }

  /** Replaces the table `inet NAME` of its firewall in one step. */
  setTable(name: string, chains: string): Promise<void> {
    return this.run('nft -f -', `table inet ${name}\ndelete table inet ${name}\ntable inet ${name} {\n${chains}\n}\n`);
  }

  close(): void {
    this.#holder.stdin.end();
  }
}
