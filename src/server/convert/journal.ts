/**
 * Imports the journal that a restore has left, at the start of a server, which has the seal:
 * docs/internals/formats/backup-repository.md, "Restored folder".
 *
 * Every entry keeps its index and its bytes, so the tree and all checkpoints stay valid. The head records how
 * far the conversion has come, so the next start continues after a kill. The files are deleted only when it
 * is complete.
 */

import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { syncFolder } from '../../base/files/durable-file.ts';
import { listIfExists } from '../../base/files/missing-files.ts';
import type { Log } from '../../base/log.ts';
import { type JournalEntry, JournalError } from '../platform/audit/contract.ts';
import { type LogParts, readHead } from '../platform/audit/journal/head.ts';
import { importLog } from '../platform/audit/journal/transfer.ts';
import {
  findRestoredLog,
  listRestoredSegments,
  RESTORED_FRAMES,
  RESTORED_LOG,
  readRestoredLog,
} from './restored-log.ts';
import { checkChain, checkLeaf, type Leaves } from './segments/check-segments.ts';
import { KEPT_FILE } from './segments/read-segments.ts';

export interface JournalConversion extends LogParts {
  readonly folder: string;
  /**
   * A restore begins a new log, so its entries need not match the tree if their chain is whole. Files that no
   * verified restore vouches for must match it.
   */
  readonly isRestored: boolean;
  readonly openTree: () => Promise<Leaves | undefined>;
  readonly log: Pick<Log, 'info' | 'warn'>;
}

const SEGMENT_FILE = /^[0-9]{12}\.(?:log|bodies|idx|accounts)$/;
const OTHER_FILES = [KEPT_FILE, RESTORED_FRAMES, RESTORED_LOG];
const NAMED_LOSSES = 10;
const PROGRESS_EVERY = 100_000;

/**
 * Does nothing if the folder has no such files. Rejects with JournalError, RowError, StoreError or
 * TlogError.
 */
export async function convertJournal(parts: JournalConversion): Promise<void> {
  const { folder, store } = parts;
  const names = (await listIfExists(folder)).filter(
    (name) => SEGMENT_FILE.test(name) || OTHER_FILES.includes(name),
  );
  if (names.length === 0) return;
  const head = (await store.readHead()) && (await readHead(parts)).head;
  if (head === undefined || head.isImporting) await importFiles(parts);
  else if (head.imported === undefined)
    throw new JournalError(
      'corrupt',
      `${folder} has the files of two audit logs. To continue the earlier one, move all other files away: head, spool-*, *.blocks ` +
        'and *.index. To continue the later one, move restored.*, kept.json, *.log, *.bodies, *.idx and *.accounts away. Nothing was changed.',
    );
  for (const name of names) await rm(join(folder, name));
  await syncFolder(folder);
}

async function importFiles(parts: JournalConversion): Promise<void> {
  const { folder, log, isRestored, openTree } = parts;
  const restored = await findRestoredLog(folder);
  if (restored === undefined) return;
  const { name, first } = restored;
  const segments = await listRestoredSegments(folder);
  if (isRestored) await checkChain(folder, openTree, log);
  const leaves = isRestored ? undefined : await openTree();
  async function* entries(): AsyncGenerator<JournalEntry> {
    const lost: number[] = [];
    let count = 0;
    for await (const entry of readRestoredLog(folder)) {
      const done = entry.index - first;
      if (done % PROGRESS_EVERY === 0) {
        const segment = segments.findLastIndex((start) => start <= entry.index) + 1;
        log.info('the audit log is being converted', { entries: done, segment, segments: segments.length });
      }
      // The files have no MACs, so without this a forged entry would get one.
      const isReplaced =
        leaves !== undefined && (await checkLeaf(leaves, entry, segments.at(-1) ?? first, folder));
      if ((isReplaced || entry.body.length === 0) && count++ < NAMED_LOSSES) lost.push(entry.index);
      yield entry;
    }
    if (count > 0)
      log.warn('entries of the audit log were replaced, or have no body', { count, first: lost });
  }
  await importLog(parts, { name, first, segments, entries: entries() });
}
