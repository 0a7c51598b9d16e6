/**
 * Finds the newest backup of an HSM cluster, and checks that the user's secrets can decrypt it. This changes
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
import { Failure } from '../../terminal/failure.ts';
import type { ClusterSecrets } from './secrets.ts';

export interface OpenedBackup {
  readonly id: string;
  /** Where the backup was found, for messages. */
  readonly source: string;
  /**
   * The backup's bytes. They are undefined for HSMs on the operator's machines, because tenants can fetch
   * only the header of such a backup.
   */
  readonly blob: Buffer | undefined;
  /** The file of the recovery key that decrypted the backup. */
  readonly recoveryKeyFile?: string;
  /** The cluster's CA in PEM, checked against the secrets. */
  readonly trustAnchor: string;
  /** The IDs of the key store's KMS keys. `missingKeys` are those that the backup lacks. */
  readonly keys: readonly string[];
  readonly missingKeys: readonly string[];
}

type Found = Pick<OpenedBackup, 'id' | 'source' | 'recoveryKeyFile'> & { readonly blob: Buffer };

const FROM_ADVICE = 'name it with --from in `key-store drill`, or in `init --restore` on your own HSM host.';

/**
 * Finds and checks the newest backup. `from` is a folder of backups to use instead of the server's. Rejects
 * with a Failure if there is no backup, or if the secrets do not match it.
 */
export async function openNewestBackup(
  api: ApiClient,
  clusterId: string,
  secrets: ClusterSecrets,
  from: string | undefined,
): Promise<OpenedBackup> {
  const {
    Image: image,
    KeyIds: keys,
    NewerKeyIds,
    Problem,
  } = await api.call(model, 'GetHsmImage', { ClusterId: clusterId });
  if (from !== undefined)
    return openWhole(await findFile(api, clusterId, from, image), clusterId, secrets, keys);
  if (image === undefined || image.Target === 'folder')
    throw new Failure(
      image === undefined
        ? `The server's backup does not have ${clusterId}. ${Problem}\nTo use a copy of the folder hsm-backups, ${FROM_ADVICE}`
        : `The backups of ${clusterId} are in the --backup-folder of its machine. To use that folder, ${FROM_ADVICE}`,
    );
  const source = `the server's backup of ${new Date(image.Created).toISOString()}`;
  if (image.Target === 'recovery-key')
    return openWhole(await decryptImage(api, clusterId, image, secrets, source), clusterId, secrets, keys);
  const code = await secrets.unlockCode();
  explainingErrors(source, clusterId, () => checkBackupHeader(Buffer.from(image.Part), code));
  const { trustAnchor } = secrets;
  return { id: image.BackupId, source, blob: undefined, trustAnchor, keys, missingKeys: NewerKeyIds };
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
 * Reads the newest backup from a folder. A `--backup-folder` has a file per cluster, and a copy of
 * `hsm-backups` has a file per backup.
 */
async function findFile(
  api: ApiClient,
  clusterId: string,
  folder: string,
  image: model.HsmImage | undefined,
): Promise<Found> {
  const backups = await allPages(async (NextToken) => {
    const Filters = { clusterIds: [clusterId], states: ['READY'] };
    const page = await api.call(cloudhsm, 'DescribeBackups', { Filters, ...(NextToken && { NextToken }) });
    return [page.Backups, page.NextToken];
  });
  // Validate the ids, because they become file names.
  const ids = backups.flatMap(({ BackupId = '' }) => (isBackupId(BackupId) ? BackupId : []));
  const latest = image?.Target === 'folder' ? image.BackupId : ids[0];
  const name = [clusterId, ...ids].find((each) => existsSync(join(folder, each)));
  const id = name === clusterId ? latest : name;
  if (name === undefined || id === undefined) throw new Failure(`${folder} has no backup of ${clusterId}.`);
  return { id, source: join(folder, name), blob: await readFile(join(folder, name)) };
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
  keys: readonly string[],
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
  return {
    ...found,
    trustAnchor: backup.trustAnchor,
    keys,
    missingKeys: keys.filter((id) => !labels.has(id)),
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

/** The maximum number of key IDs in a message. */
const NAMED = 10;

/**
 * Describes which KMS keys the backup has. For a key in a hardware HSM, the backup has only a record, which
 * the HSMs need in order to use the key. Without the backup's bytes, only its age is known, which does not
 * show whether the HSMs had a key.
 */
export function keysText({ blob, keys, missingKeys: missing }: OpenedBackup, device?: string): string {
  const more = missing.length > NAMED ? ` and ${missing.length - NAMED} more` : '';
  const lacking = `${missing.length} of ${keys.length} KMS keys: ${missing.slice(0, NAMED).join(', ')}${more}`;
  const all = `every KMS key of the store (${keys.length})`;
  const has = device === undefined ? `It has ${all}.` : `This backup has the record of ${all}.`;
  const complete =
    blob === undefined ? `No KMS key of the store (${keys.length}) is newer than this backup.` : has;
  if (device === undefined) return missing.length === 0 ? complete : `It LACKS ${lacking}.`;
  const where = `The keys are only in the hardware HSM ${device}, as expected: back it up with its vendor’s tools.`;
  return missing.length === 0
    ? `${where} ${complete}`
    : `${where} The HSMs also need a record of each key, and this backup LACKS the records of ${lacking}.`;
}
