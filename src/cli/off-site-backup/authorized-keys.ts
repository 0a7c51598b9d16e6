/**
 * Lets the SSH key of an off-site backup machine read the server's backup repository, and do nothing else.
 * See sshd(8) and rrsync(1).
 */
import { mkdir, open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { readFileIfExists, syncFolder } from '@lockholm/base/files/durable-file';
import { quoteForShell } from '../terminal/output.ts';
import { refusal } from '../terminal/refusal.ts';
import { SSH_KEY_TYPE } from './code.ts';

/**
 * Returns the options of the line in `authorized_keys`. With `user`, root runs rrsync as that user. Throws
 * Failure for a path that cannot be written inside the quotes of an option.
 */
export function restrictionFor(repository: string, user: string | undefined): string {
  const words = [...(user === undefined ? [] : ['runuser', '-u', user, '--']), 'rrsync', '-ro', repository];
  if (/["'\\\p{Cc}]/u.test(words.join('')))
    throw refusal('The path of the backup must not contain quotes, backslashes or control characters.');
  return `restrict,command="${words.map(quoteForShell).join(' ')}"`;
}

export interface Authorization {
  /** The number of other keys that have the same access. */
  readonly otherKeys: number;
  /** Appends the line, unless the file has it. No other line is changed. */
  grant(): Promise<void>;
}

/**
 * Checks that `key`, in Base64, can be added to `file`. It changes nothing.
 *
 * sshd applies the first line that has a key. So this rejects with Failure if the key has a line with other
 * options. Either that line gives the backup machine more access, or a hostile machine has named an
 * administrator's key, whose logins the new line could restrict.
 */
export async function prepareAuthorization(
  file: string,
  options: string,
  key: string,
): Promise<Authorization> {
  const start = `${options} ${SSH_KEY_TYPE} `;
  // By default, sshd also reads authorized_keys2.
  const [text = '', second = ''] = await Promise.all([file, `${file}2`].map(readFileIfExists));
  const lines = `${text}\n${second}`.split('\n').filter((line) => !line.trimStart().startsWith('#'));
  const withKey = lines.filter((line) => line.includes(key));
  if (withKey.some((line) => !line.startsWith(start + key)))
    throw refusal(
      `The key in that code already has other permissions in ${dirname(file)}. If its line in authorized_keys is for an earlier backup path, remove the line. Otherwise, do not trust the backup machine.`,
    );
  return {
    otherKeys: lines.filter((line) => line.startsWith(start) && !line.includes(key)).length,
    async grant() {
      if (withKey.length > 0) return;
      await mkdir(dirname(file), { recursive: true, mode: 0o700 });
      await using handle = await open(file, 'a', 0o600);
      const separator = text === '' || text.endsWith('\n') ? '' : '\n';
      await handle.appendFile(`${separator}${start}${key} lockholm-off-site-backup\n`);
      await handle.sync();
      await syncFolder(dirname(file));
    },
  };
}
