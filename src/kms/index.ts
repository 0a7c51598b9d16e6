/**
 * Defines the KMS service: its tables, operations and background jobs. Also exports the parts of KMS that
 * other packages use.
 */

import * as model from '@lockholm/base/aws/shapes/kms';
import { defineService } from '@lockholm/platform/service/definition';
import { aliasesByKey, aliasTable } from './aliases.ts';
import { effects } from './effects.ts';
import { unsupported } from './errors.ts';
import { exportReceiptTable } from './export-receipts.ts';
import { externalKeyTable, externalStoreTable } from './external-store.ts';
import { granteeTable, grantsByRetirer, grantTable } from './grants.ts';
import { importKeyTable } from './import-keys.ts';
import { keyTable } from './key.ts';
import { credentialTable, keyStoreTable } from './key-store.ts';
import { keyStoreJobs } from './key-stores/start.ts';
import { keyStoreGuardTable } from './key-stores.ts';
import { lineageTable } from './lineage.ts';
import { materialTable } from './materials.ts';
import { adoptedTable } from './migration/adopted.ts';
import { keyIdTable } from './migration/key-ids.ts';
import { migrationRecordTable } from './migration/sources.ts';
import * as operations from './operations/index.ts';
import { findAliases } from './operator/find-aliases.ts';
import { resetKeyPolicy } from './operator/reset-key-policy.ts';
import { kmsProblems } from './problems.ts';
import { managedKeyRenewer } from './renewal.ts';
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

export { aliasesByKey, aliasTable } from './aliases.ts';
export type { BackendName } from './backend.ts';
export { putKey } from './change.ts';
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
} from './export-receipts.ts';
export { type ExternalStoreRecord, externalStoreTable } from './external-store.ts';
export { type GrantRecord, Grants, grantTable } from './grants.ts';
export { exportingCluster, findKeyToDescribe, inventoryPage, targetOnKey } from './inventory.ts';
export {
  arnOf,
  currentMaterialIfAny,
  isToBeDeleted,
  type KeyLoss,
  type KeyRecord,
  type KeyState,
  keyRowId,
  keyTable,
} from './key.ts';
export {
  credentialTable,
  holdsCredential,
  isConnected,
  type KeyStoreRecord,
  keyStoreRowId,
  keyStoreTable,
} from './key-store.ts';
export { isPublicAddress } from './key-stores/external/addresses.ts';
export { isProxyOutage } from './key-stores/external/failures.ts';
export { KeyStores } from './key-stores.ts';
export type { StoredKey } from './keys.ts';
export { parseKeyName, readKey } from './keys.ts';
export type { Kms } from './kms.ts';
export {
  type GivenCiphertext,
  isDestroyedMaterial,
  LegalOrderKeys,
  materialIdOf,
} from './legal-order-keys.ts';
export {
  allImports,
  type Holder,
  type HsmExportRecord,
  importsOf,
  type LineageRecord,
  lineageIds,
  lineageOf,
  sameMaterial,
} from './lineage.ts';
export { materialTable, usableMaterialId } from './materials.ts';
export { adopt, findOwnKey, hashCiphertext } from './migration/adopted.ts';
export { readKeyExposures } from './migration/key-ids.ts';
export { hasMigratedFrom, recordSource } from './migration/sources.ts';
export type { KmsDeclaration } from './operation-declaration.ts';
export { findNamedKey } from './operator/find-key.ts';
export { regionsOf, relatedArns } from './related-keys.ts';
export { describeStore } from './responses/key-store-entry.ts';
export { conditionValues, fixedKeyValues } from './rules/condition-values.ts';
export { grantableOperations } from './rules/grants.ts';
export { isPermanent, isUsableMaterial } from './rules/imported-material.ts';
export { isAcknowledged, pendingLoss } from './rules/key-loss.ts';
export { stateOf } from './rules/key-states.ts';
export { hideDecryptionCause } from './rules/key-use.ts';
export { hasOnDemandRotationLeft } from './rules/rotation.ts';
export type { NeededKeys, StoreKey } from './store-keys.ts';
export { DESTROY, ERASE, EXPIRE } from './timers.ts';
export { kmsProblems };
