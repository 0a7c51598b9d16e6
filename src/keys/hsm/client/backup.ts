/**
 * Verifies an HSM backup on its owner's machine, using the unlock code, the secret with which the owner
 * unlocks the cluster. The CLI does this before a restore and in a restore drill. No function here returns
 * key material.
 */
import { openBackup, parseBackup } from '../backup/backup.ts';
import { readBackupHeader } from '../backup/header.ts';
import { certificationOf } from '../cluster-key.ts';
import { decodeValue, type KindName, kinds, type ValueOf } from '../files/objects.ts';
import { HsmError } from '../protocol/errors.ts';
import { isPassword, isRandomPassword } from '../users/passwords.ts';
import { openBackupKey } from './unlock.ts';

export { FormatVersionError } from '../protocol/format-version.ts';

export interface CheckedHeader {
  readonly clusterId: string;
  /** The certificate with which the original cluster was initialized, in PEM. Restored clusters keep it. */
  readonly clusterCertificate: string;
}

export interface CheckedBackup extends CheckedHeader {
  /** The labels of its keys, with their owners. */
  readonly keys: readonly { readonly label: string; readonly owner: string }[];
  /** The CA that the cluster has now, in PEM. */
  readonly trustAnchor: string;
  hasPassword(user: string, password: string): Promise<boolean>;
}

/**
 * Checks that the unlock code opens the key in a header. Throws HsmError `wrong-credential`, `untrusted` or
 * `refused`.
 */
export function checkBackupHeader(bytes: Buffer, code: string): CheckedHeader {
  const { header } = readBackupHeader(bytes, () => undefined);
  openBackupKey(header, code);
  return { clusterId: header.clusterId, clusterCertificate: header.clusterCertificate };
}

/** Returns the id of the cluster that a backup names, unverified. Throws HsmError `refused`. */
export const clusterOfBackup = (blob: Buffer): string => parseBackup(blob).header.clusterId;

/** Decrypts a whole backup, and erases the plaintext. Throws like `checkBackupHeader`, or `tampered`. */
export function checkBackup(blob: Buffer, code: string): CheckedBackup {
  const sealed = parseBackup(blob);
  const changes = openBackup(sealed, openBackupKey(sealed.header, code));
  const objects = <K extends KindName>(name: K): ReadonlyMap<string, ValueOf<K>> =>
    new Map(
      changes
        .filter(({ kind }) => kind === kinds[name].number)
        .map(({ id, content }) => [id, decodeValue(name, content)]),
    );
  try {
    const cluster = objects('cluster').get('cluster');
    const users = objects('user');
    if (cluster === undefined) throw new HsmError('refused', 'the backup does not contain a cluster');
    return {
      clusterId: sealed.header.clusterId,
      clusterCertificate: sealed.header.clusterCertificate,
      keys: [...objects('key').values()].map(({ label, owner }) => ({ label, owner })),
      trustAnchor: certificationOf(cluster).trustAnchor,
      async hasPassword(name, password) {
        const user = users.get(name);
        return user !== undefined && (isRandomPassword(password, user) || isPassword(password, user));
      },
    };
  } finally {
    for (const { content } of changes) content.fill(0);
  }
}
