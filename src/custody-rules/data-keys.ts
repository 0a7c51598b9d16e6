/**
 * The rule for how long a service holds a data key. The server's report and the report on AWS both use it.
 *
 * A service encrypts data under data keys, and the KMS key only encrypts those. An object has a data key of
 * its own, which the service needs for one request. If the KMS key is out of the provider's reach, the
 * provider reads only what is used until you revoke its access: "Yes, until revoked".
 *
 * A volume has one data key for all its content, which stays in memory while it is attached. The provider can
 * copy that key at any time, and then reads the volume and its snapshots without the KMS key. So a held data
 * key counts as key material of everything that shares it, and the answer is "Yes, permanently" under any
 * key.
 */
import type { FactWithoutBasis } from './facts.ts';

/**
 * How long a service keeps a data key in memory.
 *
 * - `briefly`: each data key decrypts a small part of the data, and is dropped after a request or a short
 *   time in a cache.
 * - `while in use`: one key decrypts all the data, and stays in memory while the resource is attached or
 *   running.
 */
export type DataKeyLifetime = 'briefly' | 'while in use';

/** The lifetime of a volume's data key, in Lockholm as in EBS. */
export const VOLUME_KEY_LIFETIME: DataKeyLifetime = 'while in use';

/** Whether the service has a resource's data key in memory. That exposes all resources that share the key. */
export const holdsDataKey = (lifetime: DataKeyLifetime, isInUse: boolean): boolean =>
  lifetime === 'while in use' && isInUse;

/**
 * Returns the fact (an input of the custody rules) that a process has a data key in memory. The caller MUST
 * also add a `material` fact for that data key.
 */
export const heldKeyFact = (process: string, dataKey: string): FactWithoutBasis => ({
  fact: 'mem',
  process,
  secret: dataKey,
});
