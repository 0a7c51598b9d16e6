/** Defines `Kms`, the dependencies that every KMS operation and job receives. start.ts creates them. */

import type { Call } from '@lockholm/base/aws/call';
import type { Region } from '@lockholm/base/ids';
import type { Log } from '@lockholm/base/wire/process-log';
import type { Views } from '@lockholm/platform/audit/views/views';
import type { Authorizer } from '@lockholm/platform/auth/authorizer';
import type { Rows, RowsChange } from '@lockholm/platform/database/rows-contract';
import type { Recipients } from './attestation/recipients.ts';
import type { XksProxies } from './key-stores/external/proxies.ts';
import type { ImportKeys } from './material/import-keys.ts';
import type { Materials } from './material/rows.ts';
import type { Aliases } from './model/aliases.ts';
import type { ServiceEvents } from './model/audit-events.ts';
import type { ImportBackend, KeyBackend, MaterialGenerator, StoreBackend } from './model/backend.ts';
import type { Grants } from './model/grants.ts';
import type { HsmClusters } from './model/hsm-clusters.ts';
import type { Keys } from './model/key-lookup.ts';
import type { KeyQuota } from './model/key-quota.ts';
import type { KeyStores } from './model/key-store-lookup.ts';
import type { Timers } from './model/timers.ts';
import type { RequestQuotas } from './requests/request-quotas.ts';

export type KmsCall = Call<RowsChange>;

/**
 * Converts the users and roles in key policies, which are stored by unique id and shown by ARN
 * (platform/auth/directory/principal-ids.ts).
 */
interface Principals {
  /** Rejects with MalformedPolicyDocument for a user or role that does not exist. */
  toIds(policy: string): Promise<string>;
  toArns(policy: string): Promise<string>;
  /**
   * Returns the unique id of the account, user, role or session that an ARN names. Undefined if it does not
   * exist.
   */
  idOf(arn: string): Promise<string | undefined>;
  /** Returns the ARN for a unique id, or the id itself if the user or role was deleted. */
  arnOf(id: string): Promise<string>;
}

export interface Kms {
  readonly rows: Rows;
  readonly keys: Keys;
  readonly keyQuota: KeyQuota;
  /** Evaluates policies for the lockout safety check of a new key policy. */
  readonly authorizer: Authorizer;
  readonly principals: Principals;
  /** Whether callers may choose the ids and the material of their keys. */
  readonly takesChosenIds: boolean;
  readonly aliases: Aliases;
  readonly grants: Grants;
  readonly materials: Materials;
  /**
   * Performs cryptographic operations, in the engine, an HSM or an external key store, according to the key's
   * origin.
   */
  readonly backend: KeyBackend;
  readonly generator: MaterialGenerator;
  readonly keyStores: KeyStores;
  /** Creates keys and random bytes in CloudHSM key stores. */
  readonly storeBackend: StoreBackend;
  /** The client for the proxies of external key stores. */
  readonly proxies: XksProxies;
  readonly clusters: HsmClusters;
  readonly imports: ImportBackend;
  readonly importKeys: ImportKeys;
  readonly lastUsage: Views['lastUsage'];
  /** Verifies the attestation documents in the `Recipient` parameter. */
  readonly recipients: Recipients;
  readonly requestQuotas: RequestQuotas;
  /** Writes audit events for actions that KMS performs by itself. */
  readonly events: ServiceEvents;
  readonly timers: Timers;
  /** Returns whether the server accepts requests for the Region (the setting `regions`). */
  serves(region: Region): boolean;
  /** Starts jobs that were scheduled for now. */
  wake(): void;
  /**
   * Returns 1 to 1,024 random bytes from the engine, encrypted as by `envelope` if a recipient's public key
   * is given.
   */
  random(length: number, recipient?: Uint8Array): Promise<Uint8Array>;
  /** Returns CMS EnvelopedData that only the recipient can open, and erases the plaintext. */
  envelope(plaintext: Uint8Array, recipient: Uint8Array): Promise<Uint8Array>;
  /** Makes deleted secrets unrecoverable from the database. */
  erase(): Promise<void>;
  /** Logs a failure that does not fail the call. */
  readonly warn: Log;
}
