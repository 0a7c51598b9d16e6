/** The implemented operations. The others in the model fail as unsupported. */
export { createCluster } from './create-cluster.ts';
export { createHsm } from './create-hsm.ts';
export { deleteBackup } from './delete-backup.ts';
export { deleteCluster } from './delete-cluster.ts';
export { deleteHsm } from './delete-hsm.ts';
export { describeBackups } from './describe-backups.ts';
export { describeClusters } from './describe-clusters.ts';
export { initializeCluster } from './initialize-cluster.ts';
export { listTags } from './list-tags.ts';
export { modifyBackupAttributes } from './modify-backup-attributes.ts';
export { modifyCluster } from './modify-cluster.ts';
export { restoreBackup } from './restore-backup.ts';
export { tagResource } from './tag-resource.ts';
export { untagResource } from './untag-resource.ts';
