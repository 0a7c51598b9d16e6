/**
 * Fetches the backup of an HSM cluster, and checks that the user's secrets can decrypt it. This changes
 * nothing, and calls no HSM.
 *
 * The secrets are the *unlock code*, which decrypts the HSMs' files and backups, and an administrator's
 * password. A tenant's own HSM host also encrypts its backups to a *recovery key*. The API calls a backup an
 * *image*.
 */
import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import * as cloudhsm from '@lockholm/base/aws/shapes/cloudhsmv2';
import * as model from '@lockholm/base/aws/shapes/lockholm';
import { decryptBytes } from '@lockholm/base/crypto/age';
import { assertDefined } from '@lockholm/base/ids';
import {
  checkBackup,
  checkBackupHeader,
  clusterOfBackup,
  FormatVersionError,
} from '@lockholm/keys/hsm/client/backup';
import { parseCertificate } from '@lockholm/keys/hsm/protocol/chain';
import { HsmError } from '@lockholm/keys/hsm/protocol/errors';
import type { ApiClient } from '../../client/api-client.ts';
import { allPages } from '../../client/task.ts';
import { comparisonIn, type KeyComparison, sourceText } from '../../hsm-client/backup-report.ts';
import { Failure } from '../../terminal/failure.ts';
import { withoutFileText } from './missing-keys.ts';
import type { ClusterSecrets } from './secrets.ts';

export interface OpenedBackup extends KeyComparison {
  readonly id: string;
  /** Where the backup was found, for messages. */
  readonly source: string;
  /**
   * The backup's bytes. They are undefined unless the backup is encrypted to a recovery key, or was read
   * from a folder, because tenants can fetch only the header of any other backup.
   */
  readonly blob: Buffer | undefined;
  /** The file of the recovery key that decrypted the backup. */
  readonly recoveryKeyFile?: string;
  /** The cluster's CA in PEM, checked against the secrets. */
  readonly trustAnchor: string;
  /** The KMS keys that are scheduled for deletion, and that the backup is not known to have. */
  readonly missingPendingKeys: readonly string[];
  /** If the backup is a file on one of the HSMs' machines, a zone of that machine. */
  readonly zone?: string | undefined;
}

type Found = Pick<OpenedBackup, 'id' | 'source' | 'recoveryKeyFile'> & { readonly blob: Buffer };

const FROM_ADVICE = 'name it with --from in `key-store drill`, or in `init --restore` on your own HSM host.';

/**
 * Checks the backup that the server's `report` names. `from` is a folder of backups to use instead. Rejects
 * with a Failure if there is no backup, or if the secrets do not match it.
 */
export async function openBackup(
  api: ApiClient,
  clusterId: string,
  report: model.BackupReport,
  secrets: ClusterSecrets,
  from: string | undefined,
): Promise<OpenedBackup> {
  const { Image: image } = report;
  if (from !== undefined)
    return openBestFile(await findFiles(api, clusterId, from, image), clusterId, secrets, report);
  if (image === undefined)
    throw new Failure(
      `${clusterId} has no intact backup. ${[report.Problem ?? '', ...withoutFileText(report)].join('\n')}\nTo use a copy of the folder hsm-backups, ${FROM_ADVICE}`,
    );
  const source = sourceText(image);
  if (image.Target === 'folder')
    throw new Failure(
      `The backups of ${clusterId} are in the --backup-folder of its machine. To use that folder, ${FROM_ADVICE}`,
    );
  if (image.Target === 'unreachable')
    throw new Failure(
      `${source} cannot be read now. Its machine is unreachable, or the server's backup is failing.${report.Problem === undefined ? '' : ` ${report.Problem}`}\nTo use a copy of the folder hsm-backups, ${FROM_ADVICE}`,
    );
  if (image.Target === 'recovery-key')
    return openWhole(await decryptImage(api, clusterId, image, secrets, source), clusterId, secrets, report);
  const code = await secrets.unlockCode();
  explainingErrors(source, clusterId, () => checkBackupHeader(Buffer.from(image.Part), code));
  return {
    id: image.BackupId,
    source,
    blob: undefined,
    trustAnchor: secrets.trustAnchor,
    zone: image.AvailabilityZone,
    missingPendingKeys: report.PendingDeletion?.NewerKeyIds ?? [],
    ...comparisonIn(report),
  };
}

/**
 * The most parts to download. A backup has at most 65 MiB, but a hostile server could send parts endlessly.
 */
const MAX_PARTS = 32;

async function decryptImage(
  api: ApiClient,
  ClusterId: string,
  first: model.HsmImage,
  { recoveryKeys }: ClusterSecrets,
  source: string,
): Promise<Found> {
  const key = recoveryKeys.find(({ recipient }) => recipient === first.Recipient);
  if (key === undefined)
    throw new Failure(
      `The secrets lack the recovery key of the machine of ${ClusterId}, whose public key is ${first.Recipient}.`,
    );
  const parts = [first.Part];
  for (let Offset = first.NextOffset; Offset !== undefined && parts.length < MAX_PARTS; ) {
    const { Image: next } = await api.call(model, 'GetHsmImage', { ClusterId, Offset });
    if (next?.BackupId !== first.BackupId)
      throw new Failure(`${ClusterId} was backed up again during the download: run the command again.`);
    parts.push(next.Part);
    Offset = next.NextOffset;
  }
  const blob = await decryptBytes(key.identity, Buffer.concat(parts));
  if (blob === undefined) throw new Failure(`The image of ${ClusterId} in ${source} is damaged.`);
  return { id: first.BackupId, source, blob: Buffer.from(blob), recoveryKeyFile: key.file };
}

/**
 * Lists the backups in a folder, newest first. A `--backup-folder` has a file per cluster, and a copy of
 * `hsm-backups` has a file per backup.
 */
async function findFiles(
  api: ApiClient,
  clusterId: string,
  folder: string,
  image: model.HsmImage | undefined,
): Promise<readonly Omit<Found, 'blob'>[]> {
  const backups = await allPages(async (NextToken) => {
    const Filters = { clusterIds: [clusterId], states: ['READY'] };
    const page = await api.call(cloudhsm, 'DescribeBackups', { Filters, ...(NextToken && { NextToken }) });
    return [page.Backups, page.NextToken];
  });
  // Validate the ids, because they become file names.
  const ids = backups.flatMap(({ BackupId = '' }) => (isBackupId(BackupId) ? BackupId : []));
  const latest = image?.Target === 'folder' ? image.BackupId : ids[0];
  const files = [
    ...(latest === undefined ? [] : [{ id: latest, source: join(folder, clusterId) }]),
    ...ids.map((id) => ({ id, source: join(folder, id) })),
  ].filter(({ source }) => existsSync(source));
  if (files.length === 0) throw new Failure(`${folder} has no backup of ${clusterId}.`);
  return files;
}

/**
 * Opens the newest file that has every KMS key, or else the one that lacks the fewest. The newest file must
 * open. An earlier one is skipped if it does not, for example because it needs an earlier password.
 */
async function openBestFile(
  files: readonly Omit<Found, 'blob'>[],
  clusterId: string,
  secrets: ClusterSecrets,
  report: model.BackupReport,
): Promise<OpenedBackup> {
  const countMissing = ({ missingKeys = [] }: OpenedBackup) => missingKeys.length;
  let best: OpenedBackup | undefined;
  for (const file of files) {
    try {
      const opened = await openWhole(
        { ...file, blob: await readFile(file.source) },
        clusterId,
        secrets,
        report,
      );
      if (best === undefined || countMissing(opened) < countMissing(best)) best = opened;
    } catch (error) {
      if (best === undefined || !(error instanceof Failure)) throw error;
    }
    if (best !== undefined && countMissing(best) === 0) break;
  }
  return assertDefined(best, 'backup');
}

export const isBackupId = (text: string): boolean => /^backup-[2-7a-zA-Z]{11,16}$/.test(text);

/**
 * Decrypts a complete backup, checks the CA and the password against it, and finds the KMS keys that it
 * lacks.
 */
async function openWhole(
  found: Found,
  clusterId: string,
  secrets: ClusterSecrets,
  { KeyIds: keys, IsPartial: isPartial = false, PendingDeletion: pending }: model.BackupReport,
): Promise<OpenedBackup> {
  const { source, blob } = found;
  const code = await secrets.unlockCode();
  const backup = explainingErrors(source, clusterId, () => {
    const named = clusterOfBackup(blob);
    if (named !== clusterId) throw new Failure(`${source} is a backup of ${named}, not of ${clusterId}.`);
    return checkBackup(blob, code);
  });
  // The CA in the secrets must be the backup's CA, or must have signed the cluster's certificate. The two can
  // differ after a renewal.
  const isKnown =
    backup.trustAnchor.trim() === secrets.trustAnchor.trim() ||
    isIssuedBy(backup.clusterCertificate, secrets.trustAnchor);
  if (!isKnown)
    throw new Failure(`The certificate in the secrets is not the CA of ${clusterId} in ${source}.`);
  if (!(await backup.hasPassword(secrets.user, await secrets.password())))
    throw new Failure(`The password is not the one that ${secrets.user} of ${clusterId} has in ${source}.`);
  // KMS's keys belong to the HSM user `kmsuser`, and their labels are the KMS key IDs.
  const labels = new Set(backup.keys.flatMap(({ label, owner }) => (owner === 'kmsuser' ? label : [])));
  const missing = keys.filter((id) => !labels.has(id));
  return {
    ...found,
    trustAnchor: backup.trustAnchor,
    keys,
    isPartial,
    missingKeys: isPartial && missing.length === 0 ? undefined : missing,
    missingPendingKeys: pending?.KeyIds.filter((id) => !labels.has(id)) ?? [],
  };
}

/** Whether the CA has signed the certificate. Both are PEM, and may be malformed. */
export function isIssuedBy(certificate: string, authority: string): boolean {
  try {
    return parseCertificate(certificate).verify(parseCertificate(authority).publicKey);
  } catch {
    return false;
  }
}

function explainingErrors<T>(source: string, clusterId: string, open: () => T): T {
  try {
    return open();
  } catch (error) {
    if (!(error instanceof HsmError)) throw error;
    if (error instanceof FormatVersionError)
      throw new Failure(`The backup of ${clusterId} in ${source} cannot be used: ${error.message}.`);
    throw new Failure(
      error.code === 'wrong-credential'
        ? `The unlock code is not the one that opens ${clusterId} in ${source}.`
        : `The backup of ${clusterId} in ${source} is damaged: ${error.message}.`,
    );
  }
}
