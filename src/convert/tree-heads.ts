/** Commit 3af76ff0 kept what a node had seen in two files, which `history.json` replaces. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { historyPath } from '../platform/files/data-files.ts';
import { readFileIfExists, replaceFileDurably } from '../platform/files/durable-file.ts';

/** Keeps the heads of the tree. Damaged text stays damaged, so the server still signs nothing. */
export async function convertTreeHeads(data: string): Promise<void> {
  const heads = await readFileIfExists(join(data, 'tree-heads.json'));
  if (heads !== undefined) await replaceFileDurably(historyPath(data), `{"signed":${heads.trim()}}\n`, 0o600);
  for (const name of ['tree-heads.json', 'last-commit']) await rm(join(data, name), { force: true });
}
