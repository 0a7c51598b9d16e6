/**
 * Defines the KMS service: its tables, operations and background jobs. Also exports the parts of KMS that
 * other packages use.
 *
 * Throughout the service:
 *
 * - An error never reveals whether another account's key exists.
 * - Every decryption failure in an engine or an HSM returns the same error, whatever its cause.
 * - The shared properties of a multi-Region key change in all its Regions in one commit.
 * - Imported material is unusable from the moment it expires, even if the job that erases it has not run.
 * - A background job rereads its rows before it acts, so a cancelled deletion is never carried out.
 */

import * as model from '@lockholm/base/aws/shapes/kms';
import { defineService } from '@lockholm/platform/service/definition';
import { unsupported } from './errors.ts';
import { keyStoreJobs } from './key-stores/start.ts';
import { importKeyTable } from './material/import-keys.ts';
import { materialTable } from './material/rows.ts';
import { effects } from './model/access-by-action.ts';
import { aliasesByKey, aliasTable } from './model/aliases.ts';
import { credentialTable, keyStoreTable } from './model/cloudhsm-key-store.ts';
import { exportReceiptTable } from './model/export-receipts.ts';
import { externalKeyTable, externalStoreTable } from './model/external-key-store.ts';
import { granteeTable, grantsByRetirer, grantTable } from './model/grants.ts';
import { keyTable } from './model/key.ts';
import { keyStoreGuardTable } from './model/key-store-lookup.ts';
import { lineageTable } from './model/lineage.ts';
import { adoptedTable } from './model/migration/adopted.ts';
import { keyIdTable } from './model/migration/key-ids.ts';
import { migrationRecordTable } from './model/migration/sources.ts';
import * as operations from './operations/index.ts';
import { findAliases } from './operator/find-aliases.ts';
import { resetKeyPolicy } from './operator/reset-key-policy.ts';
import { managedKeyRenewer } from './operator/seal-rotation.ts';
import { kmsProblems } from './problems.ts';
import { keyResource } from './resources.ts';
import { kmsJobs, startKms } from './start.ts';

const operatorOperations = (kms: Awaited<ReturnType<typeof startKms>>) => [
  resetKeyPolicy(kms),
  findAliases(kms),
];

declare module '@lockholm/platform/service/operator/api' {
  interface OperatorApi extends ApiOf<typeof operatorOperations> {}
}

export const kmsService = defineService({
  name: 'kms',
  actionPrefix: 'kms',
  model,
  start: startKms,
  protocols: ['json'],
  signatures: 'standard',
  errors: {
    quota: 'LimitExceededException',
    internal: 'KMSInternalException',
    // An outage is not reported as KeyUnavailableException. That error would blame a key, and operations such
    // as CreateKey do not define it.
    unavailable: 'DependencyTimeoutException',
    unsupported: (what) => unsupported(`${what} is not supported yet.`),
  },
  tables: [
    keyTable,
    materialTable.withRenewer(managedKeyRenewer),
    importKeyTable,
    aliasTable,
    aliasesByKey,
    grantTable,
    granteeTable,
    grantsByRetirer,
    lineageTable,
    exportReceiptTable,
    keyStoreTable,
    keyStoreGuardTable,
    credentialTable,
    externalStoreTable,
    externalKeyTable,
    keyIdTable,
    adoptedTable,
    migrationRecordTable,
  ],
  resources: [keyResource],
  operations: Object.values(operations),
  // For the custody report: what access each action gives.
  effects,
  // The operations that still work when the account is at its storage limit. Those with `overdraft` may
  // exceed the limit slightly, and `internal` allows only calls from other services.
  atLimit: {
    ScheduleKeyDeletion: 'allowed',
    CancelKeyDeletion: 'allowed',
    EnableKey: 'allowed',
    ConnectCustomKeyStore: 'allowed',
    PutKeyPolicy: 'overdraft',
    UpdateCustomKeyStore: 'overdraft',
    ImportKeyMaterial: 'overdraft',
    GetParametersForImport: 'overdraft',
    CreateGrant: 'internal',
  },
  // The console only manages keys. It never uses a key for cryptography, and never sends a key store's
  // password.
  inConsole: [
    ...Object.keys(model.operations).filter((name) => /^(?:Describe|Get|List|Enable|Disable)/.test(name)),
    ...[
      'CreateKey',
      'UpdateKeyDescription',
      'PutKeyPolicy',
      'TagResource',
      'UntagResource',
      'RotateKeyOnDemand',
      'UpdatePrimaryRegion',
    ],
    ...['CreateAlias', 'UpdateAlias', 'DeleteAlias', 'CreateGrant', 'RevokeGrant', 'ReplicateKey'],
    ...['ImportKeyMaterial', 'DeleteImportedKeyMaterial', 'ScheduleKeyDeletion', 'CancelKeyDeletion'],
    ...['ConnectCustomKeyStore', 'DisconnectCustomKeyStore', 'DeleteCustomKeyStore'],
  ],
  // KMS stores no files outside the database.
  content: 'none',
  init: async () => (await import('./init.ts')).sections,
  // The alerts that the operator sees in the server's status.
  problems: kmsProblems,
  jobs: (kms) => ({ ...kmsJobs(kms), ...keyStoreJobs(kms.stores, kms) }),
  operatorOperations,
});

// The public interface of this directory.

export type { Kms } from './dependencies.ts';
export { isPublicAddress } from './key-stores/external/addresses.ts';
export { isProxyOutage } from './key-stores/external/failures.ts';
export { isPermanent, isUsableMaterial } from './lifecycle/imported-material.ts';
export { isAcknowledged, pendingLoss } from './lifecycle/key-loss.ts';
export { stateOf } from './lifecycle/key-states.ts';
export { regionsOf, relatedArns } from './lifecycle/related-keys.ts';
export { hasOnDemandRotationLeft } from './lifecycle/rotation.ts';
export { materialTable, usableMaterialId } from './material/rows.ts';
export { aliasesByKey, aliasTable } from './model/aliases.ts';
export type { BackendName } from './model/backend.ts';
export {
  credentialTable,
  holdsCredential,
  isConnected,
  type KeyStoreRecord,
  keyStoreRowId,
  keyStoreTable,
} from './model/cloudhsm-key-store.ts';
export {
  type Export,
  type ExportedKey,
  type ExportReceipt,
  exportedKeysOf,
  exportsOf,
  findExport,
  findImportSource,
  recordExport,
  recordExportReceipt,
  recordUnwrapped,
} from './model/export-receipts.ts';
export { type ExternalStoreRecord, externalStoreTable } from './model/external-key-store.ts';
export { type GrantRecord, Grants, grantTable } from './model/grants.ts';
export {
  arnOf,
  currentMaterialIfAny,
  isToBeDeleted,
  type KeyLoss,
  type KeyRecord,
  type KeyState,
  keyRowId,
  keyTable,
} from './model/key.ts';
export type { StoredKey } from './model/key-lookup.ts';
export { parseKeyName, readKey } from './model/key-lookup.ts';
export { KeyStores } from './model/key-store-lookup.ts';
export { putKey } from './model/key-writes.ts';
export type { NeededKeys, StoreKey } from './model/keys-in-store.ts';
export {
  allImports,
  type Holder,
  type HsmExportRecord,
  importsOf,
  type LineageRecord,
  lineageIds,
  lineageOf,
  sameMaterial,
} from './model/lineage.ts';
export { managedServiceOf } from './model/managed-services.ts';
export { adopt, findOwnKey, hashCiphertext } from './model/migration/adopted.ts';
export { readKeyExposures } from './model/migration/key-ids.ts';
export { hasMigratedFrom, recordSource } from './model/migration/sources.ts';
export { DESTROY, ERASE, EXPIRE } from './model/timers.ts';
export {
  exportingCluster,
  findKeyToDescribe,
  inventoryPage,
  targetOnKey,
} from './operations/key-inventory.ts';
export { describeStore } from './operations/shared/key-store-entry.ts';
export { hideDecryptionCause } from './operations/shared/key-use.ts';
export {
  type GivenCiphertext,
  isDestroyedMaterial,
  LegalOrderKeys,
  materialIdOf,
} from './operator/disclosure.ts';
export { findNamedKey } from './operator/find-key.ts';
export { conditionValues, fixedKeyValues } from './requests/condition-keys.ts';
export { simulateManagedKey } from './requests/new-managed-key.ts';
export type { KmsDeclaration } from './requests/operation-declaration.ts';
export { kmsProblems };
