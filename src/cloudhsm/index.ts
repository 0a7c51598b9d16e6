/**
 * Defines the AWS CloudHSM v2 service, and exports what other packages may use. The reset of a `--dev`
 * server keeps the service's tables, because the HSM processes keep running.
 */

import * as model from '@lockholm/base/aws/shapes/cloudhsmv2';
import { defineService } from '@lockholm/platform/service/definition';
import { notSupported } from './errors.ts';
import { effects } from './model/access-by-action.ts';
import { hsmBackupTable } from './model/backup.ts';
import { clusterTable, hsmsByAddress } from './model/cluster.ts';
import { hsmLimitTable } from './model/cluster-lookup.ts';
import { tenantMachineTable } from './model/machine.ts';
import * as operations from './operations/index.ts';
import { addExportReceipt } from './operator/add-export-receipt.ts';
import { backUpHsmClusters } from './operator/back-up-hsm-clusters.ts';
import { listHsmClusters } from './operator/list-hsm-clusters.ts';
import { markHsmHostLost } from './operator/mark-hsm-host-lost.ts';
import { recordSavedSecrets } from './operator/record-saved-secrets.ts';
import { cloudHsmProblems } from './problems.ts';
import { backupResource, clusterResource } from './resources.ts';
import { cloudHsmJobs, startCloudHsm } from './start.ts';

const operatorOperations = (started: Awaited<ReturnType<typeof startCloudHsm>>) => [
  listHsmClusters(started.directory),
  backUpHsmClusters(started.clusterBackups),
  addExportReceipt(started),
  markHsmHostLost(started),
  recordSavedSecrets(started.clusters),
];

declare module '@lockholm/platform/service/operator/api' {
  interface OperatorApi extends ApiOf<typeof operatorOperations> {}
}

export const cloudHsmService = defineService({
  name: 'cloudhsm',
  actionPrefix: 'cloudhsm',
  model,
  start: startCloudHsm,
  protocols: ['json', 'cbor'],
  signatures: 'standard',
  errors: {
    quota: 'CloudHsmResourceLimitExceededException',
    internal: 'CloudHsmInternalFailureException',
    unavailable: 'CloudHsmServiceException',
    unsupported: notSupported,
  },
  tables: [clusterTable, hsmBackupTable, hsmsByAddress, hsmLimitTable, tenantMachineTable],
  resources: [clusterResource, backupResource],
  operations: Object.values(operations),
  // The access to data that each action gives, for the custody report.
  effects,
  // What an account at its storage limit may still call. `overdraft` charges the call to a small daily
  // allowance.
  atLimit: { RestoreBackup: 'allowed', PutResourcePolicy: 'overdraft' },
  inConsole: 'all',
  // A backup's file refers to no other files, and a reset keeps it.
  content: { listedFiles: async () => [], free: () => undefined },
  // The service has no section in init files (which declare resources to create).
  init: 'none',
  problems: cloudHsmProblems,
  jobs: (started) => cloudHsmJobs(started),
  operatorOperations,
});

export type { ClusterImage, ImageRepository, StoredImage } from './images/image.ts';
export { describeCluster } from './lifecycle/describe.ts';
export { weakenQuorum } from './lifecycle/quorum.ts';
export { ReportReadings } from './lifecycle/report-readings.ts';
export {
  endMachineCredential,
  type HeldCredential,
  listMachineCredentials,
  machineAuthenticator,
} from './machines/credential.ts';
export { machinesOfClusters, registeredHsmHosts, registeredTenantMachines } from './machines/register.ts';
// Other packages may use these exports.
export { type BackupRecord, hsmBackupTable, PENDING_DAYS, remoteCopiesOf } from './model/backup.ts';
export {
  ageInHours,
  type ClusterRecord,
  clusterTable,
  type HsmRecord,
  hasHadHsms,
  locationOf,
  machinesOf,
} from './model/cluster.ts';
export { clusterIdIn } from './model/ids.ts';
export {
  isTenantMachine,
  type MachineProvider,
  presentProvider,
  type TenantMachine,
  tenantMachineTable,
} from './model/machine.ts';
export { declareHsmMachine } from './operations/machines/declare.ts';
export { getHsmImage } from './operations/machines/get-hsm-image.ts';
export {
  addHsmMachine,
  listHsmMachines,
  type MachineParts,
  markHsmMachineLost,
  removeHsmMachine,
  reportHsmMachine,
} from './operations/machines/manage.ts';
export {
  acceptRevertedHsms,
  describeKeyBackup,
  markHsmLost,
  restoreHsm,
} from './operations/machines/recovery.ts';
export type { ClusterImages, StaleCluster } from './operator/cluster-images.ts';
export { deviceStates } from './operator/hsm-inventory.ts';
export { type HsmStatus, hsmStatus, hsmStatusMembers } from './operator/hsm-status.ts';
export { awaitSuspendedHsms } from './operator/suspended-hsms.ts';

export { cloudHsmProblems };
