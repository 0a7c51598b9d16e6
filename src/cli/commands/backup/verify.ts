/**
 * `lockholm backup verify`: checks every file of a backup against its hash, without a running server. An
 * encrypted repository is also decrypted and authenticated if the user names the seal or the key host.
 */

import {
  bucketRepository,
  folderRepository,
  isOffSiteRun,
  type ObjectStore,
  oldestTimeIn,
  type RepositoryCipher,
  type VerifyResult,
  verifyBackup,
  verifyWithoutSeal,
} from '@lockholm/backup/repositories';
import { isoTime } from '@lockholm/base/aws/operator-shapes';
import { printable } from '@lockholm/base/text/printable';
import type { Command } from 'commander';
import { EXIT_INCOMPLETE, Failure } from '../../terminal/failure.ts';
import { printFacts, printJson, printNotice } from '../../terminal/output.ts';
import { parsePath } from '../../terminal/path-argument.ts';
import { progressLine, readableSize } from '../../terminal/progress.ts';
import {
  addBucketOptions,
  addSealOptions,
  type BackupSettings,
  openCipher,
  openEncrypted,
} from './bucket.ts';

export function registerVerify(backup: Command, settings: BackupSettings): void {
  addSealOptions(addBucketOptions(backup.command('verify'), settings), settings)
    .argument(
      '<repository>',
      'a folder with a backup repository or an on-demand backup, or s3://BUCKET/PREFIX',
      parsePath,
    )
    .summary('Verify every file of a backup')
    .description('Verify every file of a backup. This needs neither the server nor its seal.')
    .option('--json', 'print JSON')
    .addHelpText(
      'after',
      '\nWithout --seal, or --machines with a key host, the objects that a backup lacks are not named. In a bucket, damaged files are then detected, but missing ones are not.\n' +
        'Exit codes: 1 a file is damaged or missing; 3 the server could not back up something.',
    )
    .action(async (folder, { json, seal, machines }, self) => {
      const line = progressLine();
      const progress = (bytes: number) => line.show(`${readableSize(bytes)} read`);
      const client = await openEncrypted(folder, self, settings);
      const hasSeal = seal !== undefined || machines !== undefined;
      if (client && !hasSeal)
        return showCiphertext(
          folder,
          await verifyWithoutSeal(client, progress).finally(() => line.end()),
          json,
        );
      const cipher = hasSeal ? await openCipher(self, settings) : undefined;
      const bucket = client && cipher && { client, cipher };
      const result = await verifyBackup(bucket ?? folder, progress, cipher).finally(() => line.end());
      const oldest = await findOldestData(folder, bucket);
      showVerified(folder, { ...result, oldest, isAuthenticated: bucket !== undefined }, json);
    });
}

interface Verified extends VerifyResult {
  /** The time of the oldest data in a run of an off-site backup, in milliseconds since the epoch. */
  readonly oldest: number | undefined;
  /** Whether every file was decrypted, which also detects forged files. */
  readonly isAuthenticated: boolean;
}

/** Returns the time of the oldest data in a run of an off-site backup, or undefined for any other backup. */
async function findOldestData(
  folder: string,
  bucket: { readonly client: ObjectStore; readonly cipher: RepositoryCipher } | undefined,
): Promise<number | undefined> {
  if (!isOffSiteRun(folder)) return undefined;
  return oldestTimeIn(bucket ? bucketRepository(bucket.client, bucket.cipher) : folderRepository(folder));
}

/** Prints the result. Throws Failure if a file is damaged, and sets the exit code 3 if there are losses. */
function showVerified(backup: string, verified: Verified, json = false): void {
  const { damage, losses, notices } = verified;
  if (json) printJson(toJson(verified));
  for (const notice of [...losses, ...notices]) printNotice(printable(notice));
  refuseDamage(backup, damage);
  if (losses.length > 0) process.exitCode = EXIT_INCOMPLETE;
  if (!json) showUndamaged(verified);
}

const toJson = ({ points, from, to, oldest, damage, losses, notices }: Verified) => ({
  Points: points,
  From: isoTime(from),
  To: isoTime(to),
  ...(oldest !== undefined && { OldestData: isoTime(oldest) }),
  Damage: damage,
  Losses: losses,
  Notices: notices,
});

const INCOMPLETE = [
  'complete',
  'NO: a restore would lack what is listed above',
  'If its server still exists, check that its disks and buckets are attached, and run lockholm status there.',
  'The server adds content to its repository as soon as it can read it. An on-demand backup must be created again.',
] as const;

function showUndamaged({ points, from, to, oldest, losses, isAuthenticated }: Verified): void {
  const authenticity = isAuthenticated
    ? 'Every file was decrypted and is authentic.'
    : 'In a folder, this command cannot detect forged files, even with a seal. The server checks for them at its first start after a restore.';
  printFacts([
    ['points', `${points}, from ${isoTime(from)} to ${isoTime(to)}`],
    ...(oldest === undefined ? [] : [['oldest data', isoTime(oldest)] as const]),
    ...(losses.length > 0
      ? [['files', 'every file matches its hash', authenticity] as const, INCOMPLETE]
      : [['undamaged', 'yes: every file matches its hash', authenticity] as const]),
  ]);
}

function refuseDamage(backup: string, damage: readonly string[]): void {
  if (damage.length === 0) return;
  const advice =
    'If its server is running, lockholm admin scrub repairs the files that the newest recovery point needs.\n' +
    'Files that only earlier recovery points need stay damaged until those expire, or until lockholm backup prune --now erases all earlier recovery points.';
  throw new Failure(`${[`backup ${backup} is damaged:`, ...damage].join('\n  ')}\n${advice}`);
}

function showCiphertext(
  url: string,
  { points, damage }: Pick<VerifyResult, 'points' | 'damage'>,
  json = false,
): void {
  const limit =
    'Add --seal, or --machines with a key host, to find forged objects, and missing ones other than recovery points.';
  if (json) printJson({ Points: points, Damage: damage, Losses: [], Notices: [limit] });
  refuseDamage(url, damage);
  if (!json)
    printFacts([
      ['points', String(points)],
      ['ciphertext', 'every object matches its hash', limit],
    ]);
}
