/**
 * Converts segment files to blocks, at the start of a server: docs/internals/formats/journal-segments.md,
 * "Conversion". Backups keep the journal in such files, and a restore leaves them for the first start, which
 * has the seal.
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
import { checkChain, checkLeaf, type Leaves, readWithProgress } from './segments/check-segments.ts';
import { KEPT_FILE, readHeaders } from './segments/read-segments.ts';
import type { SegmentHeader } from './segments/segment-file.ts';

export interface JournalConversion extends LogParts {
  readonly folder: string;
  /**
   * A restore begins a new log, so its entries need not match the tree if their chain is whole. Files that no
   * verified restore vouches for must match it.
   */
  readonly isRestored: boolean;
  readonly openTree: () => Promise<Leaves | undefined>;
  /**
   * Records the headers of the files, so that a backup can continue them. It may be called again after a
   * kill.
   */
  readonly keepHeaders: (headers: readonly SegmentHeader[], size: number) => Promise<void>;
  readonly log: Pick<Log, 'info' | 'warn'>;
}

const SEGMENT_FILE = /^[0-9]{12}\.(?:log|bodies|idx|accounts)$/;
const NAMED_LOSSES = 10;

/**
 * Does nothing if the folder has no segment files. Rejects with JournalError, RowError, StoreError or
 * TlogError.
 */
export async function convertJournal(parts: JournalConversion): Promise<void> {
  const { folder, store } = parts;
  const names = (await listIfExists(folder)).filter((name) => SEGMENT_FILE.test(name) || name === KEPT_FILE);
  if (names.length === 0) return;
  const head = (await store.readHead()) && (await readHead(parts)).head;
  if (head === undefined || head.isImporting) await importSegments(parts);
  else if (head.imported === undefined)
    throw new JournalError(
      'corrupt',
      `${folder} has the files of two audit logs. To continue the earlier one, move all other files away: head, spool-*, *.blocks ` +
        'and *.index. To continue the later one, move kept.json, *.log, *.bodies, *.idx and *.accounts away. Nothing was changed.',
    );
  for (const name of names) await rm(join(folder, name));
  await syncFolder(folder);
}

async function importSegments(parts: JournalConversion): Promise<void> {
  const { folder, log, isRestored, openTree } = parts;
  const headers = await readHeaders(folder);
  if (headers[0] === undefined) return;
  const { node: name, first } = headers[0];
  const segments = headers.map((header) => header.first);
  if (isRestored) await checkChain(folder, openTree, log);
  const leaves = isRestored ? undefined : await openTree();
  async function* entries(): AsyncGenerator<JournalEntry> {
    const lost: number[] = [];
    let count = 0;
    for await (const entry of readWithProgress(folder, 'the audit log is being converted', log)) {
      // The files have no MACs, so without this a forged entry would get one.
      const isReplaced =
        leaves !== undefined && (await checkLeaf(leaves, entry, segments.at(-1) ?? first, folder));
      if ((isReplaced || entry.body.length === 0) && count++ < NAMED_LOSSES) lost.push(entry.index);
      yield entry;
    }
    if (count > 0)
      log.warn('entries of the audit log were replaced, or have no body', { count, first: lost });
  }
  const imported = (size: number) => parts.keepHeaders(headers, size);
  await importLog(parts, { name, first, segments, entries: entries(), imported });
}
