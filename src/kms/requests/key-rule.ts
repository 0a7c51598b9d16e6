/**
 * Checks that a key meets an operation's requirements, such as its usage, origin and state. The checks run in
 * the same order as on AWS, so that clients get the same error.
 */

import { type KeySpecProperties, keySpecs } from '@lockholm/base/aws/key-specs';
import type { KeyUsageType } from '@lockholm/base/aws/shapes/kms';
import type { ServiceError } from '@lockholm/base/errors';
import type { KmsCall } from '../dependencies.ts';
import { invalidKeyUsage, notForKeySpec, unsupported } from '../errors.ts';
import { requireState, type StateRuleName } from '../lifecycle/key-states.ts';
import { isReplica } from '../lifecycle/related-keys.ts';
import type { effects } from '../model/access-by-action.ts';
import { arnOf, type KeyOrigin, type KeyRecord } from '../model/key.ts';
import type { StoredKey } from '../model/key-lookup.ts';
import { requireManagedKeyAccess } from './managed-key-access.ts';

export interface KeyRule {
  readonly action: `kms:${keyof typeof effects}`;
  /** The usage that the key must have. By default, any usage is accepted. */
  readonly usage?: KeyUsageType;
  /** The key origins that support the operation. By default, all do. */
  readonly origins?: readonly KeyOrigin[];
  readonly state: StateRuleName;
  /** The operation requires a key spec that supports rotation. */
  readonly rotates?: true;
  /** The operation changes a shared property of a multi-Region key, so replica keys refuse it. */
  readonly primaryOnly?: true;
}

/**
 * Throws AWS's error for the first requirement that the key fails. `algorithm` is the requested algorithm, or
 * undefined if the operation has none.
 */
export function requireKey(
  stored: StoredKey,
  { action, usage, origins, state, rotates, primaryOnly }: KeyRule,
  algorithm: string | undefined,
  call: KmsCall,
): void {
  const key = stored.value;
  requireManagedKeyAccess(key, action, call.caller);
  if (usage !== undefined && key.usage !== usage) {
    throw invalidKeyUsage(
      `${arnOf(key)} key usage is ${key.usage} which is not valid for ${operationOf(action)}.`,
    );
  }
  if (origins !== undefined && !origins.includes(key.origin))
    throw unsupported(`${arnOf(key)} origin is ${key.origin} which is not valid for this operation.`);
  if (primaryOnly && isReplica(key)) throw notForReplica(arnOf(key), action);
  requireState(stored, state, call.time);
  if (rotates && !keySpecs[key.keySpec].rotates) throw notForKeySpec();
  if (algorithm !== undefined && !algorithmsOf(key).includes(algorithm))
    throw invalidKeyUsage(`Algorithm ${algorithm} is incompatible with key spec ${key.keySpec}.`);
}

const operationOf = (action: KeyRule['action']): string => action.slice('kms:'.length);
const notForReplica = (arn: string, action: KeyRule['action']): ServiceError =>
  unsupported(`${arn} is a multi-region replica key which is not valid for ${operationOf(action)}.`);

/** Returns the algorithms that a key supports, given its spec and usage. */
export function algorithmsOf({ keySpec, usage }: Pick<KeyRecord, 'keySpec' | 'usage'>): readonly string[] {
  const { algorithms }: KeySpecProperties = keySpecs[keySpec];
  return algorithms[usage] ?? [];
}
