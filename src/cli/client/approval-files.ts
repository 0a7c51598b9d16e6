/**
 * Reads and writes the files of multi-party approval: requests, findings (a reviewer's verdict on an action
 * that was run) and approval rules. The name `-` stands for standard input or output.
 */

import { createReadStream } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import type { SignedFile } from '@lockholm/audit-verifier/approvals/signed-file';
import { printableJson } from '@lockholm/base/text/printable';
import { Failure } from '../terminal/failure.ts';
import { printJson } from '../terminal/output.ts';

const MAX_LENGTH = 256 * 1024;

/** Reads a file, or standard input for `-`. Rejects with a Failure above 256 Ki characters. */
export async function readText(path: string, what = 'a request, a finding or rules'): Promise<string> {
  let text = '';
  for await (const chunk of (path === '-' ? process.stdin : createReadStream(path)).setEncoding('utf8')) {
    text += chunk;
    if (text.length > MAX_LENGTH) throw new Failure(`${path} is too large for ${what}.`);
  }
  return text;
}

export const formatFile = (file: SignedFile): string => `${printableJson(file, 2)}\n`;

/** Writes a new request or finding. An existing file is never overwritten, because it may have signatures. */
export async function createFile(path: string, file: SignedFile): Promise<void> {
  if (path === '-') return printJson(file);
  await writeFile(path, formatFile(file), { flag: 'wx' }).catch((error: NodeJS.ErrnoException) => {
    throw error.code === 'EEXIST' ? new Failure(`${path} exists. Name a new file.`) : error;
  });
}
