/**
 * `lockholm backup carry-over`: copies the last copies that a new chain of backups lacks from a former
 * repository, or from the files of an earlier seal, to the server's repository. The server cannot do that
 * itself, because it has neither access to the former repository nor the earlier seal.
 */

import { resolve } from 'node:path';
import {
  bucketRepository,
  carryOver,
  folderRepository,
  openCopyOfBucket,
  RepositoryCipher,
} from '@lockholm/backup/repositories';
import { actAsOwner } from '@lockholm/base/files/folder-owner';
import { printable } from '@lockholm/base/text/printable';
import { BucketClient } from '@lockholm/platform/bucket/client';
import { isBucketUrl } from '@lockholm/platform/bucket/settings';
import type { Command, CommandUnknownOpts } from 'commander';
import { commandLine } from '../../client/command-line.ts';
import { type Flags, withDataFolder } from '../../program/program.ts';
import { EXIT_INCOMPLETE, EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { announceOutage } from '../../terminal/outage.ts';
import { print } from '../../terminal/output.ts';
import { parsePath } from '../../terminal/path-argument.ts';
import {
  addBucketOptions,
  addSealOptions,
  type BackupSettings,
  givenShares,
  openCipher,
  openClient,
  settingFlags,
} from './bucket.ts';
import { awaitLastCopies, type Listed, SEARCH_IS_INCOMPLETE, SEARCH_MS } from './last-copy-search.ts';

/** The setting that each flag replaces for the source. */
const SOURCE_FLAGS = {
  fromSeal: 'seal',
  fromMachines: 'machines',
  fromEndpoint: 'backupEndpoint',
  fromCredentials: 'backupCredentials',
};

export function registerCarryOver(backup: Command, settings: BackupSettings): void {
  const command = backup
    .command('carry-over')
    .option('--data <folder>', 'the server’s data folder (LOCKHOLM_DATA; default: ./data)');
  addSealOptions(addBucketOptions(withDataFolder(command), settings), settings)
    .argument('<from>', 'the repository that has the last copies, or a copy of it', parsePath)
    .argument('<to>', 'the server’s repository; after a rotation of the seal, it is the same', parsePath)
    .summary('Copy last copies to the current repository')
    .description(
      'Copy last copies to the current repository. These are the HSM keys, volumes and objects that the server can no longer back up, and that only a former repository has, or only an earlier seal can read. `lockholm status` names them, and prints this command.',
    )
    .option(
      '--from-seal <file>',
      'the earlier seal, if <from> is a bucket that was written before a rotation',
    )
    .option(
      '--from-machines <list>',
      'on a server with a key host: the setting `machines`, with a key host that has the earlier seal',
    )
    .option('--from-endpoint <url>', 'the S3 endpoint of <from>, if it is not --backup-endpoint')
    .option(
      '--from-credentials <file>',
      'the AWS credentials file for <from>, if it is not --backup-credentials',
    )
    .addHelpText('after', '\nExit code 3: a last copy is still left behind, or the server cannot tell yet.')
    .action(async (from, to, { data }, self) => {
      const { Repository, Copies, Advice } = await requireList(data);
      if (Advice === undefined) return print('No last copy is left behind.');
      if (Repository !== (isBucketUrl(to) ? to : resolve(to)))
        throw new Failure(
          `The server writes to ${printable(Repository ?? 'no repository')}, and not to ${to}.`,
          EXIT_USAGE,
        );
      const [source, target] = [await openSource(from, self, settings), await openTarget(to, self, settings)];
      const awaited = new Set<string>();
      for (const { Id, Kind, Description, Files } of Copies) {
        using _owner = isBucketUrl(to) ? undefined : actAsOwner(to);
        const isWhole = await carryOver(source, target, Files);
        print(`${isWhole ? 'Copied' : `Not complete in ${from}:`} ${printable(Description)}.`);
        if (isWhole && Kind !== 'content') awaited.add(Id);
      }
      await showOutcome(data, awaited);
    });
}

async function openTarget(to: string, command: CommandUnknownOpts, settings: BackupSettings) {
  if (!isBucketUrl(to)) return folderRepository(to);
  return bucketRepository(openClient(to, command, settings), await openCipher(command, settings));
}

/** Opens a folder, a bucket, or an off-site copy of a bucket. */
async function openSource(from: string, command: CommandUnknownOpts, settings: BackupSettings) {
  const given = settingFlags(command);
  const overrides = Object.entries(SOURCE_FLAGS).flatMap(([flag, setting]) =>
    flag in given ? [[setting, given[flag]]] : [],
  );
  const flags: Flags = { ...given, ...Object.fromEntries(overrides) };
  const store = isBucketUrl(from)
    ? new BucketClient(settings.bucket(flags, from), { onOutage: announceOutage })
    : await openCopyOfBucket(from);
  return store
    ? bucketRepository(store, new RepositoryCipher(await settings.key(flags, givenShares(command))))
    : folderRepository(from);
}

/** Rejects with Failure if the server cannot tell yet whether a last copy is left behind. */
async function requireList(data: string, isSettled?: (listed: Listed) => boolean): Promise<Listed> {
  const listed = await awaitLastCopies(data, SEARCH_MS, isSettled);
  if (listed === undefined) throw new Failure(SEARCH_IS_INCOMPLETE, EXIT_INCOMPLETE);
  return listed;
}

/** Waits until the server has found the copies with these ids, and reports those that are still left. */
async function showOutcome(data: string, awaited: ReadonlySet<string>): Promise<void> {
  const left = await requireList(data, ({ Copies }) => !Copies.some(({ Id }) => awaited.has(Id)));
  if (left.Advice === undefined)
    return print('No last copy is left behind. lockholm status shows how to restore the data.');
  if (left.Copies.some(({ Kind }) => Kind === 'content'))
    print(
      `Objects are back in the backup once the server is repaired from their copies: ${commandLine({ data }, 'admin', 'scrub')}`,
    );
  throw new Failure(printable(left.Advice), EXIT_INCOMPLETE);
}
