/** The buttons that delete a custom key store, an HSM cluster and an HSM. */

import Alert from '@cloudscape-design/components/alert';
import Button from '@cloudscape-design/components/button';
import Checkbox from '@cloudscape-design/components/checkbox';
import { useState } from 'react';
import { type Cluster, cloudhsm, type Hsm } from '../api/cloudhsm.ts';
import { kms } from '../api/kms.ts';
import {
  calling,
  DeleteButton,
  DialogButton,
  type DialogProps,
  ifUnchanged,
  useOpenedWith,
} from '../components/dialogs.tsx';
import { ActionModal } from '../components/form.tsx';
import { useKeys } from '../keys/key.tsx';
import { loadCluster, useBackends } from './queries.ts';

/** Returns why KMS would refuse to delete a key store, as far as the user may see that. */
function useStoreRefusal(id: string): string | undefined {
  const store = useBackends().stores.data?.find(({ CustomKeyStoreId }) => CustomKeyStoreId === id);
  if (useKeys().items.some(({ Details }) => Details?.CustomKeyStoreId === id))
    return 'The store has keys. Schedule their deletion, and wait until they are deleted.';
  return store?.ConnectionState === 'DISCONNECTED' ? undefined : 'Disconnect the key store first.';
}

export const DeleteStoreButton = ({ id, name }: { readonly id: string; readonly name: string }) => (
  <DeleteButton
    name={name}
    disabledReason={useStoreRefusal(id)}
    thenGoTo="/keys/stores"
    {...calling(kms, 'DeleteCustomKeyStore', { CustomKeyStoreId: id }, 'The key store was deleted.')}
  >
    KMS deletes a key store only if it is disconnected and has no keys, including keys that are pending
    deletion. The store’s HSM cluster or proxy is kept. This cannot be undone.
  </DeleteButton>
);

export const DeleteClusterButton = ({
  cluster: { ClusterId = '', Hsms = [] },
}: {
  readonly cluster: Cluster;
}) =>
  Hsms.length > 0 ? (
    <Button disabled disabledReason="Delete the cluster’s HSMs first.">
      Delete
    </Button>
  ) : (
    <DeleteButton
      name={ClusterId}
      thenGoTo="/hsms"
      {...calling(cloudhsm, 'DeleteCluster', { ClusterId }, 'The cluster is being deleted.')}
    >
      This cannot be undone. Until the cluster’s backups expire, you can create a new cluster from one of
      them.
    </DeleteButton>
  );

interface HsmProps {
  readonly cluster: Cluster;
  readonly hsm: Hsm | undefined;
}

export const DeleteHsmButton = (props: HsmProps) => (
  <DialogButton
    text="Delete HSM"
    disabled={props.hsm === undefined || props.hsm.State === 'DELETE_IN_PROGRESS'}
  >
    {(onClose) => <DeleteHsm {...props} onClose={onClose} />}
  </DialogButton>
);

const isLastWorking = ({ Hsms = [] }: Cluster, id: string): boolean =>
  !Hsms.some((other) => other.HsmId !== id && other.State === 'ACTIVE' && !other.StateCode);

function DeleteHsm({ cluster, hsm, onClose }: HsmProps & DialogProps) {
  const { ClusterId = '' } = cluster;
  const HsmId = useOpenedWith(hsm?.HsmId ?? '');
  const [isConfirmed, setConfirmed] = useState(false);
  const isLast = isLastWorking(cluster, HsmId);
  const read = async () => isLastWorking((await loadCluster(ClusterId)) ?? {}, HsmId);
  return (
    <ActionModal
      title={`Delete ${HsmId}`}
      submitText="Delete HSM"
      disabled={isLast && !isConfirmed}
      onClose={onClose}
      {...ifUnchanged(
        'The cluster',
        isLast,
        read,
        calling(cloudhsm, 'DeleteHsm', { ClusterId, HsmId }, 'The HSM is being deleted.'),
      )}
    >
      <div>An active cluster is backed up first. The HSM is then erased, which cannot be undone.</div>
      {isLast && (
        <Alert type="warning">
          No other HSM of the cluster is working. Every key in the cluster then stops working, including the
          keys of a key store, and remains only in the cluster’s backups.
        </Alert>
      )}
      {isLast && (
        <Checkbox checked={isConfirmed} onChange={({ detail }) => setConfirmed(detail.checked)}>
          Make the cluster’s keys unusable
        </Checkbox>
      )}
    </ActionModal>
  );
}
