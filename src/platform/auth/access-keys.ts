/**
 * Defines and creates long-term access keys. They are rows of the database table `access-key`, keyed by
 * access key id.
 *
 * The secret is stored as a token: an encrypted blob that only the engine process can decrypt. It appears in
 * plaintext only once, in the response that creates the key.
 */

import type { Caller } from '@lockholm/base/aws/call';
import type { Clock } from '@lockholm/base/clock';
import { randomBelow } from '@lockholm/base/crypto/random';
import { type AccountId, FIRST_ACCOUNT, PARTITION, rootArn } from '@lockholm/base/ids';
import { type Binding, encodeBinding } from '@lockholm/keys/engine/protocol/binding';
import type { Engine } from '@lockholm/keys/engine/protocol/messages';
import { toAccountOfRow } from '../database/charges.ts';
import type { RowsChange } from '../database/rows-contract.ts';
import { defineTable } from '../database/table.ts';
import { entityArn, type User } from './directory/entity.ts';
import { type CredentialOrigin, credentialOriginOf } from './people.ts';

/** A stored access key. */
export interface AccessKey extends CredentialOrigin {
  readonly account: AccountId;
  /** The ARN of the account's root, or the ARN that the user had when the key was created. */
  readonly principal: string;
  readonly type: 'Root' | 'IAMUser';
  /** The unique id of the user; absent for the account's root. */
  readonly user?: string;
  readonly status: 'Active' | 'Inactive';
  /** An optional label for the key. */
  readonly name?: string;
  /** Milliseconds since the epoch. */
  readonly created: number;
  /** The encrypted secret, in base64. */
  readonly token: string;
}

export const accessKeyTable = defineTable<AccessKey>({
  name: 'access-key',
  sinceSchema: 16,
  secret: {
    kind: 'access-key-secret',
    renewal: { byOwner: 'Clients have it. Its account creates a new key, and deletes this one.' },
  },
  backup: 'sync',
  isDeciding: true,
  // A reset of a `--dev` server keeps the first account's root keys, because the local credentials file
  // contains one of them.
  onReset: { keeps: ({ value }) => value.type === 'Root' && value.account === FIRST_ACCOUNT },
  token: { binding: ({ id, value }) => accessKeyBinding(id, value) },
  files: 'none',
  charges: toAccountOfRow,
});

const BASE32 = 'ABCDEFGHIJKLMNOPQRSTUVWXYZ234567';
const ID_LENGTH = 20;

/**
 * The start of a session's id. The letters after AWS's ASIA let a `--dev` server recognize a session that was
 * sent without its token, although sessions are not stored.
 */
export const SESSION_ID_PREFIX = 'ASIALK';

/**
 * Returns an id in AWS's format: 20 characters, of which those after the prefix are random base32. The prefix
 * XKSA is for an XKS proxy, and HSMA for a tenant's HSM machine.
 */
export function newAccessKeyId(prefix: 'AKIA' | 'XKSA' | 'HSMA' | typeof SESSION_ID_PREFIX = 'AKIA'): string {
  let id: string = prefix;
  while (id.length < ID_LENGTH) id += BASE32[randomBelow(BASE32.length)];
  return id;
}

/**
 * Returns the binding of an access key's token: the context without which the token cannot be decrypted. The
 * engine recognises a root key by its empty `usage`.
 */
export const accessKeyBinding = (
  accessKeyId: string,
  { account, user }: Pick<AccessKey, 'account' | 'user'>,
): Binding => ({
  kind: 'access-key-secret',
  partition: PARTITION,
  account,
  region: '*',
  keyId: accessKeyId,
  materialId: '',
  keySpec: '',
  usage: user === undefined ? '' : 'user',
  origin: '',
});

export interface NewAccessKey {
  readonly accessKeyId: string;
  /** The secret access key. It must be shown only once, and never stored or logged. */
  readonly secret: string;
  /** Creates the key when committed. */
  readonly change: RowsChange;
  readonly value: AccessKey;
}

/**
 * Generates an access key for an account's root. The key exists only once the caller commits its `change`.
 * Without a `creator`, it is marked as created by the operator.
 */
export const newRootAccessKey = (
  engine: Engine,
  clock: Clock,
  account: AccountId,
  name?: string,
  creator?: Caller,
): Promise<NewAccessKey> =>
  newAccessKey(engine, clock, creator, {
    account,
    principal: rootArn(account),
    type: 'Root',
    ...(name !== undefined && { name }),
  });

/** Like `newRootAccessKey`, for a user. The id is random unless `accessKeyId` is given. */
export const newUserAccessKey = (
  engine: Engine,
  clock: Clock,
  user: User,
  accessKeyId?: string,
  creator?: Caller,
): Promise<NewAccessKey> =>
  newAccessKey(
    engine,
    clock,
    creator,
    { account: user.account, principal: entityArn('user', user), type: 'IAMUser', user: user.id },
    accessKeyId,
  );

async function newAccessKey(
  engine: Engine,
  clock: Clock,
  creator: Caller | undefined,
  owner: Omit<AccessKey, 'status' | 'created' | 'token'>,
  accessKeyId = newAccessKeyId(),
): Promise<NewAccessKey> {
  const binding = encodeBinding(accessKeyBinding(accessKeyId, owner));
  const { token, secret } = await engine.call('createAccessKey', { binding });
  const value: AccessKey = {
    ...owner,
    ...credentialOriginOf(creator ?? { operatorCredential: accessKeyId }),
    status: 'Active',
    created: clock.now(),
    token: Buffer.from(token).toString('base64'),
  };
  return { accessKeyId, secret, value, change: accessKeyTable.insert(accessKeyId, value) };
}

/**
 * Returns the caller that an access key authenticates. `user` is the current row of the key's user. The
 * principal id of a root user is its account id (IAM user guide, "CloudTrail userIdentity").
 */
export const callerOf = (accessKeyId: string, key: AccessKey, user?: User): Caller =>
  Object.freeze({
    type: key.type,
    account: key.account,
    arn: user === undefined ? key.principal : entityArn('user', user),
    principalId: user?.id ?? key.account,
    accessKeyId,
    // A root key whose creator was not recorded counts as the operator's.
    ...(key.type === 'Root' && { operatorCredential: accessKeyId }),
    ...credentialOriginOf(key),
  });
