/**
 * The CreateHsm operation, and `addHsm`, which it shares with RestoreHsm. The call chooses the new HSM's
 * machine, address and source of keys, and commits them to the cluster's row. A background task, the
 * reconciler, then starts the HSM.
 */

import type { CreateHsmRequest, Hsm } from '@lockholm/base/aws/shapes/cloudhsmv2';
import type { Location } from '@lockholm/keys/hsm-host/hosts';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import { existing } from '@lockholm/platform/service/resolvers';
import type { CloudHsm, CloudHsmCall } from '../cloudhsm.ts';
import { operation } from '../cloudhsm.ts';
import { describeHsm } from '../cluster/describe.ts';
import {
  type ClusterRecord,
  type HsmRecord,
  hasHadHsms,
  replaceCluster,
  type StoredCluster,
} from '../cluster.ts';
import { invalidRequest } from '../errors.ts';
import { networkId, newId } from '../ids.ts';
import { includesChanges } from '../images/image.ts';
import { clusterResource } from '../resources.ts';
import { allocateAddress } from '../rules/addresses.ts';
import { placeHsm, requireBackupAt } from '../rules/machine.ts';
import { MAX_HSMS } from '../rules/new-cluster.ts';

/** CloudHSM API reference, "CreateHsm". */
export const createHsm = operation('CreateHsm', {
  on: existing(clusterResource, 'ClusterId'),
  accepts: 'all',
  readOnly: false,
  audit: ['AvailabilityZone', 'ClusterId', 'IpAddress'],
  run: async (input, call, cluster, parts) => ({ Hsm: await addHsm(input, call, cluster, parts) }),
});

/** A backup to restore in place of the cluster's newest. */
export interface ChosenBackup {
  readonly id: string;
  /** Ensures that the machine has the backup's file, and returns the change that records this. */
  provide(location: Location, placed: ClusterRecord): Promise<RowsChange>;
}

/** Commits a new HSM. With `backup`, the cluster MUST be active and have no HSM. */
export async function addHsm(
  { AvailabilityZone, IpAddress }: Omit<CreateHsmRequest, 'ClusterId'>,
  call: CloudHsmCall,
  cluster: StoredCluster,
  parts: CloudHsm,
  backup?: ChosenBackup,
): Promise<Hsm> {
  const { value } = cluster;
  if (!Object.hasOwn(value.subnets, AvailabilityZone))
    throw invalidRequest(
      `The cluster ${value.id} has no subnet in ${AvailabilityZone}; it has them in ` +
        `${Object.keys(value.subnets).join(', ')}.`,
    );
  const begin = backup
    ? ({ beginning: 'restore', backupId: backup.id } as const)
    : await bootstrapOf(value, parts);
  const isFirst = begin.beginning === 'first' || !hasHadHsms(value);
  const { placed, machine, host, change } = await placeHsm(
    value,
    AvailabilityZone,
    isFirst,
    parts,
    call.time,
  );
  const location = { account: value.account, machine };
  const copy =
    begin.backupId === undefined
      ? {}
      : await (backup?.provide(location, placed) ?? requireBackupAt(location, placed, begin.backupId, parts));
  const counted = await parts.clusters.counted(call);
  if (counted.hsms >= MAX_HSMS)
    throw invalidRequest(`There are ${MAX_HSMS} HSMs in this account and Region, which is the limit.`);
  const id = newId('hsm');
  const taken = await allocateAddress(id, IpAddress, host, parts);
  const hsm = {
    id,
    zone: AvailabilityZone,
    eniId: networkId('eni', id),
    address: taken.address,
    ...(machine !== undefined && { machine }),
    state: 'CREATE_IN_PROGRESS',
    ...begin,
    created: call.time,
  } as const;
  call.record.responseElements = { hsmId: id };
  const put = replaceCluster(cluster, { ...placed, hsms: [...value.hsms, hsm] });
  await call.commit(joinChanges(put, change, counted.change, taken.change, copy));
  parts.reconcile(cluster.id);
  return describeHsm(placed, hsm, parts.host);
}

/**
 * Returns how a new HSM gets its keys: it creates the cluster's key, restores a backup, or gets the keys of
 * the other HSMs.
 */
async function bootstrapOf(
  cluster: ClusterRecord,
  { backups, host, images }: CloudHsm,
): Promise<Pick<HsmRecord, 'beginning' | 'backupId'>> {
  const { id, state, hsms } = cluster;
  if (hsms.length === 0 && state === 'UNINITIALIZED') return { beginning: 'first' };
  if (state !== 'ACTIVE')
    throw invalidRequest(
      `The cluster ${id} is in state ${state}: it has one HSM until it is initialized and activated (lockholm hsm ` +
        'cluster activate).',
    );
  // Ignore zeroized (erased) HSMs. They have no keys, and no administrator can log in to approve a new HSM.
  const whole = hsms.filter((hsm) => host.state(hsm.id) !== 'zeroized');
  if (whole.some((hsm) => hsm.state === 'ACTIVE')) return { beginning: 'join' };
  if (whole.length > 0)
    throw invalidRequest(
      `The cluster ${id} has an HSM that is being made or deleted: wait until that is done.`,
    );
  const newest = await backups.newestReady(cluster, id);
  // Refuse if the cluster's image (its snapshot in the server's own backup) is newer than its newest CloudHSM
  // backup, because restoring that backup would overwrite the image. This happens if an HSM was marked as
  // lost or erased, and so made no last backup.
  const image = images.newestOf(id);
  const content = newest?.value.content;
  const isAhead =
    image?.remote !== undefined &&
    image.created > (newest?.value.created ?? 0) &&
    !(content !== undefined && includesChanges({ ...image, content }, image.content.changes));
  if (isAhead)
    throw invalidRequest(
      `The server's backup has newer keys than any backup of ${id}. To restore them: lockholm key-store restore ${id}`,
    );
  const backupId = newest?.value.id ?? cluster.sourceBackupId;
  if (backupId === undefined)
    throw invalidRequest(
      `The cluster ${id} has neither an HSM with its keys nor a backup: they are lost. Delete it.`,
    );
  return { beginning: 'restore', backupId };
}
