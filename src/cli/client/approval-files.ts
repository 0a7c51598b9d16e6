/**
 * Reads and writes the files of multi-party approval: requests, findings (a reviewer's verdict on an action
 * that was run) and approval rules. The name `-` stands for standard input or output.
 */

import { writeFile } from 'node:fs/promises';
import type { SignedFile } from '@lockholm/audit-verifier/approvals/signed-file';
import { readCredentialFile, readTextFile, readTextStream } from '@lockholm/base/files/text-file';
import { printableJson } from '@lockholm/base/text/printable';
import { Failure } from '../terminal/failure.ts';
import { printJson } from '../terminal/output.ts';

const LIMIT = { maxBytes: 256 * 1024 };

/** Reads a file, or standard input for `-`. Rejects with a Failure unless it is UTF-8 of up to 256 KiB. */
export const readText = (path: string): Promise<string> =>
  path === '-' ? readTextStream(process.stdin, 'standard input', LIMIT) : readTextFile(path, LIMIT);

/** Like `readText`, for an age key or a share, whose comments may have any encoding. */
export const readKeyText = (path: string): Promise<string> =>
  path === '-' ? readText(path) : readCredentialFile(path);

export const formatFile = (file: SignedFile): string => `${printableJson(file, 2)}\n`;

/** Writes a new request or finding. An existing file is never overwritten, because it may have signatures. */
export async function createFile(path: string, file: SignedFile): Promise<void> {
  if (path === '-') return printJson(file);
  await writeFile(path, formatFile(file), { flag: 'wx' }).catch((error: NodeJS.ErrnoException) => {
    throw error.code === 'EEXIST' ? new Failure(`${path} exists. Name a new file.`) : error;
  });
}
