/**
 * The options that the `backup` commands share for accessing a repository in an S3 bucket and for naming the
 * seal, with the functions that open the repository. A backup is encrypted with a key that is derived from
 * the server's root key, so decrypting it requires the seal.
 */

import { type ObjectStore, openCopyOfBucket, RepositoryCipher } from '@lockholm/backup/repositories';
import type { Proxies } from '@lockholm/base/net/proxy';
import type { SealOutcome } from '@lockholm/keys/seal/restore-check';
import { type BackupKey, type SealedRecoveryPoint, SHARES_TO_KEY_HOST } from '@lockholm/keys/seal/state';
import { BucketClient } from '@lockholm/platform/bucket/client';
import { type BucketSettings, isBucketUrl } from '@lockholm/platform/bucket/settings';
import type { Settings } from '@lockholm/settings/settings';
import { type Command, type CommandUnknownOpts, Option } from 'commander';
import { readKeyText } from '../../client/approval-files.ts';
import { decryptShares, type FindShares } from '../../client/seal-shares.ts';
import { type Flags, givenFlags } from '../../program/program.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { type OptionsOf, optionGroup, setElsewhere } from '../../terminal/options.ts';
import { announceOutage } from '../../terminal/outage.ts';
import { printNotice, quoteForShell } from '../../terminal/output.ts';
import type { ServeFlag } from '../serve.ts';

/** The server's settings that commands need. Each function merges flags, environment and settings file. */
export interface BackupSettings {
  readonly flags: readonly ServeFlag[];
  seal(flags: Flags): string;
  hasKeyHost(flags: Flags): boolean;
  /** Checks that the seal can decrypt a recovery point, and returns its backup key if it was unsealed. */
  requireSealOpens(flags: Flags, point: SealedRecoveryPoint, findShares: FindShares): Promise<SealOutcome>;
  /** Returns the database's settings, with all others that a server would start with. */
  readonly store: (flags: Flags) => Settings;
  bucket(flags: Flags, url: string): BucketSettings;
  /** Returns the configured proxies, or else those of the environment. */
  proxies(flags: Flags): Proxies;
  /** Returns the key that encrypts backups. */
  key(flags: Flags, findShares: FindShares): Promise<BackupKey>;
}

const BUCKET_FLAGS = ['backup-endpoint', 'backup-ca', 'backup-credentials'];
const STORE_FLAGS = ['store-password-file'];
const SEAL_FLAGS = ['seal', 'seal-command', 'seal-pkcs11', 'machines'];

function addFlags(command: Command, { flags }: BackupSettings, keys: readonly string[]): Command {
  for (const { key, takes, description, env } of flags)
    if (keys.includes(key)) command.addOption(new Option(`--${key} ${takes}`, `${description} (${env})`));
  return command;
}

export const addBucketOptions = optionGroup((command, settings: BackupSettings) =>
  addFlags(command, settings, BUCKET_FLAGS).option(
    '--config <file>',
    'the server’s configuration file (LOCKHOLM_CONFIG)',
  ),
);

export const addSealOptions = optionGroup((command, settings: BackupSettings) => {
  const withFlags = setElsewhere<{ seal?: string; machines?: string }>()(
    addFlags(command, settings, SEAL_FLAGS),
  );
  return addShareOption(withFlags).hook('preAction', (self) => {
    if (self.opts().share !== undefined && settings.hasKeyHost(settingFlags(self)))
      throw new Failure(SHARES_TO_KEY_HOST, EXIT_USAGE);
  });
});

export const addShareOption = optionGroup((command) =>
  command.option(
    '--share <file>',
    'a decrypted Shamir share, or a share holder’s key from age-keygen; repeat it for each share that the seal requires',
    (file: string, files: readonly string[] = []) => [...files, file],
  ),
);

/**
 * Returns the given flags that are also server settings. It omits the `--objects` flags, because a restore
 * gives them its own meaning.
 */
export const settingFlags = (command: CommandUnknownOpts): Flags =>
  Object.fromEntries(Object.entries(givenFlags(command)).filter(([name]) => !name.startsWith('objects')));

/** Returns the flags of this command that `lockholm serve` needs too, each with a leading space. */
export function repeatedFlags(command: CommandUnknownOpts): string {
  const given = givenFlags(command);
  return command.options
    .filter(
      (option) =>
        [...STORE_FLAGS, ...SEAL_FLAGS, ...BUCKET_FLAGS].includes(option.name()) &&
        option.attributeName() in given,
    )
    .map((option) => ` ${option.long} ${quoteForShell(given[option.attributeName()] ?? '')}`)
    .join('');
}

export const openClient = (
  url: string,
  command: CommandUnknownOpts,
  settings: BackupSettings,
  { isNewAddress = false } = {},
): BucketClient =>
  new BucketClient(settings.bucket(settingFlags(command), url), { onOutage: announceOutage, isNewAddress });

/**
 * Opens an encrypted repository: a bucket, or a copy of a bucket in a folder. Returns undefined for an
 * ordinary repository in a folder.
 */
export async function openEncrypted(
  repository: string,
  command: CommandUnknownOpts,
  settings: BackupSettings,
): Promise<ObjectStore | undefined> {
  return isBucketUrl(repository) ? openClient(repository, command, settings) : openCopyOfBucket(repository);
}

/** Returns a function that reads the Shamir shares from the files of `--share`. */
export const givenShares =
  (command: CommandUnknownOpts): FindShares =>
  async (state) => {
    const shares: string[] = [];
    for (const file of (command.opts() as OptionsOf<typeof addShareOption>).share ?? []) {
      const text = await readKeyText(file);
      shares.push(...(text.startsWith('lockholm-share-') ? [text] : await decryptShares(file, text, state)));
    }
    return shares;
  };

/** Returns the cipher of backups. Its key is derived from the root key, here or on the key host. */
export async function openCipher(
  command: CommandUnknownOpts,
  settings: BackupSettings,
): Promise<RepositoryCipher> {
  return new RepositoryCipher(await settings.key(settingFlags(command), givenShares(command)));
}

/**
 * Implements `RestoreOptions.openSeal`. Prints a warning if a backup that is not encrypted is restored with a
 * seal that could not be unsealed for a full check.
 */
export async function openSeal(
  command: CommandUnknownOpts,
  settings: BackupSettings,
  point: SealedRecoveryPoint,
): Promise<BackupKey | undefined> {
  const outcome = await settings.requireSealOpens(settingFlags(command), point, givenShares(command));
  if (outcome === 'closed')
    printNotice(
      'No slot opened the seal, so only its generation was checked. For a full check, give --share, --seal-command or --seal-pkcs11.',
    );
  return typeof outcome === 'string' ? undefined : outcome;
}
