/** Reads and writes requests, findings and rules. The name `-` stands for standard input or output. */

import { createReadStream } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { printableJson } from '../../base/text/printable.ts';
import type { SignedFile } from '../../verify/approvals/signed-file.ts';
import { Failure } from '../failure.ts';
import { printJson } from '../output.ts';

const MAX_LENGTH = 256 * 1024;

export async function readText(path: string, what = 'a request, a finding or rules'): Promise<string> {
  let text = '';
  for await (const chunk of (path === '-' ? process.stdin : createReadStream(path)).setEncoding('utf8')) {
    text += chunk;
    if (text.length > MAX_LENGTH) throw new Failure(`${path} is too large for ${what}.`);
  }
  return text;
}

export const formatFile = (file: SignedFile): string => `${printableJson(file, 2)}\n`;

/** It refuses to overwrite a file, which may hold signatures. */
export async function createFile(path: string, file: SignedFile): Promise<void> {
  if (path === '-') return printJson(file);
  await writeFile(path, formatFile(file), { flag: 'wx' }).catch((error: NodeJS.ErrnoException) => {
    throw error.code === 'EEXIST' ? new Failure(`${path} exists. Name a new file.`) : error;
  });
}
