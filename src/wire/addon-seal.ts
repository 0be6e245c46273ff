import { cipherOf, encryptionVersion, nonceStateOf } from './crypto.ts';
import { labelHeader } from './label.ts';
import type { SealOptions } from './packet.ts';

type UseSeal = (cipher: object | null, header: Uint8Array, label: Uint8Array, nonces: Uint8Array) => void;

/**
 * Returns a function that tells the addon's socket how datagrams are sealed. That function calls `use` at once, and
 * again whenever the keyring changes. The addon knows only one way of sealing, so it may answer pings only if outgoing
 * datagrams are sealed like incoming ones. Otherwise it gets no nonce state, and leaves pings to the engine.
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
