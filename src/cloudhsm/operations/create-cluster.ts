import type { Resolution, Target } from '@lockholm/base/aws/call';
import type { CreateClusterRequest } from '@lockholm/base/aws/shapes/cloudhsmv2';
import type { AccountId } from '@lockholm/base/ids';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import { existing, noResource } from '@lockholm/platform/service/resolvers';
import type { CloudHsm, CloudHsmCall } from '../dependencies.ts';
import { operation } from '../dependencies.ts';
import { invalidRequest } from '../errors.ts';
import { describeCluster } from '../lifecycle/describe.ts';
import { recordSecretsTag } from '../lifecycle/saved-secrets.ts';
import { chosenDevice } from '../machines/device.ts';
import { requireAnyHost } from '../machines/placement.ts';
import { putBackup, type StoredBackup } from '../model/backup.ts';
import { requireReady } from '../model/backup-lookup.ts';
import { type ClusterRecord, clusterRowId, clusterTable } from '../model/cluster.ts';
import { clusterArn, newId } from '../model/ids.ts';
import { chosenMode, requireValidNetworks, requireValidTags } from '../model/tags.ts';
import { backupResource, taggingTargets } from '../resources.ts';
import {
  MAX_CLUSTERS,
  modeOf,
  requireHsmType,
  requireNetworkType,
  retentionDays,
  zonesOf,
} from './shared/new-cluster.ts';

/**
 * CloudHSM API reference, "CreateCluster". A cluster created from a backup becomes ACTIVE without
 * initialization.
 */
export const createCluster = operation('CreateCluster', {
  on: plan,
  accepts: 'all',
  readOnly: false,
  audit: [
    'BackupRetentionPolicy',
    'HsmType',
    'Mode',
    'NetworkType',
    'SourceBackupId',
    'SubnetIds',
    'TagList',
  ],
  async run(input, call, planned, parts) {
    const { backup } = planned;
    const cluster = newCluster(input, call, planned, parts);
    const counted = await parts.clusters.counted(call);
    if (counted.clusters >= MAX_CLUSTERS)
      throw invalidRequest(
        `There are ${MAX_CLUSTERS} clusters in this account and Region, which is the limit.`,
      );
    const { account, region, id, created } = cluster;
    call.record.resources.push(clusterArn(call, id));
    call.record.responseElements = { clusterId: id };
    await call.commit(
      joinChanges(
        clusterTable.insert(clusterRowId(call, id), cluster),
        counted.change,
        backup === null ? {} : recordRestore(backup, account),
        parts.timers.createCluster({ account, region, clusterId: id }, created),
      ),
    );
    return { Cluster: describeCluster(cluster, parts.host) };
  },
});

interface Plan {
  readonly id: ClusterRecord['id'];
  readonly backup: StoredBackup | null;
}

/**
 * Chooses the cluster's id, looks up the backup, and lists the permissions to check. With tags, the caller
 * also needs `cloudhsm:TagResource` (Service Authorization Reference, "Actions defined by AWS CloudHSM").
 */
async function plan(
  input: CreateClusterRequest,
  call: CloudHsmCall,
  parts: CloudHsm,
  action: string,
): Promise<Resolution<() => Plan> & { readonly journalled: readonly Target[] }> {
  const { SourceBackupId, TagList = [] } = input;
  const { targets, resolved } = await (SourceBackupId === undefined
    ? noResource(input, call, parts, action)
    : existing(backupResource, 'id')({ ...input, id: SourceBackupId }, call, parts, action));
  const id = newId('cluster');
  return {
    targets: [...targets, ...taggingTargets(clusterArn(call, id), call.account, TagList)],
    journalled: targets,
    resolved: () => ({ id, backup: resolved() }),
  };
}

function newCluster(
  input: CreateClusterRequest,
  call: CloudHsmCall,
  { id, backup }: Plan,
  parts: CloudHsm,
): ClusterRecord {
  const { HsmType, TagList = [] } = input;
  requireHsmType(HsmType);
  requireNetworkType(input.NetworkType);
  requireValidTags(TagList);
  requireValidNetworks(TagList);
  const start = chosenMode(TagList);
  const source = backup === null ? undefined : requireReady(backup);
  if (source !== undefined && start !== undefined && start !== source.start)
    throw invalidRequest(
      `The HSMs of the backup are ${source.start}, and so are those restored from it. Their administrator can ` +
        'change that afterwards: lockholm hsm mode.',
    );
  requireAnyHost(call.account, parts.host);
  const device = chosenDevice(TagList, call.account, source, parts);
  return {
    account: call.account,
    region: call.region,
    id,
    state: 'CREATE_IN_PROGRESS',
    created: call.time,
    hsmType: HsmType,
    mode: modeOf(input, source?.mode),
    // The unlock mode.
    start: start ?? source?.start ?? 'manual',
    subnets: zonesOf(call, input.SubnetIds),
    retentionDays: retentionDays(input.BackupRetentionPolicy),
    // Clusters that are restored from a backup keep the id of the original cluster as their family.
    family: source?.family ?? id,
    ...(source !== undefined && { sourceBackupId: source.id, initialization: source.initialization }),
    ...(source !== undefined && source.account !== call.account && { sourceAccount: source.account }),
    ...(device !== undefined && { device }),
    tags: TagList,
    ...recordSecretsTag(TagList, call.time),
    hsms: [],
  };
}

/**
 * Returns the change that records a restore by another account, for the custody report of the backup's owner.
 * The write also makes the commit conflict if the owner stops sharing the backup concurrently.
 */
function recordRestore(backup: StoredBackup, account: AccountId): RowsChange {
  const { account: owner, restoredBy = [] } = backup.value;
  return account === owner ? {} : putBackup(backup, { restoredBy: [...new Set([...restoredBy, account])] });
}
