/**
 * The types that all of an HSM's request handlers share, and the tables that classify requests for auditing
 * and scheduling.
 */

import type { DeviceClient } from '../keys/device.ts';
import type { Keys } from '../keys/keys.ts';
import type { ReceiptQuota } from '../keys/receipt-quota.ts';
import type { Opcode } from '../protocol/audit.ts';
import { HsmError } from '../protocol/errors.ts';
import type { MessageName, ReplyOf, RequestOf } from '../protocol/messages.ts';
import type { Quorum } from '../quorum/quorum.ts';
import type { UnlockedHsm } from '../unlocked-hsm.ts';
import type { Session } from '../users/sessions.ts';
import type { Users } from '../users/users.ts';

/** The services of an unlocked HSM, which the handlers use. */
export interface Hsm {
  readonly hsm: UnlockedHsm;
  readonly users: Users;
  readonly keys: Keys;
  readonly receipts: ReceiptQuota;
  readonly device: DeviceClient;
  readonly quorum: Quorum;
}

/** Handlers by message name. Each gets a session of a role that may send the message. */
export type Operations<N extends MessageName> = {
  readonly [K in N]: (request: RequestOf<K>, session: Session) => ReplyOf<K> | Promise<ReplyOf<K>>;
};

/**
 * The event name (opcode) under which the refusal of each message is written to the HSM's audit log.
 * Successful operations write their own entry before any change.
 */
export const refusalOpcodes: Partial<Record<MessageName, Opcode>> = {
  createUser: 'CREATE_USER',
  deleteUser: 'DELETE_USER',
  changePassword: 'CHANGE_PASSWORD',
  discardPassword: 'DISCARD_PASSWORD',
  approveMember: 'APPROVE_MEMBER',
  replaceUnlockCode: 'REPLACE_UNLOCK_CODE',
  confirmUnlockCode: 'CONFIRM_UNLOCK_CODE',
  replaceClusterKey: 'REPLACE_CLUSTER_KEY',
  renewCertificate: 'RENEW_CERTIFICATE',
  setMode: 'SET_MODE',
  setTamperAnswer: 'SET_TAMPER_ANSWER',
  setQuorum: 'SET_QUORUM',
  approveRequest: 'APPROVE_REQUEST',
  setDevicePin: 'SET_DEVICE_PIN',
  zeroize: 'ZEROIZE',
  generateKey: 'GENERATE_KEY',
  deleteKey: 'DELETE_KEY',
  shareKey: 'SHARE_KEY',
  unshareKey: 'UNSHARE_KEY',
  importPublicKey: 'IMPORT_PUBLIC_KEY',
  wrapKey: 'WRAP_KEY',
  unwrapKey: 'UNWRAP_KEY',
  wrapObject: 'WRAP_KEY',
  unwrapObject: 'UNWRAP_KEY',
  trustKey: 'SET_ATTRIBUTES',
};

/** The messages that custom key stores send for each use of a key. */
export const keyStoreMessages: readonly MessageName[] = [
  'kmsEncrypt',
  'kmsDecrypt',
  'kmsGenerateDataKey',
  'kmsReEncrypt',
];

/**
 * The operations that are allowed on a full disk if their audit entry still fits. All others need space for a
 * whole change.
 */
export const removals: readonly Opcode[] = [
  'DELETE_USER',
  'DISCARD_PASSWORD',
  'ZEROIZE',
  'DELETE_KEY',
  'UNSHARE_KEY',
];

/** Returns the value with this index. Throws `refused` if the index is out of range. */
export function valueAt<T>(values: readonly T[], index: number, what: string): T {
  const value = values[index];
  if (value === undefined) throw new HsmError('refused', `no such ${what}`);
  return value;
}
