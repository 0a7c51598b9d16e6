/**
 * The CreateHsm operation, and `addHsm`, which it shares with RestoreHsm. The call chooses the new HSM's
 * machine, address and source of keys, and commits them to the cluster's row. A background task, the
 * reconciler, then starts the HSM.
 */

import type { CreateHsmRequest, Hsm } from '@lockholm/base/aws/shapes/cloudhsmv2';
import { joinChanges } from '@lockholm/platform/database/table';
import { existing } from '@lockholm/platform/service/resolvers';
import type { CloudHsm, CloudHsmCall } from '../dependencies.ts';
import { operation } from '../dependencies.ts';
import { invalidRequest } from '../errors.ts';
import { readNeededKeys } from '../key-lists/compare.ts';
import { describeHsm } from '../lifecycle/describe.ts';
import { chooseBackup, type HsmBackup, listBackups } from '../lifecycle/hsm-backups.ts';
import { isDead } from '../lifecycle/hsm-problem.ts';
import { isSentByServer, provideBackup } from '../lifecycle/provide-backup.ts';
import { allocateAddress } from '../machines/addresses.ts';
import { placeHsm } from '../machines/placement.ts';
import { PENDING_DAYS } from '../model/backup.ts';
import {
  type ClusterRecord,
  type HsmRecord,
  hasHadHsms,
  replaceCluster,
  type StoredCluster,
} from '../model/cluster.ts';
import { networkId, newId } from '../model/ids.ts';
import { restoreCommandOf } from '../model/tenant-hosts.ts';
import { clusterResource } from '../resources.ts';
import { MAX_HSMS } from './shared/new-cluster.ts';

/** CloudHSM API reference, "CreateHsm". */
export const createHsm = operation('CreateHsm', {
  on: existing(clusterResource, 'ClusterId'),
  accepts: 'all',
  readOnly: false,
  audit: ['AvailabilityZone', 'ClusterId', 'IpAddress'],
  run: async (input, call, cluster, parts) => ({ Hsm: await addHsm(input, call, cluster, parts) }),
});

/** Commits a new HSM. With a `chosen` backup, the cluster MUST be active and have no HSM. */
export async function addHsm(
  { AvailabilityZone, IpAddress }: Omit<CreateHsmRequest, 'ClusterId'>,
  call: CloudHsmCall,
  cluster: StoredCluster,
  parts: CloudHsm,
  chosen?: HsmBackup,
): Promise<Hsm> {
  const { value } = cluster;
  if (!Object.hasOwn(value.subnets, AvailabilityZone))
    throw invalidRequest(
      `The cluster ${value.id} has no subnet in ${AvailabilityZone}; it has them in ` +
        `${Object.keys(value.subnets).join(', ')}.`,
    );
  const { beginning, backup } = chosen
    ? ({ beginning: 'restore', backup: chosen } as const)
    : await bootstrapOf(value, parts);
  const isFirst = beginning === 'first' || !hasHadHsms(value);
  const { placed, machine, host, change } = await placeHsm(
    value,
    AvailabilityZone,
    isFirst,
    parts,
    call.time,
  );
  const counted = await parts.clusters.counted(call);
  if (counted.hsms >= MAX_HSMS)
    throw invalidRequest(`There are ${MAX_HSMS} HSMs in this account and Region, which is the limit.`);
  const id = newId('hsm');
  const taken = await allocateAddress(id, IpAddress, host, parts);
  const copy = backup ? await provideBackup(backup, { account: value.account, machine }, placed, parts) : {};
  const hsm = {
    id,
    zone: AvailabilityZone,
    eniId: networkId('eni', id),
    address: taken.address,
    ...(machine !== undefined && { machine }),
    state: 'CREATE_IN_PROGRESS',
    beginning,
    ...(backup && { backupId: backup.id }),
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
  parts: CloudHsm,
): Promise<Pick<HsmRecord, 'beginning'> & { readonly backup?: HsmBackup }> {
  const { host } = parts;
  const { id, state, hsms } = cluster;
  if (hsms.length === 0 && state === 'UNINITIALIZED') return { beginning: 'first' };
  if (state !== 'ACTIVE')
    throw invalidRequest(
      `The cluster ${id} is in state ${state}: it has one HSM until it is initialized and activated (lockholm hsm ` +
        'cluster activate).',
    );
  // Ignore zeroized (erased) HSMs. They have no keys, and no administrator can log in to approve a new HSM.
  const whole = hsms.filter((hsm) => host.state(hsm.id) !== 'zeroized');
  if (whole.length > 0 && whole.every((hsm) => hsm.state === 'ACTIVE' && isDead(cluster, hsm, host)))
    throw invalidRequest(
      `No HSM of ${id} can give its keys to a new HSM. To replace them: ${restoreCommandOf(cluster)}`,
    );
  if (whole.some((hsm) => hsm.state === 'ACTIVE')) return { beginning: 'join' };
  if (whole.length > 0)
    throw invalidRequest(
      `The cluster ${id} has an HSM that is being made or deleted: wait until that is done.`,
    );
  return { beginning: 'restore', backup: await requireSafeBackup(cluster, parts) };
}

/**
 * Returns the newest backup that has every key which KMS needs, or else the newest backup if that is not
 * checked. In any other case, or if that backup cannot be read, a key could be left behind. The owner must
 * then choose, and this throws CloudHsmInvalidRequestException.
 */
async function requireSafeBackup(cluster: ClusterRecord, parts: CloudHsm): Promise<HsmBackup> {
  const { id } = cluster;
  const needed = await readNeededKeys(cluster, parts.keyStores);
  const backups = await listBackups(cluster, parts);
  const backup = await chooseBackup(cluster, backups, needed, parts);
  if (backup === undefined)
    throw invalidRequest(
      `The cluster ${id} has neither an HSM with its keys nor an intact backup. To recover a backup that was deleted in the last ${PENDING_DAYS} days, run aws cloudhsmv2 restore-backup.`,
    );
  const isComplete = backup.missing?.length === 0;
  if (!isComplete && (backup.missing !== undefined || backup.id !== backups[0]?.id))
    throw invalidRequest(
      `No backup of ${id} that can be reached is known to have every KMS key. To choose one: ${restoreCommandOf(cluster)}`,
    );
  if (parts.images.isUnread || backup.passedOver !== undefined)
    throw invalidRequest(
      `A newer backup of ${id} may exist that cannot be read now. To restore an earlier one: ${restoreCommandOf(cluster)}`,
    );
  if (backup.place.kind === 'image' && !isSentByServer(backup.place.image))
    throw invalidRequest(
      `Only the owner of the HSMs' machine can read the newest backup of ${id}. To restore it: ${restoreCommandOf(cluster)}`,
    );
  return backup;
}
