/** Builds the API's descriptions of clusters, HSMs and backups from their rows and the HSMs' live status. */

import { DEVICE_TAG } from '@lockholm/base/aws/device-tag';
import { QUORUM_TAG } from '@lockholm/base/aws/quorum-tag';
import type { Backup, Certificates, Cluster, Hsm } from '@lockholm/base/aws/shapes/cloudhsmv2';
import type { HsmHosts } from '@lockholm/keys/hsm-host/hosts';
import { revertedAdvice } from '../images/reverts.ts';
import { formatAddress } from '../machines/addresses.ts';
import type { BackupRecord } from '../model/backup.ts';
import { type ClusterRecord, type HsmRecord, membersOf } from '../model/cluster.ts';
import { backupArn, networkId } from '../model/ids.ts';
import { MODE_TAG } from '../model/tags.ts';
import { tenantHostsOf } from '../model/tenant-hosts.ts';
import { certificationOf, hasExpired } from './certificates.ts';
import { hsmProblem } from './hsm-problem.ts';
import { machinesWithSecrets, withSecretsOf } from './saved-secrets.ts';

/** Returns the API's `Cluster`. Its VPC and security group ids are synthetic. */
export function describeCluster(
  cluster: ClusterRecord,
  host: HsmHosts,
  family = withSecretsOf(cluster),
): Cluster {
  const { account, region, id } = cluster;
  const initialized = cluster.initialization !== undefined && cluster.state !== 'INITIALIZE_IN_PROGRESS';
  // A cluster from a backup has the secrets of its source, even before it has an HSM.
  const TenantHosts = cluster.hsms.length > 0 ? tenantHostsOf(cluster) : family.tenantHosts;
  const SecretsOn = machinesWithSecrets(family);
  return {
    BackupPolicy: 'DEFAULT',
    BackupRetentionPolicy: { Type: 'DAYS', Value: String(cluster.retentionDays) },
    ClusterId: id,
    CreateTimestamp: cluster.created,
    Hsms: cluster.hsms.map((hsm) => describeHsm(cluster, hsm, host)),
    HsmType: cluster.hsmType,
    SecurityGroup: networkId('sg', id),
    ...clusterState(cluster, host),
    ...(cluster.sourceBackupId !== undefined && { SourceBackupId: cluster.sourceBackupId }),
    SubnetMapping: cluster.subnets,
    VpcId: networkId('vpc', `${account}/${region}`),
    NetworkType: 'IPV4',
    Certificates: certificatesOf(cluster, initialized, host),
    TagList: tagsOf(cluster),
    Mode: cluster.mode,
    ...(TenantHosts.length > 0 && { TenantHosts }),
    ...(SecretsOn.length > 0 && { SecretsOn }),
  };
}

/**
 * Returns the API's `Hsm`. An ACTIVE HSM that has a problem is shown as DEGRADED, with advice in
 * StateMessage.
 */
export function describeHsm(cluster: ClusterRecord, hsm: HsmRecord, host: HsmHosts): Hsm {
  return {
    HsmId: hsm.id,
    ClusterId: cluster.id,
    AvailabilityZone: hsm.zone,
    SubnetId: cluster.subnets[hsm.zone],
    EniId: hsm.eniId,
    EniIp: formatAddress(cluster, hsm, host),
    HsmType: cluster.hsmType,
    ...hsmState(cluster, hsm, host),
  };
}

/**
 * Returns the cluster's tags, with the current unlock mode and quorum (the number of administrators who must
 * approve), which administrators may have changed. A quorum tag that was given to CreateCluster is dropped,
 * because only the HSMs can state a quorum.
 */
export const tagsOf = ({ tags, start, device, quorum }: ClusterRecord) => [
  ...tags
    .filter(({ Key }) => Key !== QUORUM_TAG)
    .map((tag) => (tag.Key === MODE_TAG ? { ...tag, Value: start } : tag)),
  ...(quorum ? [{ Key: QUORUM_TAG, Value: String(quorum.size) }] : []),
  // A cluster that was restored from a backup can have a hardware HSM without the tag.
  ...(device === undefined || tags.some(({ Key }) => Key === DEVICE_TAG)
    ? []
    : [{ Key: DEVICE_TAG, Value: device }]),
];

function hsmState(
  cluster: ClusterRecord,
  hsm: HsmRecord,
  host: HsmHosts,
): Pick<Hsm, 'State' | 'StateCode' | 'StateMessage'> {
  if (hsm.state === 'DELETE_IN_PROGRESS') {
    const waits = `Its deletion waits until it runs and is unlocked. If it is permanently lost: lockholm hsm mark-lost ${hsm.id}`;
    return { State: hsm.state, ...(host.state(hsm.id) !== 'active' && { StateMessage: waits }) };
  }
  const problem = hsmProblem(cluster, hsm, host);
  // A reverted HSM still serves its clients, so it is not DEGRADED.
  if (problem === undefined && hsm.revertedTo !== undefined)
    return { State: hsm.state, StateCode: 'REVERTED', StateMessage: revertedAdvice(cluster) };
  const State = hsm.state === 'ACTIVE' && problem !== undefined ? 'DEGRADED' : hsm.state;
  return { State, ...(problem !== undefined && { StateCode: problem.code, StateMessage: problem.message }) };
}

/** Whether the HSM can be used now through its HSM host (the process that runs it), such as for a backup. */
export const isUsable = (hsm: HsmRecord, host: HsmHosts): boolean =>
  hsm.state === 'ACTIVE' && host.state(hsm.id) === 'active';

/** Whether clients can use the HSM now. Unlike the HSM host, clients refuse expired certificates. */
export const isServing = (cluster: ClusterRecord, hsm: HsmRecord, host: HsmHosts): boolean =>
  isUsable(hsm, host) && !hasExpired(cluster);

/**
 * Whether the HSM has manual unlock and waits for the unlock code, which only its tenant has.
 */
export const awaitsUnlockCode = ({ start }: ClusterRecord, { id }: HsmRecord, host: HsmHosts): boolean =>
  start === 'manual' && host.state(id) === 'locked';

export const hasUsableHsm = ({ hsms }: ClusterRecord, host: HsmHosts): boolean =>
  hsms.some((hsm) => isUsable(hsm, host));

/** Returns the stored state, or DEGRADED if an active cluster has HSMs but none serves clients. */
export function clusterState(
  cluster: ClusterRecord,
  host: HsmHosts,
): { readonly State: NonNullable<Cluster['State']>; readonly StateMessage?: string } {
  const members = membersOf(cluster);
  if (
    cluster.state !== 'ACTIVE' ||
    members.length === 0 ||
    members.some((hsm) => isServing(cluster, hsm, host))
  )
    return { State: cluster.state };
  const problem = members.map((hsm) => hsmProblem(cluster, hsm, host)).find((each) => each !== undefined);
  // A cluster is not degraded while its first HSM is being created.
  if (members.every(({ state }) => state === 'CREATE_IN_PROGRESS')) return { State: cluster.state };
  return { State: 'DEGRADED', StateMessage: `No HSM is active. ${problem?.message ?? ''}`.trim() };
}

/**
 * Returns the API's `Certificates`. The two hardware certificates of AWS are left out, because there is no
 * hardware to certify.
 */
function certificatesOf(cluster: ClusterRecord, initialized: boolean, host: HsmHosts): Certificates {
  const issued = cluster.hsms.map(({ id }) => host.status(id)?.certificate ?? '').find((pem) => pem !== '');
  return {
    ...(!initialized && cluster.csr !== undefined && { ClusterCsr: cluster.csr }),
    ...(initialized &&
      cluster.initialization && { ClusterCertificate: certificationOf(cluster.initialization).certificate }),
    ...(issued !== undefined && { HsmCertificate: issued }),
  };
}

/** A backup as the API returns it. */
export function describeBackup(backup: BackupRecord): Backup {
  const { source } = backup;
  return {
    BackupId: backup.id,
    BackupArn: backupArn(backup, backup.id),
    BackupState: backup.state,
    ...(source === undefined
      ? { ClusterId: backup.clusterId }
      : {
          CopyTimestamp: source.copied,
          SourceRegion: source.region,
          SourceBackup: source.backupId,
          SourceCluster: backup.clusterId,
        }),
    CreateTimestamp: backup.created,
    ...(backup.deletion !== undefined && { DeleteTimestamp: backup.deletion }),
    NeverExpires: backup.neverExpires,
    TagList: backup.tags,
    HsmType: backup.hsmType,
    Mode: backup.mode,
  };
}
