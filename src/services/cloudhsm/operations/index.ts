/**
 * The operations of CloudHSM v2. An operation in the service model that has no row here fails with
 * CloudHsmInvalidRequestException. A row that is not in the model prevents the server from starting (service.ts).
 */
import type { OperationRow } from '../handler.ts';
import { createCluster } from './create-cluster.ts';
import { createHsm } from './create-hsm.ts';
import { deleteBackup } from './delete-backup.ts';
import { deleteCluster } from './delete-cluster.ts';
import { deleteHsm } from './delete-hsm.ts';
import { describeBackups } from './describe-backups.ts';
import { describeClusters } from './describe-clusters.ts';
import { initializeCluster } from './initialize-cluster.ts';
import { listTags } from './list-tags.ts';
import { modifyBackupAttributes } from './modify-backup-attributes.ts';
import { modifyCluster } from './modify-cluster.ts';
import { restoreBackup } from './restore-backup.ts';
import { tagResource } from './tag-resource.ts';
import { untagResource } from './untag-resource.ts';

export const operationTable: Readonly<Record<string, OperationRow>> = {
  CreateCluster: createCluster,
  CreateHsm: createHsm,
  DeleteBackup: deleteBackup,
  DeleteCluster: deleteCluster,
  DeleteHsm: deleteHsm,
  DescribeBackups: describeBackups,
  DescribeClusters: describeClusters,
  InitializeCluster: initializeCluster,
  ListTags: listTags,
  ModifyBackupAttributes: modifyBackupAttributes,
  ModifyCluster: modifyCluster,
  RestoreBackup: restoreBackup,
  TagResource: tagResource,
  UntagResource: untagResource,
};
