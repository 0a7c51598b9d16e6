/**
 * `lockholm audit repair`: rewrites damaged segment files of the audit log while the server is stopped.
 * Intact entries are kept, lost entries are replaced with placeholders, and the damaged originals are saved.
 *
 * A segment is a range of consecutive entries, with a file of compressed blocks and an index file. The log's
 * `head` has its first index, its size, and the start of its last segment.
 */

import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { Command } from 'commander';
import { journalPath } from '../../../base/files/data-files.ts';
import { lockDataFolder } from '../../../base/files/data-lock.ts';
import { replaceFileDurably, syncFolder } from '../../../base/files/durable-file.ts';
import { actAsOwner } from '../../../base/files/folder-owner.ts';
import { ignoreMissing } from '../../../base/files/missing-files.ts';
import { HOME_REGION, OPERATOR_ACCOUNT } from '../../../base/ids.ts';
import { createEncoder } from '../../../server/platform/audit/event.ts';
import type { Head } from '../../../server/platform/audit/journal/format.ts';
import { isIntact, repairSegment } from '../../../server/platform/audit/journal/local/repair.ts';
import {
  blocksPath,
  readIndex,
  replaceSegment,
  segmentsIn,
} from '../../../server/platform/audit/journal/local/segments.ts';
import { JournalFiles } from '../../../server/platform/audit/journal/read-files.ts';
import { lockholmEvent } from '../../../server/platform/audit/lockholm-event.ts';
import { refuseDevelopmentServer } from '../../../server/platform/database/development-folder.ts';
import { ENTRY_LOST } from '../../../verify/log/entry.ts';
import { addServerOptions } from '../../program/program.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { print, printJson } from '../../terminal/output.ts';
import { progressLine } from '../../terminal/progress.ts';
import { openStoredLog } from './stored-log.ts';

/** The range of entries in a segment. `end` is the index of the first entry of the next segment. */
interface Span {
  readonly first: number;
  readonly end: number;
}

const defineCommand = (audit: Command) =>
  addServerOptions(
    audit
      .command('repair')
      .argument('[files...]', 'the damaged files (default: check all segments)')
      .summary('Recover the intact entries of damaged audit log files')
      .description('Recover the intact entries of damaged audit log files. Stop the server first.')
      .option('--yes', 'make the repair, and replace unrecoverable entries with placeholders'),
  );

type Options = OptionsOf<typeof defineCommand>;

export function registerRepair(audit: Command): void {
  defineCommand(audit).action(async (files, options) => {
    const { data, json } = options;
    if (!existsSync(journalPath(data)))
      throw new Failure(`${data} has no audit log in files. Name the server's data folder with --data.`);
    using _owner = actAsOwner(data);
    refuseDevelopmentServer(data);
    using locks = new DisposableStack();
    for (const name of ['lock', 'api-lock'] as const) locks.defer(await lockDataFolder(data, name));
    const { head } = await JournalFiles.open(journalPath(data));
    const Originals = join(data, `damaged-journal-${Date.now()}`);
    const damaged = await findDamaged(journalPath(data), head, files);
    const Segments = await Array.fromAsync(damaged, (span) => repair(span, head, Originals, options));
    if (json) return printJson({ Segments, Originals });
    for (const { First, LostEntries } of Segments)
      print(`Segment ${First} is repaired. Lost entries: ${LostEntries}.`);
    print(`The damaged files are in ${Originals}. Start the server, and run: lockholm audit verify`);
    if (Segments.some(({ LostEntries }) => LostEntries > 0))
      print('It fails until the loss is accepted with: lockholm recover --new-log');
  });
}

const readSegment = async (folder: string, first: number): Promise<Buffer> =>
  (await readFile(blocksPath(folder, first)).catch(ignoreMissing)) ?? Buffer.alloc(0);

/**
 * Returns the damaged segments, or rejects with Failure if there are none. If all files of a segment are
 * missing, its entries are treated as part of the previous segment.
 */
async function findDamaged(folder: string, head: Head, files: readonly string[]): Promise<readonly Span[]> {
  // A segment's index file may still exist although its blocks file is missing.
  const names = (await readdir(folder)).map((name) => name.replace(/\.index$/, '.blocks'));
  const firsts = [...new Set([head.first, ...segmentsIn(names), head.segment])].filter(
    (first) => first >= head.first && first <= head.segment,
  );
  const named = segmentsIn(files.map((path) => basename(path)));
  const damaged: Span[] = [];
  const progress = progressLine();
  for (const [i, first] of firsts.entries()) {
    if (files.length > 0 && !named.includes(first)) continue;
    progress.show(`reading segment ${i + 1} of ${firsts.length}`);
    const span = { first, end: firsts[i + 1] ?? head.size };
    if (!isIntact({ ...span, bytes: await readSegment(folder, first) })) damaged.push(span);
  }
  progress.end();
  if (damaged.length > 0) return damaged;
  throw new Failure('No damage was found in a segment.');
}

/** Repairs one segment. The original is saved in the folder `originals`, and then replaced atomically. */
async function repair(span: Span, head: Head, originals: string, options: Options) {
  const { data } = options;
  const folder = journalPath(data);
  const { first } = span;
  const original = await readSegment(folder, first);
  const encode = createEncoder(head.name);
  const home = { account: OPERATOR_ACCOUNT, region: HOME_REGION };
  const { bytes, lost } = repairSegment(
    { ...span, bytes: original, index: (await readIndex(folder, first)) ?? [] },
    (time = Date.now()) => encode(lockholmEvent(ENTRY_LOST, home, time, {})),
  );
  if (lost > 0) await requireLossAllowed(span, lost, head, options);
  await mkdir(originals, { mode: 0o700, recursive: true });
  await syncFolder(data);
  await replaceFileDurably(blocksPath(originals, first), original, 0o600);
  await replaceSegment(folder, first, bytes);
  return { First: first, LostEntries: lost };
}

/** Rejects unless the lost entries can be replaced with placeholders, and the user has confirmed it. */
async function requireLossAllowed({ first, end }: Span, lost: number, head: Head, { data, yes }: Options) {
  const problem = `The segment that begins at entry ${first} has ${lost} damaged entries.`;
  const advice = 'If the backup has them, start the server, and lockholm admin scrub puts them back.';
  if (first === head.segment)
    throw new Failure(
      `${problem} ${advice} Entries of the last segment cannot be replaced with placeholders.`,
    );
  if (!yes) throw new Failure(`${problem} ${advice} Otherwise add --yes.`, EXIT_USAGE);
  using log = await openStoredLog(data);
  // Only entries that the Merkle tree already covers may be replaced. Otherwise the tree would include the
  // placeholders as real entries, and no verification would show the loss.
  if (log.record === undefined || first < log.record.first || end > log.record.size)
    throw new Failure(
      'The log’s tree does not cover the damaged entries yet, so they cannot be replaced. Let the server run ' +
        'for a minute, and try again. If it still signs no checkpoints, restore the backup: docs/operations/backup-and-restore.md',
    );
}
