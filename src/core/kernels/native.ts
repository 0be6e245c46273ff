import { existsSync, readFileSync } from 'node:fs';
import nodeModule from 'node:module';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { markAsUntransferable } from 'node:worker_threads';
import { errorMessage } from '../util/error-message.ts';
import { HearsayError } from '../util/errors.ts';
import { type Abi, abiDifferences } from './abi.ts';
import type { Arena } from './contract.ts';

/**
 * The exports of the addon: its classes by name, and `abi()`. The types of its objects are in
 * `native/<kernel>.ts`.
 */
export interface NativeAddon {
  abi(): Abi;
  readonly [className: string]: unknown;
}

/** The result of looking for the addon. Either `addon` or `problem` is set. */
export interface NativeLoad {
  readonly addon?: NativeAddon;
  /** The file that was loaded. */
  readonly path?: string;
  /** Why there is no addon, as human-readable text. */
  readonly problem?: string;
}

/** The path of this file. `import.meta` is empty when a bundler has turned the application into CommonJS. */
const ownFile = import.meta.url === undefined ? '' : fileURLToPath(import.meta.url);
/**
 * The folder of the package, with a separator at its end. undefined when a bundler or a copy has moved this
 * code out of the package.
 */
const packageRoot = /^(.*[\\/])(src[\\/]core[\\/]kernels|dist[\\/](cjs|esm|cli))[\\/][^\\/]+$/.exec(ownFile)?.[1];

/**
 * Detects the C library. Linux has two (glibc and musl), and a binary for one does not run with the other. musl is
 * recognized by its loader in the list of files that this process has loaded. (`process.report` also names the C
 * library, but takes a hundred times as long.)
 */
function libc(): string {
  try {
    return readFileSync('/proc/self/maps', 'latin1').includes('/ld-musl-') ? 'musl' : 'glibc';
  } catch {
    return 'glibc';
  }
}

/** The name of this platform in the package: linux-x64-glibc, darwin-arm64. */
function platform(): string {
  return `${process.platform}-${process.arch}${process.platform === 'linux' ? `-${libc()}` : ''}`;
}

/**
 * Where the addon may be: built here by cmake-js or node-gyp, shipped in the package, or copied next to a
 * bundle.
 */
function candidates(): string[] {
  if (packageRoot === undefined) return ownFile === '' ? [] : [join(dirname(ownFile), `${platform()}.node`)];
  return ['out/cmake/Release/hearsay', 'build/Release/hearsay', `prebuilds/${platform()}`].map(
    (path) => `${packageRoot}${path}.node`,
  );
}

/**
 * Chooses the advice for an error message: `inCheckout` in a source checkout, or `installed` in a package from npm,
 * which has no sources to build from.
 */
function advice(inCheckout: string, installed: string): string {
  return existsSync(`${packageRoot}binding.gyp`) ? inCheckout : installed;
}

/**
 * Loads the first file of `paths` that exists. When a file exists but does not load, or was built from other sources,
 * calls `warn` and tries the next one.
 */
export function loadNativeFrom(paths: readonly string[], warn: (message: string) => void): NativeLoad {
  const problems: string[] = [];
  for (const path of paths) {
    if (!existsSync(path)) continue;
    const problem = tryLoad(path);
    if (typeof problem !== 'string') return { addon: problem, path };
    warn(problem);
    problems.push(problem);
  }
  return { problem: problems.join('; ') || absence() };
}

/** Says that there is no addon, and what to do about it. warnOfMissingAddon() knows it by "no native code". */
function absence(): string {
  if (packageRoot === undefined)
    return `no native code lies beside this bundle (prebuilds/${platform()}.node of hearsay would be found there)`;
  return advice(
    'no native code is built here; `make native` builds it',
    `hearsay has no native code for ${platform()} in ${packageRoot}prebuilds`,
  );
}

function tryLoad(path: string): NativeAddon | string {
  let addon: NativeAddon;
  try {
    addon = nodeModule.createRequire(path)(path) as NativeAddon;
  } catch (error) {
    // Keep only the first line, because Node appends the list of requiring modules.
    const [reason] = errorMessage(error).split('\n', 1);
    return `${path} is there but does not load: ${reason}`;
  }
  const differences = typeof addon.abi === 'function' ? abiDifferences(addon.abi()) : ['it has no abi()'];
  if (differences.length === 0) return addon;
  return `${path} was built from other sources (${differences.slice(0, 3).join('; ')}); ${advice('run `make native`', 'install hearsay again')}`;
}

let loaded: NativeLoad | undefined;

/**
 * The addon for this thread. Looks for it only once. Warns through process.emitWarning when a file exists but
 * is unusable.
 */
export function loadNative(): NativeLoad {
  loaded ??= loadNativeFrom(candidates(), (message) => {
    process.emitWarning(message, { type: 'HearsayWarning', code: 'HEARSAY_NATIVE_UNUSABLE' });
  });
  return loaded;
}

/**
 * Returns a class of the addon. Throws ERR_BACKEND_UNAVAILABLE when there is no addon, or when the addon of
 * this platform does not have the class (UdpSocket exists only on Linux; check with `hasNativeClass`).
 */
export function nativeClass<Handle, Args extends readonly unknown[]>(name: string): new (...args: Args) => Handle {
  const { addon, problem } = loadNative();
  const found = addon?.[name];
  if (typeof found !== 'function') {
    throw new HearsayError(
      'ERR_BACKEND_UNAVAILABLE',
      `native ${name}: ${problem ?? 'not part of the addon on this platform'}`,
    );
  }
  return found as new (
    ...args: Args
  ) => Handle;
}

/** True when the addon is loaded and has this class. */
export function hasNativeClass(name: string): boolean {
  return typeof loadNative().addon?.[name] === 'function';
}

/**
 * Returns the view through which C++ uses an arena. While C++ has its address, the memory must not move. So an
 * ArrayBuffer is marked as untransferable to other threads. (Shared memory can never be transferred.)
 */
export function lend(arena: Arena): Uint8Array {
  if (arena instanceof ArrayBuffer) markAsUntransferable(arena);
  return new Uint8Array(arena);
}
