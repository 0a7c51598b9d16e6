/**
 * Implements `lockholm serve --check`, which finds problems that would stop a start. It reads the files that
 * the settings name. It changes nothing, and so can run beside the server.
 */

import { spawnSync } from 'node:child_process';
import { accessSync, constants, existsSync, statSync } from 'node:fs';
import { isReplacing } from '@lockholm/backup/inspect';
import { messageOf } from '@lockholm/base/errors';
import { databasePath, pendingRestorePath } from '@lockholm/base/files/data-files';
import { authoritiesFile, type TrustSource } from '@lockholm/base/files/trust/material';
import { hardened } from '@lockholm/base/processes/hardening';
import { quoteForShell } from '@lockholm/base/text/printable';
import { refuseUnknownSeal } from '@lockholm/keys/seal/unknown-version';
import { describeMissingNames, findMissingNames } from '@lockholm/operator/tls/server-names';
import { findAuthorityProblem } from '@lockholm/operator/tls/settle-authority';
import { checkServerFiles } from '@lockholm/operator/tls/tls';
import { checkKeyHosts, checkStoreHosts } from '@lockholm/operator/unlisted-hosts';
import { loadProfile } from '@lockholm/platform/bucket/profile';
import { isBucketUrl } from '@lockholm/platform/bucket/settings';
import { parsePostgresUrl, trustSourcesOf } from '@lockholm/platform/database/postgres/address';
import { requireSpaceForCopy } from '@lockholm/platform/database/rebuild-space';
import { openUnverifiedRows } from '@lockholm/platform/database/sqlite/inspect';
import { remoteHsmHosts } from '@lockholm/settings/hsm-hosts';
import { withIssuerKeys } from '@lockholm/settings/issuer-files';
import { namedFiles, type Settings } from '@lockholm/settings/settings';
import { requireVolumeHostId } from './machine-id.ts';
import { checkEveryStart, checkRepository, checkSeal, requireWholeFolder } from './preflight.ts';

/**
 * Returns what is wrong, as advice for the operator. It contacts no PostgreSQL server, bucket or host, and
 * tries no port.
 */
export async function findStartProblems(settings: Settings, config?: string): Promise<readonly string[]> {
  const { data, store } = settings;
  const files = [...namedFiles(settings), ...remoteHsmHosts(settings).map(({ key }) => key)];
  if (settings.keyHost !== null) files.push(settings.keyHostKey);
  const checks: readonly (() => unknown)[] = [
    () => checkEveryStart(settings, 'check'),
    () => store === null && requireWholeFolder(settings, config),
    () => store === null && requireSpaceForCopy(databasePath(data)),
    () => checkSeal(settings),
    () => checkServerFiles(settings),
    ...trustSourcesIn(settings).map((source) => () => requireUsable(source)),
    () => checkCredentials(settings.objects, settings.objectsCredentials),
    () => checkCredentials(settings.backup, settings.backupCredentials),
    () => settings.tls === 'auto' && requireAuthority(data),
    () => checkRepository(settings),
    () => withIssuerKeys(settings),
    ...files.map((path) => () => requireReadable(path, data)),
  ];
  const results = await Promise.allSettled(checks.map(async (check) => check()));
  return results.flatMap((result) => (result.status === 'rejected' ? messageOf(result.reason) : []));
}

/** Returns the sources of the CAs that the settings name, and of the certificate for the database. */
function trustSourcesIn({ objectsCa, backupCa, attestationRoots, store }: Settings): TrustSource<unknown>[] {
  const files = {
    '--objects-ca': objectsCa,
    '--backup-ca': backupCa,
    '--attestation-roots': attestationRoots,
  };
  const postgres = store === null ? undefined : trustSourcesOf(parsePostgresUrl(store));
  return [
    ...Object.entries(files).map(([setting, path]) => (path ? authoritiesFile(setting, path) : undefined)),
    postgres?.ca,
    postgres?.client,
  ].filter((source) => source !== undefined);
}

function requireUsable(source: TrustSource<unknown>): void {
  try {
    source.check(source.read());
  } catch (cause) {
    throw new Error(`${source.name} cannot be used: ${messageOf(cause)}`, { cause });
  }
}

/** Rejects if a bucket's credentials file has no access key. */
async function checkCredentials(url: string | null, credentials: string | null): Promise<void> {
  if (url !== null && isBucketUrl(url) && credentials !== null) await loadProfile({ url, credentials });
}

/** Rejects if the key of the local CA is lost. The first start after a restore writes that key itself. */
async function requireAuthority(data: string): Promise<void> {
  if (existsSync(pendingRestorePath(data)) || isReplacing(data)) return;
  const find = async () => {
    using rows = openUnverifiedRows(databasePath(data), true);
    return await findAuthorityProblem(data, rows);
  };
  // A new server has no database, and `findStartWarnings` reports one that cannot be read.
  const problem = await find().catch(() => undefined);
  if (problem !== undefined) throw new Error(problem);
}

/** Something that does not stop a start, but would not work after it. */
export interface StartWarning {
  /** Whether clients would lose something that they use, or the check could not rule that out. */
  readonly isInUse: boolean;
  readonly advice: string;
}

/** Returns what the settings would leave unusable. It reads the database, and contacts the OIDC issuers. */
export async function findStartWarnings(settings: Settings): Promise<readonly StartWarning[]> {
  const unlisted = await Promise.all([checkStoreHosts(settings), checkKeyHosts(settings)]);
  const names = await findMissingNames(settings);
  const advice = `${describeMissingNames(names)} To create it: lockholm admin ca replace --data ${quoteForShell(settings.data)}`;
  return [...unlisted.flat(), ...(names.length > 0 ? [{ isInUse: true, advice }] : [])];
}

/**
 * A script that tests whether a user can read a file. The option `uid` of `spawnSync` would drop the user's
 * other groups, such as ssl-cert. A user without a name has no other groups.
 */
const READ_AS_USER = `const [uid, gid, path] = process.argv.slice(1);
try { process.initgroups(+uid, +gid); } catch { process.setgroups([]); }
process.setgid(+gid);
process.setuid(+uid);
fs.accessSync(path, fs.constants.R_OK);`;

/**
 * Throws unless the server's user can read the file. Root can read every file, so as root the check is
 * repeated as the server's user, who owns the data folder.
 */
export function requireReadable(path: string, data: string): void {
  accessSync(path, constants.R_OK);
  const owner = process.getuid?.() === 0 ? statSync(data, { throwIfNoEntry: false }) : undefined;
  if (owner === undefined || owner.uid === 0) return;
  const { uid, gid } = owner;
  const args = ['--eval', READ_AS_USER, `${uid}`, `${gid}`, path];
  if (spawnSync(process.execPath, hardened(args)).status === 0) return;
  throw new Error(
    `The server's user cannot read ${path}. Check the folders above it, and run: chown ${uid} ${quoteForShell(path)}`,
  );
}

/** Returns why a key, HSM or volume host could not start on its data folder and seal. */
export function findHostProblems(settings: Settings): readonly string[] {
  try {
    refuseUnknownSeal(settings.seal);
    requireVolumeHostId(settings.data);
    return [];
  } catch (error) {
    return [messageOf(error)];
  }
}
