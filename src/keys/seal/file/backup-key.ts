/**
 * Derives, from the root key, the key that encrypts backups (docs/internals/formats/backups.md#encryption).
 * The backup key cannot decrypt stored key material.
 */
import { derive, kdfLabel } from '@lockholm/base/crypto/kdf';
import type { SealKeys } from './document.ts';

const label = kdfLabel('lockholm/backup-key/1', 0);

/** Returns the 32-byte backup key in base64. */
export const backupKeyOf = ({ root }: SealKeys): string =>
  derive(root, label, Buffer.alloc(0)).toString('base64');
