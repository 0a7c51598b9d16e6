/**
 * Adds profiles to an AWS credentials file, and replaces access keys in it. Callers check the file before
 * they create a key, so that its secret is not lost to a failed write.
 */

import { access, constants, open, readFile, realpath, stat } from 'node:fs/promises';
import { dirname } from 'node:path';
import { areWellFormed } from '@lockholm/base/aws/credentials';
import { ignoreMissing } from '@lockholm/base/files/missing-files';
import { rewriteFile } from '@lockholm/base/files/rewrite-file';
import { readCredentialFile } from '@lockholm/base/files/text-file';
import {
  credentialsSection,
  hasProfile,
  isProfileName,
  isProfileValue,
  type ProfileKey,
} from '@lockholm/operator/accounts/aws-files';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { quoteForShell } from '../terminal/output.ts';

export interface ProfileLocation {
  readonly file: string;
  readonly profile: string;
}

/** Returns the name, or throws a Failure if it is not a valid profile name. */
export function requireProfileName(name: string): string {
  if (isProfileName(name)) return name;
  throw new Failure('A profile name may have up to 128 letters, digits and . _ @ - characters.', EXIT_USAGE);
}

/** Returns the path, or throws a Failure if a profile cannot hold it. `setting` chooses its folder. */
export function requireProfilePath(path: string, setting: string): string {
  if (isProfileValue(path)) return path;
  throw new Failure(
    `An AWS profile cannot name ${quoteForShell(path)}, because a line break, or # or ; after a space, ends the value. ` +
      `Choose another folder with ${setting}.`,
    EXIT_USAGE,
  );
}

/**
 * Rejects with a Failure if the file is not writable, already has the profile, or is accessible to other
 * users.
 */
export async function checkProfileLocation(file: string, profile: string | undefined): Promise<void> {
  const text = await read(file);
  await access(text === undefined ? dirname(file) : file, constants.W_OK).catch((error) => {
    throw unusable(file, error);
  });
  if (text === undefined) return;
  if (profile !== undefined && hasProfile(text, profile)) {
    throw new Failure(`${file} has a profile ${profile} already: name another one with --profile.`);
  }
  const { mode } = await stat(file);
  // Windows has no such mode. A file there inherits the access list of its folder.
  if ((mode & 0o077) === 0 || process.platform === 'win32') return;
  throw new Failure(`${file} can be read by other users: run chmod 600 ${quoteForShell(file)} first.`);
}

/** Appends a profile to a credentials file. */
export const addProfile = ({ file, profile }: ProfileLocation, key: ProfileKey): Promise<void> =>
  appendSection(file, credentialsSection(profile, key));

/** Appends a section and flushes the file. A new file gets mode 0600. */
export async function appendSection(file: string, section: string): Promise<void> {
  const before = (await read(file)) ?? '';
  const gap = before === '' || before.endsWith('\n\n') ? '' : before.endsWith('\n') ? '\n' : '\n\n';
  const handle = await open(file, 'a', 0o600);
  try {
    await handle.writeFile(gap + section);
    await handle.sync();
  } finally {
    await handle.close();
  }
}

/** Splits a config or credentials file into its sections, each with its header. */
export const sectionsOf = (text: string): readonly string[] => text.split(/^(?=[ \t]*\[)/m);
const KEY_ID = /^([ \t]*aws_access_key_id[ \t]*=[ \t]*)(\S+)/m;
const SECRET = /^([ \t]*aws_secret_access_key[ \t]*=[ \t]*)\S+/m;
const hasKey = (section: string, id: string): boolean => KEY_ID.exec(section)?.[2] === id;

/** Returns the real paths of the files that have a profile with the access key. It skips unreadable ones. */
export async function filesWithKey(files: readonly string[], id: string): Promise<readonly string[]> {
  const found = new Set<string>();
  for (const file of files) {
    const text = await readCredentialFile(file).catch(() => undefined);
    if (sectionsOf(text ?? '').some((section) => hasKey(section, id))) found.add(await realpath(file));
  }
  return [...found];
}

/** Puts a new key into every profile that has the access key `id`, and keeps the rest of each file. */
export async function replaceKey(files: readonly string[], id: string, key: ProfileKey): Promise<void> {
  if (!areWellFormed(key)) throw new Failure('The server has returned an invalid access key.');
  const replace = (section: string) =>
    section
      .replace(KEY_ID, (_, name) => name + key.accessKeyId)
      .replace(SECRET, (_, name) => name + key.secretAccessKey);
  for (const file of files) {
    // Latin-1 maps each byte to one character, so comments in any encoding keep their bytes.
    const sections = sectionsOf(await readFile(file, 'latin1'));
    const text = sections.map((each) => (hasKey(each, id) ? replace(each) : each)).join('');
    await rewriteFile(file, Buffer.from(text, 'latin1'), 0o600);
  }
}

const read = (file: string): Promise<string | undefined> =>
  readCredentialFile(file)
    .catch(ignoreMissing)
    .catch((error: Error) => {
      throw unusable(file, error);
    });

const unusable = (file: string, error: Error): Failure =>
  new Failure(`${file} cannot be used: ${error.message}. Name another file.`, undefined, error);
