/** Reads the files of a data folder. */

import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { ignoreMissing } from '../../../src/base/files/missing-files.ts';
import { readJournal } from '../../../src/cli/commands/audit/journal.ts';

/**
 * Yields the path and content of each file. A running server's temporary files may be gone before they are
 * read.
 */
export function* readFiles(folder: string): Generator<readonly [string, Buffer]> {
  for (const entry of readdirSync(folder, { recursive: true, withFileTypes: true }))
    try {
      const path = join(entry.parentPath, entry.name);
      if (entry.isFile()) yield [path, readFileSync(path)];
    } catch (error) {
      ignoreMissing(error);
    }
}

/** Files that hold one of these byte strings, as it is, in hexadecimal or in base64. */
export function filesThatHold(folder: string, secrets: readonly Uint8Array[]): readonly string[] {
  const forms = secrets.flatMap((secret) => formsOf(Buffer.from(secret)));
  return [...readFiles(folder)].flatMap(([path, bytes]) =>
    forms.some((form) => bytes.includes(form)) ? path : [],
  );
}

/**
 * Returns the bytes of all events. The journal's files are compressed, so a search of them would find
 * nothing.
 */
export const eventBytes = async (data: string): Promise<Buffer> =>
  Buffer.concat((await Array.fromAsync(readJournal(data))).flatMap(({ envelope, body }) => [envelope, body]));

export const holdsAny = (bytes: Buffer, secrets: readonly Uint8Array[]): boolean =>
  secrets.flatMap((secret) => formsOf(Buffer.from(secret))).some((form) => bytes.includes(form));

/**
 * Base64 depends on where in a longer text the bytes begin: what is the same wherever they end, for each
 * start.
 */
function formsOf(secret: Buffer): readonly Buffer[] {
  const base64 = [0, 1, 2].map((start) => {
    const whole = secret.subarray(start, secret.length - ((secret.length - start) % 3));
    return Buffer.from(whole.toString('base64'));
  });
  return [secret, Buffer.from(secret.toString('hex')), ...base64];
}
