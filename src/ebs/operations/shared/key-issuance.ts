/** Chooses the connection key that GetVolumeConnection returns, and keeps an attachment within its limit. */

import { accessDenied, ServiceError } from '@lockholm/base/errors';
import { accountInArn, parseAccountId, rootArn } from '@lockholm/base/ids';
import { Directory } from '@lockholm/platform/auth/directory/directory';
import { principalArn } from '@lockholm/platform/auth/directory/principal-ids';
import {
  authenticateAgain,
  type StoredRequest,
  toStoredRequest,
} from '@lockholm/platform/auth/lasting-access';
import { principalArnOf } from '@lockholm/platform/auth/principal-of';
import { assumersOf, sourceIdOf } from '@lockholm/platform/auth/session-origin';
import type { ServiceCall } from '@lockholm/platform/service/operation';
import type { Ec2 } from '../../dependencies.ts';
import { incorrectState } from '../../errors.ts';
import {
  identityOf,
  isSuspended,
  nextKeyNumber,
  validKeys,
  withKey,
  withKeysRevoked,
  withSuspension,
} from '../../model/key-holders.ts';
import type { Attachment, ConnectionKey } from '../../model/rows.ts';

/** The most keys that an attachment can have at one time. */
const MAX_KEYS = 100;
/** The limit on their records, because a row must fit into one message to the engine. */
const MAX_BYTES = 512 * 1024;

type KeyFacts = Omit<ConnectionKey, 'number'> & { readonly request: StoredRequest };

/**
 * Returns the number of the caller's key, and the attachment to commit. The call MUST be authorized.
 *
 * `replaces` is the identity of the key that the client has used so far. The call is refused unless that key
 * is valid in this attachment. A mounted file system therefore never continues after a detachment, a restore
 * or a revocation, when the content may no longer be what it has cached.
 */
export async function issueKey(
  ec2: Ec2,
  call: ServiceCall,
  before: Attachment,
  replaces: string | undefined,
): Promise<{ readonly attachment: Attachment; readonly number: number }> {
  const keys = validKeys(before);
  const replaced = keys.find(({ number }) => identityOf(before, number) === replaces);
  if (replaces !== undefined && replaced === undefined)
    throw incorrectState('The connection key to replace was revoked, or belongs to an earlier attachment.');
  const facts = await describeCaller(ec2, call);
  const own = findOwnKey(keys, facts);
  const isRenewal = replaced !== undefined && replaced !== own && replaced.holder.id === facts.holder.id;
  const marked = isRenewal ? withKey(before, { ...replaced, isReplaced: true }) : before;
  if (own !== undefined) {
    const { number } = own;
    // Keep the original request, unless it has been refused. This request has just been allowed.
    const isKept = own.request !== undefined && !isSuspended(before, number);
    const attachment = isKept ? marked : withKey(marked, { ...facts, number });
    return { number, attachment: withSuspension(attachment, number, false, call.time) };
  }
  const number = nextKeyNumber(before);
  const attachment = withKey(marked, { ...facts, number });
  return { number, attachment: await withinLimit(ec2, attachment, replaced, call.time) };
}

/** Returns the record for the caller's key. Rejects if the next check of the holders would end that key. */
async function describeCaller(ec2: Ec2, call: ServiceCall): Promise<KeyFacts> {
  const { rows } = ec2;
  const { caller } = call;
  const request = await toStoredRequest(rows, call);
  const standing = await authenticateAgain(ec2, request, call.time);
  if ('outcome' in standing)
    throw accessDenied(`These credentials cannot hold the key of a volume, because ${standing.reason}.`);
  const directory = new Directory(rows);
  const via = await Array.fromAsync(assumersOf(caller), async (id) => {
    const arn = await principalArn(directory, id);
    const account = parseAccountId(accountInArn(arn));
    // The volume's owner must not learn the names of another account's users and roles.
    return { id, arn: account === undefined || account === call.account ? arn : rootArn(account) };
  });
  const holder = { id: sourceIdOf(caller), arn: principalArnOf(caller) };
  return { holder, request, ...(via.length > 0 && { via }) };
}

/**
 * Returns the key of the caller's access key or session. Otherwise the caller takes over its principal's key
 * from 0.9.0, if there is one: a client that was connected before the upgrade accepts no other.
 */
const findOwnKey = (
  keys: readonly ConnectionKey[],
  { holder, request }: KeyFacts,
): ConnectionKey | undefined =>
  keys.find(
    (key) =>
      key.request !== undefined &&
      !key.cannotResume &&
      key.holder.id === holder.id &&
      key.request.caller.accessKeyId === request.caller.accessKeyId,
  ) ??
  keys.find(
    (key) =>
      key.request === undefined &&
      (key.holder.id === undefined ? key.holder.arn === holder.arn : key.holder.id === holder.id),
  );

const isOverLimit = (keys: readonly ConnectionKey[]): boolean =>
  keys.length > MAX_KEYS || Buffer.byteLength(JSON.stringify(keys)) > MAX_BYTES;

/**
 * At the limit, revokes the oldest keys that cannot resume. Rejects if that is not enough.
 *
 * A revocation ends the disk of a client that is waiting with that key, so keys that were replaced go first.
 * `inUse` goes last, because its client names it again if the response to this call is lost.
 */
async function withinLimit(
  ec2: Ec2,
  attachment: Attachment,
  inUse: ConnectionKey | undefined,
  now: number,
): Promise<Attachment> {
  const rankOf = ({ number, isReplaced }: ConnectionKey): number =>
    number === inUse?.number ? 2 : Number(!isReplaced);
  let result = attachment;
  for (const key of validKeys(attachment).toSorted((a, b) => rankOf(a) - rankOf(b))) {
    if (!isOverLimit(validKeys(result))) return result;
    if (await hasEndedCredential(ec2, key, now)) result = withKeysRevoked(result, [key.number]);
  }
  if (!isOverLimit(validKeys(result))) return result;
  throw new ServiceError(
    'LimitExceededException',
    `This attachment has no room for another connection key: the limit is ${MAX_KEYS}. Revoke some with lockholm volume revoke.`,
  );
}

/** Checks the credential too, because the key's record changes only with the next checks of the holders. */
async function hasEndedCredential(ec2: Ec2, key: ConnectionKey, now: number): Promise<boolean> {
  if (key.cannotResume) return true;
  const standing = key.request && (await authenticateAgain(ec2, key.request, now));
  return standing !== undefined && 'outcome' in standing && standing.cannotResume === true;
}
