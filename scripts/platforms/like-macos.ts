// Runs a command on Linux under the limits of macOS: 127.0.0.1 is the only loopback address, the temporary
// folder takes half of a unix socket's path, and the addon has no batched UDP. It needs iproute2.
//
//   scripts/run scripts/platforms/like-macos.ts make test
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { loadNative } from '../../src/core/kernels/native.ts';

/** macOS's TMPDIR has 48 bytes, and Linux allows 4 bytes more in the path of a socket. */
const TMPDIR_BYTES = 48 + 4;
/** Of the names that mkdtemp() makes. */
const RANDOM_BYTES = 6;
const SET_UP = `
  ip link set lo up
  ip address del 127.0.0.1/8 dev lo
  ip address add 127.0.0.1/32 dev lo
  ip link add en0 type veth peer name en1
  ip address add 192.168.1.2/24 dev en0
  ip link set en0 up
  ip link set en1 up
  [ -z "$1" ] || mount --bind "$TMPDIR/addon" "$1"
  shift
  exec "$@"`;

const command = process.argv.slice(2);
if (command.length === 0) {
  console.error('like-macos: expected a command, such as: make test');
  process.exit(2);
}
const folder = mkdtempSync('/tmp/hearsay-'.padEnd(TMPDIR_BYTES - RANDOM_BYTES, 'x'));
const addon = loadNative().path ?? '';
// The copy exports its socket under a name that nobody asks for.
if (addon)
  writeFileSync(
    join(folder, 'addon'),
    readFileSync(addon, 'latin1').replaceAll('UdpSocket\0', 'Unusable_\0'),
    'latin1',
  );
const namespaces = ['--net', '--mount', ...(process.getuid?.() === 0 ? [] : ['--map-root-user'])];
const { status, error } = spawnSync('unshare', [...namespaces, 'sh', '-ec', SET_UP, 'sh', addon, ...command], {
  stdio: 'inherit',
  env: { ...process.env, TMPDIR: folder, XDG_RUNTIME_DIR: undefined },
});
rmSync(folder, { recursive: true, force: true });
if (error) console.error(`like-macos: ${error.message}`);
process.exitCode = status ?? 1;
