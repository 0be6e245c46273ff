import { cipherOf, encryptionVersion, nonceStateOf } from './crypto.ts';
import { labelHeader } from './label.ts';
import type { SealOptions } from './packet.ts';

type UseSeal = (cipher: object | null, header: Uint8Array, label: Uint8Array, nonces: Uint8Array) => void;

/**
 * Returns a function that tells the addon's socket how datagrams are sealed, both immediately and whenever the primary
 * key changes. The addon gets the nonces, and so answers pings, only when datagrams are sealed in the same way in both
 * directions.
 */
export function addonSeal(options: SealOptions): (use: UseSeal) => (() => void) | undefined {
  const { keyring, label, nonces, protocolVersion, skipInboundLabelCheck, verifyOutgoing } = options;
  return (use) => {
    const none = new Uint8Array(0);
    const isSymmetric = verifyOutgoing && !skipInboundLabelCheck && encryptionVersion(protocolVersion) === 1;
    const header = skipInboundLabelCheck ? none : labelHeader(label);
    const announce = (): void =>
      use(
        keyring?.primary ? cipherOf(keyring.primary) : null,
        header,
        label,
        (isSymmetric && nonceStateOf(nonces)) || none,
      );
    announce();
    return keyring?.onChange(announce);
  };
}
