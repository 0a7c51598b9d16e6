/**
 * The checks of `lockholm doctor` for the data, the seal and the backups. The data must survive the loss of a
 * disk, and a copy of one disk must not be enough to decrypt it.
 *
 * The *recovery folder* holds what a restore needs besides the backup, such as copies of the seal and the
 * configuration file. Its disk is normally disconnected and kept in a safe.
 */

import { existsSync, readFileSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { DAY_MS } from '@lockholm/base/clock';
import { isInMemory, shareDisk } from '@lockholm/base/files/disks';
import { readCredentialFile } from '@lockholm/base/files/text-file';
import { FIRST_ACCOUNT } from '@lockholm/base/ids';
import { counted } from '@lockholm/base/text/counted';
import { holdersIn } from '@lockholm/custody-report/sources/records/off-site-backup';
import { openingSlots, otherSeals, type SealState } from '@lockholm/keys/seal/state';
import { authorityPath } from '@lockholm/operator/tls/authority-files';
import { COMPANY } from '@lockholm/platform/auth/accounts';
import { credentialsIn, parseSection } from '@lockholm/platform/bucket/aws-files';
import { isBucketUrl } from '@lockholm/platform/bucket/settings';
import { readLastDrill } from '@lockholm/server/drill-record';
import type { Settings } from '@lockholm/settings/settings';
import { callOperator } from '../../client/operator-client.ts';
import { findDataBeside } from '../../installation/data-disk.ts';
import { quoteForShell } from '../../terminal/output.ts';
import {
  type Check,
  type Finding,
  fault,
  NEEDS_SERVER,
  note,
  PASSED,
  passUnless,
  problem,
  skipped,
} from '../check.ts';
import type { DoctorContext } from '../examine.ts';
import {
  compareCopies,
  compareSealCopy,
  copyCommand,
  findMissingSecrets,
  isProvedByDrill,
  renewSealCommand,
  whyNotCompared,
} from '../recovery-copies.ts';
import { oldBackups } from './old-backups.ts';

/** The longest acceptable time since the last restore drill. */
const DRILL_DAYS = 90;
const ON_FIRST_NODE = skipped(
  'Only the node that runs drills can check this.',
  'lockholm doctor  # on that node',
);

/**
 * Whether a copy of the disk is enough to unseal with this slot, which is one of the seal's unseal methods.
 * That is assumed of every method except a quorum of people, unless the operator has declared it with
 * `--off-disk`.
 */
const unsealsFromDiskAlone = ({
  Kind,
  OffDisk,
}: {
  readonly Kind: string;
  readonly OffDisk: boolean;
}): boolean => Kind !== 'quorum' && !OffDisk;

/** Checks that no seal that unseals without people is on the same disk as the data or the backup. */
const seal: Check = ({ seals, settings, command, set }) => {
  if (seals.length === 0) return fault(`${settings.seal} cannot be read.`, command('serve', '--check'));
  const files = seals.flatMap((state) => [
    { Path: state.Path, Slots: openingSlots({ ...state, Retired: [], Copies: [] }) },
    ...otherSeals(state),
  ]);
  const paths = new Set(
    files.filter(({ Slots }) => Slots.some(unsealsFromDiskAlone)).map(({ Path }) => Path),
  );
  const findings = [...paths].map((path) => {
    const folder = findDataBeside(path, settings);
    const isPresent = seals.some(({ Path }) => Path === path);
    const fix = isPresent
      ? `mv ${quoteForShell(path)} /OTHER-DISK/seal && ${set('seal=/OTHER-DISK/seal')}`
      : `mv ${quoteForShell(path)} /REMOVABLE-DISK/`;
    return (
      folder !== undefined &&
      problem(
        `${path} is on the same disk as ${folder}, so a copy of that disk has both.`,
        fix,
        isPresent ? undefined : 'earlier',
      )
    );
  });
  return passUnless(...findings);
};

/** Returns a problem that the setting `allow-single-disk` accepts. */
const sharedDisk = ({ allowSingleDisk }: Settings, text: string, fix: string): Finding => ({
  ...problem(text, fix),
  ...(allowSingleDisk === 'yes' && { Level: 'accepted' }),
});

/** Checks that the recovery folder has a current copy of the seal, on a disk of its own. */
const sealCopy: Check = (doctorContext) => {
  const { settings, set } = doctorContext;
  const { seal: path, recoveryFolder: folder } = settings;
  const name = set('recovery-folder=/REMOVABLE-DISK');
  if (folder === null)
    return problem(
      'No copy of the seal is known. Without the seal, no backup can be restored.',
      `cp ${existsSync(path) ? quoteForShell(path) : '/PATH/OF/SEAL'} /REMOVABLE-DISK/seal && ${name}`,
      'none',
    );
  const copy = join(folder, 'seal');
  if (!existsSync(copy))
    return doctorContext.isAnotherNode ? ON_FIRST_NODE : checkAbsentCopy(doctorContext, copy);
  // Do not move ca.pem, which has no secret. The root user's AWS profile refers to it by its path.
  const secrets = `find ${quoteForShell(folder)} -maxdepth 1 -type f ! -name ca.pem`;
  const move = `${secrets} -exec mv -t /REMOVABLE-DISK {} + && ${name}`;
  const beside = findDataBeside(copy, settings) ?? (shareDisk(copy, path) ? dirname(path) : undefined);
  return passUnless(
    compareSealCopy(settings, copy),
    beside !== undefined && sharedDisk(settings, `${copy} is on the same disk as ${beside}.`, move),
    isInMemory(copy) && problem(`${copy} is in memory, and a reboot erases it.`, move, 'in-memory'),
  );
};

/** Checks the recovery folder's copies of files, of the local CA and of the root access keys. */
const recoveryCopies: Check = async (doctorContext) => {
  const { settings, file, status } = doctorContext;
  const { recoveryFolder: folder } = settings;
  if (folder === null) return skipped('No recovery folder is configured.');
  const obstacle = whyNotCompared(settings, folder, file);
  if (obstacle !== undefined) return skipped(obstacle);
  return passUnless(
    ...compareCopies(settings, folder, file),
    ...findMissingSecrets(folder, status?.HsmClusters ?? []),
    settings.tls === 'auto' && evaluateAuthorityCopy(folder, authorityPath(settings.data)),
    ...(await evaluateRootKeys(doctorContext, join(folder, 'credentials'))),
  );
};

/** The root profiles that `lockholm init` writes into the recovery folder, with their accounts. */
const ROOT_PROFILES = [
  { profile: 'default', account: FIRST_ACCOUNT },
  { profile: COMPANY, account: COMPANY },
];

/** Evaluates the root access keys in the recovery folder's credentials file, which emergency access needs. */
async function evaluateRootKeys({ settings, status, kind, command }: DoctorContext, path: string) {
  const text = kind === undefined && existsSync(path) ? await readCredentialFile(path) : '';
  const saved = ROOT_PROFILES.flatMap((each) => {
    const id = credentialsIn(parseSection(text, each.profile))?.accessKeyId;
    return id === undefined ? [] : { ...each, id };
  });
  if (saved.length === 0) return [];
  if (status === undefined) return [skipped(`Only a running server can check the access keys in ${path}.`)];
  const { AccessKeys } = await callOperator(settings.data, 'ListAccessKeys', {});
  return saved.flatMap(({ profile, account, id }) => {
    const key = AccessKeys.find(({ AccessKeyId }) => AccessKeyId === id);
    if (key?.Status === 'Active') return [];
    return problem(
      `The root access key of the profile ${profile} in ${path} is deactivated or deleted, so it gives no emergency access. Create a new one, and put its ID and secret into that profile:`,
      command('account', 'create-access-key', key?.AccountId ?? account),
      `access-key-${profile}`,
    );
  });
}

/** Evaluates the copy of the local CA's certificate, which the root user's profile trusts. */
function evaluateAuthorityCopy(folder: string, path: string) {
  const copy = join(folder, 'ca.pem');
  if (!existsSync(path)) return false;
  const renew = copyCommand(path, copy);
  if (!existsSync(copy))
    return (
      existsSync(join(folder, 'credentials')) &&
      problem(`${copy} is missing, and the profile in that folder needs it.`, renew, 'ca')
    );
  return (
    !readFileSync(path).equals(readFileSync(copy)) &&
    fault(`${copy} is not the present CA, which the profile in that folder needs.`, renew)
  );
}

/** Whether the seal was rotated, or its unseal methods were changed, since it was created. */
const hasChanged = ({ Generation, Slots, RemovedSlots }: SealState): boolean =>
  Generation > 1 || Slots.length + RemovedSlots.length > 1;

/**
 * Checks the seal's copy while its disk is disconnected, as is normal for a disk in a safe. Only a restore
 * drill with that copy proves that the copy is current.
 */
async function checkAbsentCopy({ settings, seals, command }: DoctorContext, copy: string) {
  if (await isProvedByDrill(settings, copy)) return PASSED;
  const prove = command('backup', 'drill', '--seal', copy);
  return seals.some(hasChanged)
    ? fault(
        'The seal has changed, and its copy may be outdated. Connect its disk:',
        `${renewSealCommand(settings, copy)} && ${prove}`,
      )
    : skipped(`${copy} is not connected, and the last drill did not prove it.`, prove);
}

const backup: Check = ({ settings, set }) => {
  const { backup: path, data, store } = settings;
  const fix = `lockholm backup init /OTHER-DISK/backup && ${set('backup=/OTHER-DISK/backup')}`;
  if (path === null) return problem('There is no backup.', fix, 'none');
  if (isBucketUrl(path))
    return skipped('The backup is in a bucket, so its disks cannot be compared with the server’s.');
  if (isInMemory(path)) return problem(`${path} is in memory, and a reboot erases it.`, fix, 'in-memory');
  if (store === null && shareDisk(path, data))
    return sharedDisk(settings, `${path} is on the same disk as the data.`, fix);
  return existsSync(path) ? PASSED : skipped(`${path} does not exist, or this user cannot read it.`);
};

/**
 * Checks that an off-site backup is declared. The server cannot see the backup machine, so this check never
 * passes. It gives a note if there is no declaration, and is skipped otherwise.
 */
const offSiteBackup: Check = ({ settings: { backup: path, facts }, command }) => {
  if (path === null) return skipped('There is no backup to copy off-site.');
  if (holdersIn(facts).length > 0)
    return skipped(
      'An off-site copy is declared, but this server cannot verify it.',
      'lockholm doctor  # on the backup machine',
    );
  return note(
    'Root on this machine can erase the data and its backup. Set up an off-site backup: docs/operations/off-site-backups.md',
    isBucketUrl(path)
      ? `${command('custody', 'declare', '--off-site-backup', 'NAMES')}  # before the first pull`
      : 'lockholm init --as off-site-backup  # on another machine',
  );
};

/** Checks that HSM keys are backed up. Its findings are notes, because only the HSMs' owner can fix them. */
const hsmBackup: Check = (doctorContext) => {
  if (doctorContext.status === undefined) return NEEDS_SERVER;
  const { HsmClusters, KeyStores, Backup } = doctorContext.status;
  if (HsmClusters.length === 0) return skipped('There are no HSM clusters.');
  const unsent = HsmClusters.flatMap(({ ClusterId, NotSent }) => {
    const store = KeyStores.find((each) => each.ClusterId === ClusterId);
    const name = store
      ? `key store ${store.CustomKeyStoreName} of ${store.AccountId} (${ClusterId})`
      : ClusterId;
    return NotSent === undefined ? [] : `No backup of this server has the keys of ${name}. ${NotSent}`;
  });
  const full = KeyStores.filter(({ RefusesNewKeys }) => RefusesNewKeys).map(
    ({ CustomKeyStoreName, AccountId }) =>
      `The key store ${CustomKeyStoreName} of ${AccountId} cannot take new keys, which needs two active HSMs in different zones.`,
  );
  return passUnless(
    Backup.Repository === undefined && skipped('The server has no backup.'),
    ...[...unsent, ...full].map((text) => note(text, doctorContext.command('status'))),
  );
};

const drill: Check = async ({ settings, seals, command, isAnotherNode }) => {
  if (isAnotherNode) return ON_FIRST_NODE;
  const last = await readLastDrill(settings.data);
  const again = (reason: string, cause?: string) => problem(reason, command('backup', 'drill'), cause);
  if (last?.repository !== settings.backup)
    return again('No drill has shown that this backup can be restored.');
  if (!last.passed) return fault('The last drill failed.', command('backup', 'drill'));
  if (Math.abs(Date.now() - last.time) > DRILL_DAYS * DAY_MS)
    return again(`There was no drill in the last ${DRILL_DAYS} days.`);
  const isOutdated = seals.some(({ Rotated }) => Rotated !== undefined && Date.parse(Rotated) > last.time);
  if (isOutdated) return again('The seal was rotated after the last drill.', 'rotated');
  if (last.milliseconds === undefined) return PASSED;
  const minutes = counted(Math.ceil(last.milliseconds / 60_000), 'minute', 'minutes');
  return { Level: 'ok', Detail: `Expect a restore to take up to ${minutes}, as the last drill did.` };
};

const dataFolder: Check = ({ settings: { data, store, backup }, set, command }) => {
  if (!existsSync(data)) {
    if (store !== null) return skipped(`${data} does not exist yet.`);
    return backup === null
      ? fault(`${data} does not exist.`, 'lockholm init')
      : fault(
          `${data} does not exist. Mount its disk, or if that is lost, restore the backup.`,
          command('backup', 'restore', backup, '--data', data),
        );
  }
  const path = quoteForShell(data);
  return passUnless(
    (statSync(data).mode & 0o077) !== 0 && problem(`${data} is open to other users.`, `chmod 700 ${path}`),
    store === null &&
      isInMemory(data) &&
      problem(
        `${data} is in memory, and a reboot erases it. Stop the server:`,
        `mv ${path} /DISK/data && ${set('data=/DISK/data')}`,
        'in-memory',
      ),
  );
};

const checksums: Check = ({ status }) => {
  const isOn = status?.Database?.DataChecksums;
  if (isOn === undefined)
    return skipped('It needs a running node of this release that can reach its database.');
  return passUnless(
    !isOn &&
      problem(
        'PostgreSQL does not verify data checksums, so a damaged page can lose keys and objects unnoticed. ' +
          'Keep ignore_checksum_failure off. On each database machine, stop PostgreSQL, and run:',
        'pg_checksums --enable --pgdata /POSTGRES-DATA',
      ),
  );
};

/** The checks that apply only to the nodes of a high-availability cluster. */
export const postgresChecks = { checksums };

export const dataChecks = {
  data: dataFolder,
  seal,
  'seal-copy': sealCopy,
  recovery: recoveryCopies,
  backup,
  'old-backups': oldBackups,
  'off-site-backup': offSiteBackup,
  'hsm-backup': hsmBackup,
  drill,
};
