/**
 * Decides how a cluster gets its keys back, and describes what that loses. Planning changes nothing.
 *
 * If an intact HSM with every KMS key remains, only the dead and the reverted HSMs are replaced, and they get
 * their keys from that HSM. Otherwise all HSMs are replaced from one backup, because backups are never
 * merged.
 */

import type * as cloudhsm from '@lockholm/base/aws/shapes/cloudhsmv2';
import * as model from '@lockholm/base/aws/shapes/lockholm';
import { isDeadHsm } from '@lockholm/base/aws/usability';
import { type ApiClient, ApiFailure } from '../../client/api-client.ts';
import { commandLine } from '../../client/command-line.ts';
import { poll, readTaskProgress } from '../../client/task.ts';
import {
  hasCompleteHsm,
  keysText,
  namedKeys,
  pendingText,
  unreadText,
} from '../../hsm-client/backup-report.ts';
import { describeCluster, deviceOf } from '../../hsm-client/cluster-description.ts';
import { requireClusterId } from '../../hsm-client/cluster-profile.ts';
import { Failure } from '../../terminal/failure.ts';
import { backupsText, isInBackup, requireNoRelatedKeys, withoutFileText } from './missing-keys.ts';
import { isIssuedBy, type OpenedBackup, openBackup } from './open-backup.ts';
import type { ClusterSecrets } from './secrets.ts';

/** The cluster to restore, with the client and the secrets that the restore needs. */
export interface RestoreRequest {
  readonly api: ApiClient;
  readonly clusterId: string;
  readonly secrets: ClusterSecrets;
  /**
   * For the replacement of a machine, the ids of its HSMs, which the caller marks as lost. Any other
   * unreachable HSM is then expected to return.
   */
  readonly lost?: readonly string[];
  /** The ids of the HSMs that this client has refused to unlock, because it has seen newer files. */
  readonly refused?: readonly string[];
  /** The backup that the owner has chosen. */
  readonly backupId?: string | undefined;
  /** A folder of backups to use instead of the server's. */
  readonly from?: string | undefined;
}

/** The state of a cluster's HSMs, and the server's comparison of its keys. */
export interface Diagnosis extends RestoreRequest {
  /** The cluster before any HSM was replaced. */
  readonly cluster: cloudhsm.Cluster;
  /** The ids of the HSMs that the server or this client has found to be reverted, and that are not dead. */
  readonly reverted: readonly string[];
  /** The HSMs to remove first. */
  readonly replaced: readonly cloudhsm.Hsm[];
  /** Undefined if it could not be read, which is tolerated only while an HSM with keys remains. */
  readonly report: model.BackupReport | undefined;
  /** Whether the keys must come from the backup that `report` names. */
  readonly needsBackup: boolean;
}

export interface RestorePlan extends Omit<Diagnosis, 'needsBackup'> {
  /** The backup to restore. It is undefined if an HSM with the keys remains. */
  readonly backup: OpenedBackup | undefined;
}

/** The goal of a run, saved so that an interrupted run can be resumed. */
export interface Progress {
  /** The number of HSMs that the cluster should have. */
  readonly hsms: number;
  /** Whether the key store needs a new password. */
  readonly reconnects: boolean;
  /** Set once an HSM has been created from a backup. */
  readonly isRestored?: boolean;
}

export const taskOf = (clusterId: string): string => `the cluster ${clusterId}`;

export const isActivated = ({ State }: cloudhsm.Cluster): boolean =>
  State === 'ACTIVE' || State === 'DEGRADED';

export const isUnreachable = ({ StateCode }: cloudhsm.Hsm): boolean => StateCode === 'MACHINE_UNAVAILABLE';

/** Whether an HSM has no keys, because it was zeroized, or has never received any. */
const isEmpty = ({ State, StateCode }: cloudhsm.Hsm): boolean =>
  StateCode === 'ZEROIZED' ||
  (State === 'CREATE_IN_PROGRESS' && (StateCode === 'JOINING' || StateCode === 'PROCESS_FAILED'));

/** Reads the server's comparison. It resolves with the error if the server refuses the call. */
export const readReport = (api: ApiClient, ClusterId: string, BackupId?: string) =>
  api.call(model, 'GetHsmImage', { ClusterId, ...(BackupId && { BackupId }) }).catch((error: unknown) => {
    if (error instanceof ApiFailure) return error;
    throw error;
  });

/** Returns the diagnosis by which only the dead and the reverted HSMs are replaced. */
const keepingHsms = (diagnosis: Omit<Diagnosis, 'replaced' | 'needsBackup'>): Diagnosis => ({
  ...diagnosis,
  replaced: (diagnosis.cluster.Hsms ?? []).filter(
    ({ HsmId = '', StateCode }) => isDeadHsm(StateCode) || diagnosis.reverted.includes(HsmId),
  ),
  needsBackup: false,
});

/** How long two active HSMs may take to connect to each other. */
const MEETING_MS = 15_000;

/**
 * Reads the server's comparison, and then the cluster. If only some active HSMs are known to be reverted, it
 * waits until they have met the others. Either the reverted ones then halt, or the others prove reverted too.
 */
export async function readSettled({ api, clusterId, backupId, refused = [] }: RestoreRequest) {
  const patience = performance.now() + MEETING_MS;
  const read = async () => {
    // Compare first, because an HSM notices altered files when it lists its keys.
    const answer = await readReport(api, requireClusterId(clusterId), backupId);
    const cluster = await describeCluster(api, clusterId);
    const found = [...refused, ...((answer instanceof ApiFailure ? undefined : answer.RevertedHsmIds) ?? [])];
    const isReverted = ({ HsmId = '', StateCode }: cloudhsm.Hsm) =>
      StateCode === 'REVERTED' || (found.includes(HsmId) && !isDeadHsm(StateCode));
    const { Hsms = [] } = cluster;
    const active = Hsms.filter(({ State }) => State === 'ACTIVE');
    const isSettled = active.every(isReverted) || !active.some(isReverted) || performance.now() > patience;
    return { answer, cluster, reverted: Hsms.filter(isReverted).map(({ HsmId = '' }) => HsmId), isSettled };
  };
  return poll(read, ({ isSettled }) => (isSettled ? undefined : 'The HSMs are comparing their states.'));
}

/** Finds out which HSMs must be replaced, and from which backup. Rejects with a Failure. */
export async function diagnose(request: RestoreRequest): Promise<Diagnosis> {
  const { api, clusterId, lost, backupId, from } = request;
  const { answer, cluster, reverted } = await readSettled(request);
  if (!isActivated(cluster))
    throw new Failure(`The cluster ${clusterId} is ${cluster.State}, so it has no keys.`);
  const hsms = (cluster.Hsms ?? []).filter(({ HsmId = '' }) => !lost?.includes(HsmId));
  const isHolder = (hsm: cloudhsm.Hsm): boolean =>
    isUnreachable(hsm)
      ? lost !== undefined
      : !isDeadHsm(hsm.StateCode) && !isEmpty(hsm) && hsm.State !== 'DELETE_IN_PROGRESS';
  const hasHolder = hsms.some((hsm) => isHolder(hsm) && !reverted.includes(hsm.HsmId ?? ''));
  if (answer instanceof ApiFailure && (!hasHolder || backupId !== undefined)) throw answer;
  const report = answer instanceof ApiFailure ? undefined : answer;
  // The restore of a machine is not refused, because the advice on a related cluster can lead to that very
  // restore. Its plan names the related cluster instead.
  if (backupId === undefined && lost === undefined) await requireNoRelatedKeys(api, clusterId, report);
  const diagnosis = { ...request, cluster, report, reverted };
  if (!hasHolder) return { ...diagnosis, replaced: hsms, needsBackup: true };
  const isResumed = (await readTaskProgress<Progress>(api, taskOf(clusterId)))?.isRestored === true;
  const isLacking = !isResumed && report !== undefined && report.HsmMissingKeyIds.length > 0;
  if (backupId !== undefined && !isLacking && !isResumed)
    throw new Failure(
      `The HSMs of ${clusterId} are not known to lack a KMS key, so ${backupId} is not restored. To use that backup, create a cluster from it: docs/reference/hsm.md#restore-a-cluster-from-an-older-backup`,
    );
  if (!isLacking || (from === undefined && !isInBackup(report))) return keepingHsms(diagnosis);
  // The backup that lacks the fewest keys may be one of these very HSMs. An alternative has a key they lack.
  const better = backupId === undefined ? report.Alternatives?.[0]?.BackupId : undefined;
  const other = better && (await api.call(model, 'GetHsmImage', { ClusterId: clusterId, BackupId: better }));
  return { ...diagnosis, ...(other && { report: other }), replaced: hsms, needsBackup: true };
}

/** Opens the backup that is needed, if any, and checks the secrets. Rejects with a Failure. */
export async function planRestore(diagnosis: Diagnosis): Promise<RestorePlan> {
  const { needsBackup, ...plan } = diagnosis;
  const { api, clusterId, cluster, secrets, report, replaced, from } = plan;
  const backup = needsBackup && report ? await openBackup(api, clusterId, report, secrets, from) : undefined;
  // Intact HSMs are not replaced from a folder whose backups lack the same keys.
  const isNoBetter =
    plan.reverted.length === 0 && report?.HsmMissingKeyIds.every((id) => backup?.missingKeys?.includes(id));
  if (from !== undefined && isNoBetter && replaced.some(({ State }) => State === 'ACTIVE'))
    return planRestore(keepingHsms(diagnosis));
  const certificate = cluster.Certificates?.ClusterCertificate ?? '';
  if (backup?.blob === undefined && !isIssuedBy(certificate, secrets.trustAnchor))
    throw new Failure(`The certificate in the secrets is not the CA that ${clusterId} has now.`);
  return { ...plan, backup };
}

/** Returns the id of a backup that the plan passes over, although it may have further keys. */
const unreadBackupOf = ({ backup, report, from }: RestorePlan): string | undefined =>
  backup !== undefined && from === undefined ? report?.UnreadBackupId : undefined;

/** Whether the plan removes an HSM that may hold keys, or restores a backup that may lack keys. */
export const needsConfirmation = (plan: RestorePlan): boolean =>
  !plan.replaced.every(isEmpty) ||
  (plan.backup !== undefined && plan.backup.missingKeys?.length !== 0) ||
  (plan.backup?.missingPendingKeys.length ?? 0) > 0 ||
  unreadBackupOf(plan) !== undefined;

/** Describes which HSMs are removed, where the cluster's keys will come from, and which keys are lost. */
export function planText(plan: RestorePlan): string {
  const { clusterId, cluster, replaced, backup, report } = plan;
  const removals = replaced.map((hsm) => removalText(hsm, plan));
  if (backup === undefined) {
    const missing = report?.HsmMissingKeyIds ?? [];
    const doubt =
      missing.length > 0
        ? ` They LACK the KMS keys ${namedKeys(missing)}.`
        : ' They are NOT CHECKED for the KMS keys.';
    const keys = hasCompleteHsm(cluster.Hsms ?? [], report) ? '' : doubt;
    const pending = pendingText('They lack', report?.PendingDeletion?.HsmMissingKeyIds);
    return [...removals, `${clusterId} gets its keys from the HSMs that are left.${keys}${pending}`].join(
      '\n',
    );
  }
  const others = report?.Alternatives?.filter(({ BackupId }) => BackupId !== backup.id) ?? [];
  const unread = unreadBackupOf(plan);
  const pending = pendingText('It is not known to have', backup.missingPendingKeys);
  return [
    ...removals,
    `${clusterId} will be restored from ${backup.source}. ${keysText(backup, deviceOf(cluster))}${pending}`,
    'The HSMs’ users, passwords and other keys return to their state in that backup: later ones are lost, and deleted ones come back.',
    ...(plan.reverted.length > 0 ? acceptanceText(plan) : []),
    ...(unread === undefined ? [] : [`${unreadText(unread)} If that is temporary, wait instead.`]),
    ...(others.length > 0 && backup.missingKeys?.length ? [`Other backups:\n${backupsText(others)}`] : []),
    ...(report && backup.missingKeys?.length ? withoutFileText(report) : []),
    ...(backup.missingKeys?.length === 0 ? [] : relatedText(plan)),
  ].join('\n');
}

/** Offers to keep reverted HSMs, and warns if the backup is older still. */
const acceptanceText = ({ report, from }: RestorePlan): readonly string[] => [
  ...(report?.IsOlderThanHsms && from === undefined ? ['That backup is OLDER than the reverted HSMs.'] : []),
  'To keep the HSMs as they are, and give up their lost changes, run `key-store restore` with --accept-reverted instead.',
];

/** Names the related cluster that has or may have a missing key, if there is one. */
function relatedText({ api, clusterId, report }: RestorePlan): readonly string[] {
  if (report?.Related === undefined) return [];
  const { ClusterId, IsChecked } = report.Related;
  return [
    `The related cluster ${ClusterId} ${IsChecked ? 'has' : 'may have'} a KMS key that the HSMs lack. For the steps to use that cluster instead: ${commandLine(api.target, 'key-store', 'restore', clusterId)}`,
  ];
}

function removalText(hsm: cloudhsm.Hsm, { reverted }: RestorePlan): string {
  const { HsmId = '', State, StateCode } = hsm;
  if (isEmpty(hsm)) return `${HsmId} has no keys, and will be deleted.`;
  if (reverted.includes(HsmId) && !isUnreachable(hsm))
    return `${HsmId} was reverted to an earlier state. It will be ${State === 'ACTIVE' ? 'backed up, and then ERASED' : 'ERASED without a backup'}.`;
  if (State === 'ACTIVE') return `${HsmId} lacks KMS keys. It will be backed up, and then ERASED.`;
  if (isUnreachable(hsm))
    return `${HsmId} is unreachable, and will be marked as LOST. If its machine is only switched off, start it instead.`;
  if (StateCode === 'FILES_MISSING')
    return `The files of ${HsmId} are missing, and it will be DELETED. If they are only misplaced, put them back instead.`;
  return `${HsmId} is ${StateCode === 'HALTED' ? 'halted' : 'not usable'}, and will be ERASED without a backup. If you can put back its files as they were, do that instead, and restart Lockholm on its machine.`;
}
