import type { LinkCommand, LinkEvent } from '../../core/calls/link-port.ts';
import { HandedLinks } from '../../core/driver/links/handed-links.ts';
import { loadNative } from '../../core/kernels/native.ts';
import type { Cipher } from '../../core/util/cipher.ts';
import { nodeCipher, systemNonces } from '../../core/wire/crypto.ts';
import { Keyring } from '../../core/wire/keyring.ts';
import type { LinkKeys } from '../../core/wire/link.ts';
import { systemClock, wallUs } from '../bridge/system-clock.ts';

/** The links that an engine's worker thread hands to the program's thread. */
export function programLinks(
  isStalled: (member: string) => boolean,
  toEngine: (commands: readonly LinkCommand[]) => void,
  toCalls: (events: readonly LinkEvent[]) => void,
): HandedLinks {
  return new HandedLinks({ clock: systemClock(true), keys: threadKeys, isStalled, toEngine, toCalls });
}

function threadKeys(): LinkKeys {
  // Without the addon, fall back to Node's cipher. In a bundled application, this thread may not find the addon even
  // though the worker thread does.
  const AesGcm = loadNative().addon?.['AesGcm'] as (new (key: Uint8Array) => Cipher) | undefined;
  return {
    keyring: new Keyring().useCiphers(AesGcm ? (key) => new AesGcm(key) : nodeCipher),
    verifyIncoming: true,
    verifyOutgoing: true,
    nonces: systemNonces(wallUs),
  };
}
