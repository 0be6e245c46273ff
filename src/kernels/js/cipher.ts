// The twin of the addon's AES-GCM. The wire formats use it for a key that has no other cipher.
export { nodeCipher } from '../../wire/crypto.ts';
