/** Commit 3af76ff0 kept what a node had seen in two files, which `history.json` replaces. */
import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { historyPath, lastCommitPath } from '../../base/files/data-files.ts';
import { readFileIfExists, replaceFileDurably } from '../../base/files/durable-file.ts';
import { StoreError } from '../platform/database/contract.ts';
import type { Gate } from '../platform/database/postgres/gate.ts';

/** Keeps the heads of the tree. Damaged text stays damaged, so the server still signs nothing. */
export async function convertTreeHeads(data: string): Promise<void> {
  const heads = await readFileIfExists(join(data, 'tree-heads.json'));
  if (heads !== undefined) await replaceFileDurably(historyPath(data), `{"signed":${heads.trim()}}\n`, 0o600);
  await rm(join(data, 'tree-heads.json'), { force: true });
}

/** Compares a node's last commit once, after the gate. The file does not say what that commit changed, so any loss counts. */
export async function checkLastCommit(data: string, gate: Pick<Gate, 'lacks'>): Promise<void> {
  const line = await readFileIfExists(lastCommitPath(data));
  if (line === undefined) return;
  if (await gate.lacks(line))
    throw new StoreError(
      'corrupt',
      'the database lacks a commit that this node saw before the upgrade, so revoked rights may be valid again. ' +
        'Stop all nodes. Then go back to the former primary, restore a backup, or run lockholm recover --keep',
    );
  await rm(lastCommitPath(data));
}
