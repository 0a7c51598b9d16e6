/**
 * Imports the audit log files that a restore has left in the data folder into the journal, which is the audit
 * log's storage. The journal authenticates its entries with MACs, so the import must wait until the server
 * starts and is unsealed. See docs/internals/formats/backups.md#a-restored-folder.
 *
 * Every entry keeps its index and its bytes, so the Merkle tree and all checkpoints stay valid. Progress is
 * saved in the journal's head record, so an interrupted import resumes at the next start. The files are
 * deleted only when the import is complete.
 */

import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { ENTRY_LOST, leafHash, parseEnvelope } from '@lockholm/audit-verifier/log/entry';
import { syncFolder } from '@lockholm/base/files/durable-file';
import { listIfExists } from '@lockholm/base/files/missing-files';
import type { Log } from '@lockholm/base/log';
import type { TileTree } from '@lockholm/base/tlog/tiles';
import { type JournalEntry, JournalError } from '@lockholm/platform/audit/contract';
import { entriesOfBlock, type LogFrame } from '@lockholm/platform/audit/journal/backup-frames';
import { type LogParts, readHead } from '@lockholm/platform/audit/journal/head';
import { importLog } from '@lockholm/platform/audit/journal/import';
import {
  findRestoredLog,
  RESTORED_FRAMES,
  RESTORED_LOG,
  readRestoredFrames,
} from '@lockholm/platform/audit/journal/restored-log';

/** The audit log's Merkle tree, as the database has it. */
export interface StoredTree {
  readonly tree: TileTree;
  /** The index of the first leaf that is the hash of an entry. Earlier entries cannot be verified. */
  readonly first: number;
}

export interface JournalImport extends LogParts {
  readonly folder: string;
  /**
   * Whether a verified restore wrote the files. Such a restore begins a new tree, so its entries need not
   * match the stored tree. The entries of any other files must match that tree.
   */
  readonly isRestored: boolean;
  readonly openTree: () => Promise<StoredTree | undefined>;
  readonly log: Pick<Log, 'info' | 'warn'>;
}

const RESTORED_FILES = [RESTORED_FRAMES, RESTORED_LOG];
/** The maximum number of lost entries whose indexes are logged. */
const MAX_LOGGED_INDEXES = 10;
const PROGRESS_MS = 10_000;

/**
 * Imports the restored files, and deletes them. Does nothing if the folder has no such files. Rejects with
 * JournalError, RowError, StoreError or TlogError.
 */
export async function importJournal(parts: JournalImport): Promise<void> {
  const { folder, store } = parts;
  const files = (await listIfExists(folder)).filter((name) => RESTORED_FILES.includes(name));
  if (files.length === 0) return;
  const head = (await store.readHead()) && (await readHead(parts)).head;
  // An empty journal starts the import, and an interrupted import resumes. After a completed import, only the
  // files are left to delete. A journal that was never imported is a different audit log.
  if (head === undefined || head.isImporting) await importFiles(parts);
  else if (head.imported === undefined)
    throw new JournalError(
      'corrupt',
      `${folder} has the files of two audit logs. To continue the earlier one, move all other files away: head, spool-*, *.blocks ` +
        'and *.index. To continue the later one, move restored.* away. Nothing was changed.',
    );
  for (const name of files) await rm(join(folder, name));
  await syncFolder(folder);
}

/** Streams the files' frames into the journal. */
async function importFiles(parts: JournalImport): Promise<void> {
  const { folder, log, isRestored } = parts;
  const restored = await findRestoredLog(folder);
  if (restored === undefined) return;
  const frames = isRestored ? readRestoredFrames(folder) : readVerifiedFrames(parts, restored.first);
  await importLog(parts, { ...restored, frames: withProgress(frames, log) });
}

async function* withProgress(frames: AsyncIterable<LogFrame>, log: JournalImport['log']) {
  let due = 0;
  for await (const frame of frames) {
    if (performance.now() >= due) {
      log.info('the audit log is being imported', { entry: frame.first });
      due = performance.now() + PROGRESS_MS;
    }
    yield frame;
  }
}

/**
 * Yields the frames whose entries match the tree, and logs any lost entries. The files have no MACs. Without
 * this check, the import would give a valid MAC to a forged entry. The tree does not cover outlines, so they
 * are dropped.
 */
async function* readVerifiedFrames(parts: JournalImport, first: number): AsyncGenerator<LogFrame> {
  const { folder, log } = parts;
  const storedTree = await parts.openTree();
  let lastSegmentStart = first;
  for await (const frame of readRestoredFrames(folder))
    if (frame.beginsSegment) lastSegmentStart = frame.first;
  const lostIndexes: number[] = [];
  let lostCount = 0;
  for await (const frame of readRestoredFrames(folder)) {
    for (const entry of entriesOfBlock(frame).filter(({ index }) => index >= first)) {
      const outcome = storedTree && (await verifyEntry(storedTree, entry, lastSegmentStart, folder));
      if (outcome !== 'placeholder' && entry.body.length > 0) continue;
      lostCount++;
      if (lostIndexes.length < MAX_LOGGED_INDEXES) lostIndexes.push(entry.index);
    }
    yield { ...frame, outline: undefined };
  }
  if (lostCount > 0)
    log.warn('entries of the audit log were replaced, or have no body', {
      count: lostCount,
      first: lostIndexes,
    });
}

/**
 * Compares an entry's hash with its leaf in the Merkle tree. The only mismatch that is accepted is the
 * placeholder for a lost entry, and only before the log's newest segment. Any other mismatch rejects with
 * JournalError `corrupt`.
 */
async function verifyEntry(
  { tree, first }: StoredTree,
  entry: JournalEntry,
  lastSegmentStart: number,
  folder: string,
): Promise<'not-in-tree' | 'matches' | 'placeholder'> {
  const { index, envelope } = entry;
  if (index < first || index >= tree.size) return 'not-in-tree';
  if ((await tree.leaf(index)).equals(leafHash(envelope))) return 'matches';
  const { type, name, uses } = parseEnvelope(entry);
  const isPlaceholder = type === 'LockholmEvent' && name === ENTRY_LOST && uses.length === 0;
  if (isPlaceholder && index < lastSegmentStart) return 'placeholder';
  throw new JournalError(
    'corrupt',
    `The audit log in ${folder} cannot be imported: entry ${index} is not the one in its tree. ` +
      'The files are unchanged. Find out who can write to them or to their backup, and use a good copy.',
  );
}
