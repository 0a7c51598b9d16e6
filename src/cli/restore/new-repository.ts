/**
 * Gives a restored server a new backup repository.
 *
 * A restored server normally continues its repository. It gets an empty one if the operator asks for that, or
 * if it cannot. The setting `backup` does not reload, so the choice is made before the first start. The old
 * repository is only read.
 */

import { existsSync } from 'node:fs';
import { readFile, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import {
  carryOver,
  folderRepository,
  type ObjectStore,
  openCopyOfBucket,
  type WritableRepository,
} from '@lockholm/backup/repositories';
import { lastCopiesOf, type PendingRestore } from '@lockholm/backup/restore';
import { isWithin } from '@lockholm/base/files/disks';
import { readFileIfExists, replaceFileDurably } from '@lockholm/base/files/durable-file';
import { BucketClient } from '@lockholm/platform/bucket/client';
import { BucketError } from '@lockholm/platform/bucket/errors';
import { isBucketUrl } from '@lockholm/platform/bucket/settings';
import { backupBucket } from '@lockholm/settings/backup';
import type { Settings } from '@lockholm/settings/settings';
import { readAsRestored } from '../installation/outdated-copy.ts';
import { canCreateBeside, nextRepositoryName } from '../setup/beside-backup.ts';
import { recoveryFiles, SETTINGS_COPY } from '../setup/recovery-folder.ts';
import { giveToService, namesIn } from '../setup/service.ts';
import { PRIVATE } from '../setup/steps.ts';
import { announceOutage } from '../terminal/outage.ts';
import { printNotice, quoteForShell } from '../terminal/output.ts';
import { refusal } from '../terminal/refusal.ts';
import { textForRecoveryFolder } from './folder-settings.ts';
import { hasDataRefusal, type RestorePlan } from './plan.ts';
import { needsNewRepository } from './promotion.ts';

/**
 * The file in the recovery folder that describes the repository that the last restore has left. Its two lines
 * are the location, and the name of the newest recovery point at that time.
 */
const FORMER_BACKUP = 'former-backup';

/** The file in the recovery folder that lists every repository that the folder has named, oldest first. */
const REPOSITORIES = 'repositories';

/** The value of `--new-backup`: a folder or a bucket's URL, or true for the default place. */
export type NewBackup = string | true | undefined;

/**
 * Returns the place of the new repository and that of the former one, or undefined if the server continues
 * its repository. `earlier` is the restore that has filled the data folder, if any has. Rejects with Failure.
 */
export async function chooseNewRepository(
  { backup, copy, source, settings, readable }: RestorePlan,
  newBackup: NewBackup,
  earlier: PendingRestore | undefined,
): Promise<{ readonly place: string; readonly former: string } | undefined> {
  if (newBackup !== undefined && source === 'survived') throw hasDataRefusal(settings, '--new-backup');
  if (copy !== undefined || source === 'survived') return undefined;
  // An earlier run may have put the new repository in the configuration file already.
  const isChosen =
    earlier !== undefined && earlier.path !== backup && !(await hasRecoveryPoints(readable, backup));
  const former = isChosen ? earlier.path : backup;
  if (typeof newBackup === 'string') return { place: checkPlace(newBackup, former), former };
  if (isChosen) return { place: backup, former };

  if (newBackup === undefined && !(earlier && needsNewRepository(earlier))) return undefined;
  const { unused } = await findSuccessors(readable, backup);
  if (unused === undefined)
    throw refusal(
      'The server needs a new repository: name a folder or s3://BUCKET/PREFIX with --new-backup.',
    );
  return { place: unused, former };
}

/** Returns the absolute form of a new repository's place. Throws Failure if it is in the former one. */
function checkPlace(given: string, former: string): string {
  const place = isBucketUrl(given) ? given : resolve(given);
  if (isWithin(place, former))
    throw refusal(`${former} must not change, so the new repository needs a place outside it.`);
  return place;
}

/** Yields the names of the recovery points. `onOutage` makes it wait for a store that is down. */
async function* listPoints(
  settings: Settings,
  backup: string,
  onOutage?: typeof announceOutage,
): AsyncGenerator<string> {
  const bucket = backupBucket({ ...settings, backup });
  if (bucket === undefined) return yield* namesIn(join(backup, 'points'));
  const client = new BucketClient(bucket, onOutage && { onOutage });
  try {
    for await (const { key } of client.list('points/')) yield key;
  } finally {
    client.close();
  }
}

/** Whether a server has written to the repository. */
async function hasRecoveryPoints(settings: Settings, backup: string): Promise<boolean> {
  for await (const _ of listPoints(settings, backup, announceOutage)) return true;
  return false;
}

/**
 * Returns the name of a former repository's newest recovery point. That repository may be gone, so a failure
 * to read it gives undefined.
 */
const findNewestPoint = (settings: Settings, former: string): Promise<string | undefined> =>
  Array.fromAsync(listPoints(settings, former)).then(
    (names) => names.sort().at(-1),
    () => undefined,
  );

/**
 * Returns the newest repository that restores have created beside `backup`, and the place for the next. There
 * is no such place at the root of a disk, or for credentials that are limited to one prefix.
 */
async function findSuccessors(settings: Settings, backup: string): Promise<Successors> {
  if (!canCreateBeside(backup)) return { newest: backup };
  let [newest, unused] = [backup, nextRepositoryName(backup)];
  try {
    while (await hasRecoveryPoints(settings, unused)) [newest, unused] = [unused, nextRepositoryName(unused)];
    return { newest, unused };
  } catch (error) {
    if (error instanceof BucketError && error.code !== 'unavailable') return { newest };
    throw error;
  }
}

interface Successors {
  readonly newest: string;
  readonly unused?: string;
}

/**
 * Rejects with Failure if an earlier restore has changed the repository, and the configured one may not have
 * the newest data. That happens if the recovery folder is a copy that the restore has not updated, if the
 * restored server was lost before its promotion, or if the old server has kept running, as after a rehearsal.
 * If the operator has named the repository (`isNamed`), it only warns of a successor.
 */
export async function checkCurrentRepository(
  { backup, readable, recovery }: RestorePlan,
  isNamed: boolean,
): Promise<{ readonly hasSuccessor: boolean }> {
  const note = isNamed ? undefined : await readFileIfExists(join(recovery, FORMER_BACKUP));
  const [former, lastPoint] = note?.split('\n') ?? [];
  if (former && !(await hasRecoveryPoints(readable, backup)))
    throw refusal(
      `${backup} has no recovery point. If the last restored server was never promoted, repeat this command with --backup ${quoteForShell(former)} to restore from the repository before it.`,
    );
  if (
    former &&
    former !== backup &&
    lastPoint &&
    ((await findNewestPoint(readable, former)) ?? '') > lastPoint
  )
    throw refusal(
      `A server has kept writing to ${former} after a restore changed the recovery folder to ${backup}. Name the repository to restore with --backup.`,
    );
  const { newest } = await findSuccessors(readable, backup);
  if (newest === backup) return { hasSuccessor: false };
  const problem = `A restored server has continued in ${newest}, so ${backup} may have older data.`;
  if (!isNamed) throw refusal(`${problem} Name the repository to restore with --backup.`);
  printNotice(problem);
  return { hasSuccessor: true };
}

/** Opens a repository in a folder, in a bucket, or in a copy of a bucket. `closing` gets its connection. */
export async function openRepository(
  settings: Settings,
  backup: string,
  decrypt: (store: ObjectStore) => Promise<WritableRepository>,
  closing: AsyncDisposableStack,
): Promise<{ readonly repository: WritableRepository; readonly isEncrypted: boolean }> {
  const bucket = backupBucket({ ...settings, backup });
  const store = bucket
    ? closing.adopt(new BucketClient(bucket, { onOutage: announceOutage }), (open) => open.close())
    : await openCopyOfBucket(backup);
  return { repository: store ? await decrypt(store) : folderRepository(backup), isEncrypted: !!store };
}

/** Copies what the restored server may be unable to back up again from `from` to the new repository. */
export async function carryLastCopies(
  plan: RestorePlan,
  from: string,
  pending: PendingRestore,
  decrypt: (store: ObjectStore) => Promise<WritableRepository>,
): Promise<void> {
  const files = lastCopiesOf(pending);
  if (files === undefined) return;
  await using closing = new AsyncDisposableStack();
  const open = async (backup: string) =>
    (await openRepository(plan.readable, backup, decrypt, closing)).repository;
  const isWhole = await carryOver(await open(from), await open(plan.backup), files);
  giveToService(plan);
  if (!isWhole)
    printNotice(
      `${from} lacks parts of the backups of HSMs or volumes. The promotion names any that the server cannot back up again.`,
    );
}

/**
 * Whether the restore gives the server a new repository, or returns to a former one, and the recovery folder
 * does not name it yet.
 */
export function isRecoveryFolderBehind({
  copy,
  former,
  recovery,
  layout,
  backup,
  source,
}: RestorePlan): boolean {
  const hasChanged = (copy ?? former) !== undefined || existsSync(join(recovery, FORMER_BACKUP));
  return (
    hasChanged &&
    source !== 'survived' &&
    readAsRestored(join(recovery, SETTINGS_COPY), layout.settings)?.backup !== backup
  );
}

/** Makes the recovery folder name the server's repository, so that the next restore reads that one. */
export async function updateRecoveryFolder(plan: RestorePlan): Promise<void> {
  await recordRepositories(plan);
  const note = join(plan.recovery, FORMER_BACKUP);
  if (plan.former !== undefined) {
    const lastPoint = (await findNewestPoint(plan.readable, plan.former)) ?? '';
    await replaceFileDurably(note, `${plan.former}\n${lastPoint}\n`, PRIVATE);
  }
  await replaceCopies(plan, await textForRecoveryFolder(plan));
  if (plan.former === undefined) await rm(note, { force: true });
}

/**
 * Adds to the recovery folder's list of repositories. A restored server knows only those from before its
 * recovery point, so after a restore from a former repository nothing else names the later ones.
 */
async function recordRepositories({ recovery, layout, former, backup }: RestorePlan): Promise<void> {
  const list = join(recovery, REPOSITORIES);
  const listed = (await readFileIfExists(list))?.split('\n') ?? [];
  const named = readAsRestored(join(recovery, SETTINGS_COPY), layout.settings)?.backup;
  const places = new Set([...listed, former, named, backup].filter(Boolean));
  await replaceFileDurably(list, `${[...places].join('\n')}\n`, PRIVATE);
}

/**
 * Replaces the recovery folder's copy of the configuration file with `text`, and its copies of the files that
 * the settings name. The configuration file comes last, so that it never names a file that the folder lacks.
 */
export async function replaceCopies(
  { recovery, settings }: RestorePlan,
  text: string | Buffer,
): Promise<void> {
  for (const { copy, path } of recoveryFiles(settings))
    await replaceFileDurably(join(recovery, copy), await readFile(path), PRIVATE);
  await replaceFileDurably(join(recovery, SETTINGS_COPY), text, PRIVATE);
}
