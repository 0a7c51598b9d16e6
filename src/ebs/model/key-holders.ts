/**
 * Tracks and derives the connection keys: the pre-shared keys with which clients connect to an attached
 * volume. Each access key or session gets its own, so that one can stop while the others stay connected.
 *
 * A key has a number, which is never reused. It is first marked as revoked, and is removed from the
 * attachment once the volume host has confirmed that. Keys from 0.9.0 are only an ARN in `keyHolders`, and
 * their number is their position there.
 */

import { deriveBlocks } from '@lockholm/base/crypto/kdf';
import type { Attachment, ConnectionKey, KeyHolder } from './rows.ts';

/** Numbers start beyond the positions in `keyHolders`. */
export const FIRST_KEY_NUMBER = 1000;

export const nextKeyNumber = ({ nextKey = FIRST_KEY_NUMBER }: Attachment): number => nextKey;

/** Returns all keys that the attachment lists, including revoked ones. */
function listedKeys({ keyHolders, keys = [] }: Attachment): readonly ConnectionKey[] {
  const old = keyHolders.map((arn, number) => ({ number, holder: { arn } }));
  return [...old.filter(({ number }) => !keys.some((key) => key.number === number)), ...keys];
}

/** Returns the keys that are not revoked, oldest first. They include the suspended keys. */
export const validKeys = (attachment: Attachment): readonly ConnectionKey[] =>
  listedKeys(attachment).filter(({ number }) => !attachment.revoked?.includes(number));

/** Whether the key with this number was issued, and then revoked. */
export const isRevoked = (attachment: Attachment, number: number): boolean =>
  number < nextKeyNumber(attachment) && !validKeys(attachment).some((key) => key.number === number);

export const isSuspended = ({ suspension }: Attachment, number: number): boolean =>
  suspension?.numbers.includes(number) === true;

/** Whether the volume host has yet to confirm a revocation, a suspension or the end of one. */
export const hasPendingKeys = ({ revoking = [], suspension }: Attachment): boolean =>
  revoking.length > 0 || suspension?.isPending === true;

/** Returns the key's holder, and the principals that obtained the holder's session. */
export const principalsOf = ({ holder, via = [] }: ConnectionKey): readonly KeyHolder[] => [holder, ...via];

const distinctPrincipals = (keys: readonly ConnectionKey[]): readonly KeyHolder[] =>
  [...new Map(keys.flatMap(principalsOf).map((each) => [`${each.id} ${each.arn}`, each])).values()].filter(
    ({ arn }) => arn !== '',
  );

const isStopped = (attachment: Attachment, { number }: ConnectionKey): boolean =>
  isSuspended(attachment, number) && !attachment.suspension?.isPending;

/**
 * Returns all principals whose key may work, including those whose revocation or suspension the volume host
 * has not confirmed.
 */
export function holdersOf(attachment: Attachment | undefined): readonly KeyHolder[] {
  if (attachment === undefined) return [];
  const revoking = listedKeys(attachment).filter(({ number }) => attachment.revoking?.includes(number));
  return distinctPrincipals(
    [...validKeys(attachment), ...revoking].filter((key) => !isStopped(attachment, key)),
  );
}

/** A principal of a key that the volume host refuses. */
export interface WaitingHolder extends KeyHolder {
  /** Whether the key works again if the holder's access is restored. Otherwise its credential has ended. */
  readonly canResume: boolean;
}

/** Returns the principals of the suspended keys, except for ended keys that were replaced. */
export function waitingHoldersOf(attachment: Attachment | undefined): readonly WaitingHolder[] {
  const stopped = attachment ? validKeys(attachment).filter((key) => isStopped(attachment, key)) : [];
  const holders = (canResume: boolean, keys: readonly ConnectionKey[]) =>
    distinctPrincipals(keys).map((holder) => ({ ...holder, canResume }));
  return [
    ...holders(
      true,
      stopped.filter((key) => !key.cannotResume),
    ),
    ...holders(
      false,
      stopped.filter((key) => key.cannotResume && !key.isReplaced),
    ),
  ];
}

/**
 * Returns the holders of working keys that 0.9.0 issued. The server does not know which credentials are
 * behind them, so the end of one of those does not stop the key.
 */
export const untiedHoldersOf = (attachment: Attachment | undefined): readonly KeyHolder[] =>
  attachment
    ? distinctPrincipals(
        validKeys(attachment).filter((key) => key.number < FIRST_KEY_NUMBER && !isStopped(attachment, key)),
      )
    : [];

/** Adds a key, or replaces the record of the key with the same number. */
export function withKey(attachment: Attachment, key: ConnectionKey): Attachment {
  const others = (attachment.keys ?? []).filter(({ number }) => number !== key.number);
  return {
    ...attachment,
    keys: [...others, key].sort((a, b) => a.number - b.number),
    nextKey: Math.max(nextKeyNumber(attachment), key.number + 1),
  };
}

/** Suspends a key, or ends its suspension. `now` is in milliseconds since the epoch. */
export function withSuspension(
  attachment: Attachment,
  number: number,
  isOn: boolean,
  now: number,
): Attachment {
  if (isSuspended(attachment, number) === isOn) return attachment;
  const { numbers = [], version = 0 } = attachment.suspension ?? {};
  const suspension = {
    numbers: isOn ? [...numbers, number] : numbers.filter((each) => each !== number),
    // Follow the clock, so that the version keeps growing after a rollback of the database.
    version: Math.max(version + 1, Math.floor(now)),
    isPending: true,
  };
  return { ...attachment, suspension };
}

export function withKeysRevoked(attachment: Attachment, numbers: readonly number[]): Attachment {
  const { revoked = [], revoking = [] } = attachment;
  return { ...attachment, revoked: [...revoked, ...numbers], revoking: [...revoking, ...numbers] };
}

/**
 * Revokes all keys, including the next unissued key, which the volume host may have received from a call that
 * failed to commit.
 */
export function withAllKeysRevoked(attachment: Attachment): Attachment {
  const next = nextKeyNumber(attachment);
  const numbers = [...validKeys(attachment).map(({ number }) => number), next];
  return { ...withKeysRevoked(attachment, numbers), nextKey: next + 1 };
}

/** Records that the volume host has confirmed all changes, and removes the revoked keys. */
export function withKeysSettled(attachment: Attachment): Attachment {
  const { keys = [], revoked = [], suspension } = attachment;
  const numbers = suspension?.numbers.filter((number) => !revoked.includes(number)) ?? [];
  return {
    ...attachment,
    keys: keys.filter(({ number }) => !revoked.includes(number)),
    revoked: revoked.filter((number) => number < FIRST_KEY_NUMBER),
    revoking: [],
    ...(suspension && { suspension: { ...suspension, numbers, isPending: false } }),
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
