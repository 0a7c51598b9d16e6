/** The buttons that delete a custom key store, an HSM cluster and a backup. */

import { type Backup, type Cluster, cloudhsm } from '../api/cloudhsm.ts';
import { kms } from '../api/kms.ts';
import { CommandButton, calling, DeleteButton } from '../components/dialogs.tsx';

export const DeleteStoreButton = ({ id, name }: { readonly id: string; readonly name: string }) => (
  <DeleteButton
    name={name}
    thenGoTo="/keys/stores"
    {...calling(kms, 'DeleteCustomKeyStore', { CustomKeyStoreId: id }, 'The key store was deleted.')}
  >
    KMS deletes a key store only if it is disconnected and has no keys, including keys that are pending
    deletion. The store’s HSM cluster or proxy is kept. This cannot be undone.
  </DeleteButton>
);

/** Deletes a cluster that has no HSMs. For any other cluster, shows the commands that delete its HSMs. */
export function DeleteClusterButton({
  cluster: { ClusterId = '', Hsms = [] },
}: {
  readonly cluster: Cluster;
}) {
  if (Hsms.length === 0)
    return (
      <DeleteButton
        name={ClusterId}
        thenGoTo="/hsms"
        {...calling(cloudhsm, 'DeleteCluster', { ClusterId }, 'The cluster is being deleted.')}
      >
        This cannot be undone. Until the cluster’s backups expire, you can create a new cluster from one of
        them.
      </DeleteButton>
    );
  return (
    <CommandButton
      text="Delete"
      title={`Delete ${ClusterId}`}
      command={Hsms.map(({ HsmId }) => cloudhsm.command('DeleteHsm', { ClusterId, HsmId })).join('\n')}
    >
      First delete the cluster’s HSMs with these commands.{' '}
      <strong>Every key in the HSMs then stops working, including the keys of a key store,</strong> and
      remains only in the cluster’s backups. Refresh the list of HSMs, and when it is empty, choose Delete
      again.
    </CommandButton>
  );
}

export const DeleteBackupButton = ({ backup }: { readonly backup: Backup | undefined }) => (
  <CommandButton
    text="Delete backup"
    title={`Delete ${backup?.BackupId}`}
    disabled={backup?.BackupState !== 'READY'}
    command={cloudhsm.command('DeleteBackup', { BackupId: backup?.BackupId ?? '' })}
  >
    This command deletes the backup after seven days.{' '}
    <strong>Keys that are in no HSM and no other backup are then lost.</strong> Until then, aws cloudhsmv2
    restore-backup cancels the deletion.
  </CommandButton>
);
