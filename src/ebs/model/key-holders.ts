/**
 * Tracks and derives the pre-shared keys with which clients connect to an attached volume. Each user or role
 * gets its own key, so that one key can be revoked while the others stay connected. A key's number is its
 * position in `keyHolders`, and is never reused.
 */

import { deriveBlocks } from '@lockholm/base/crypto/kdf';
import type { Attachment } from './rows.ts';

/** The placeholder in `keyHolders` for a key that was revoked before any principal received it. */
const NO_HOLDER = '';

/** Returns the numbers of the keys that are not revoked. */
export const validKeys = ({ keyHolders, revoked = [] }: Attachment): readonly number[] =>
  [...keyHolders.keys()].filter((number) => !revoked.includes(number));

/** Returns the number of a principal's valid key. */
export const keyNumberOf = (attachment: Attachment, arn: string): number | undefined =>
  validKeys(attachment).find((number) => attachment.keyHolders[number] === arn);

/**
 * Returns the ARNs of all principals whose key may work, including those whose revocation the volume host has
 * not confirmed.
 */
export const holdersOf = (attachment: Attachment | undefined): readonly string[] => {
  if (attachment === undefined) return [];
  const numbers = [...validKeys(attachment), ...(attachment.revoking ?? [])];
  const holders = attachment.keyHolders.filter(
    (arn, number) => arn !== NO_HOLDER && numbers.includes(number),
  );
  return [...new Set(holders)];
};

/**
 * Revokes all keys, including the next unissued key, which the volume host may have received from a call that
 * failed to commit.
 */
export function withAllKeysRevoked(attachment: Attachment): Attachment {
  const { revoked = [], revoking = [] } = attachment;
  const keyHolders = [...attachment.keyHolders, NO_HOLDER];
  const numbers = validKeys({ ...attachment, keyHolders });
  return {
    ...attachment,
    keyHolders,
    revoked: [...revoked, ...numbers],
    revoking: [...revoking, ...numbers],
  };
}

/** Returns the name under which the holder of a key connects in TLS. */
export const identityOf = ({ id }: Attachment, number: number): string => `${id}-${number}`;

/**
 * Derives a pre-shared key from the volume's data key, or from the secret that an unencrypted volume has
 * instead. The caller must erase the result.
 */
export function presharedKeyOf(secret: Uint8Array, attachment: Attachment, number: number): Buffer {
  const salt = Buffer.from(attachment.salt, 'base64');
  const context = Buffer.concat([salt, Buffer.from(identityOf(attachment, number))]);
  return deriveBlocks(secret, 'lockholm/volume-attachment/1', context, 1);
}
