import { existsSync } from 'node:fs';
import { mkdir, readdir, readFile, rename } from 'node:fs/promises';
import { basename, join } from 'node:path';
import type { Command } from 'commander';
import { refuseEarlierFolder } from '../../convert/earlier-folder.ts';
import { HOME_REGION } from '../../core/ids.ts';
import type { JsonObject } from '../../core/json.ts';
import { TileTree } from '../../core/tlog/tiles.ts';
import { JournalError } from '../../platform/audit/contract.ts';
import { ENTRY_LOST, JOURNAL_REPAIRED } from '../../platform/audit/entry.ts';
import { createEncoder } from '../../platform/audit/event.ts';
import { openJournal } from '../../platform/audit/journal/journal.ts';
import { repairSegment } from '../../platform/audit/journal/repair.ts';
import { type FileKind, segmentPath, segmentsAmong } from '../../platform/audit/journal/segment-file.ts';
import { scanSegment } from '../../platform/audit/journal/segment-scan.ts';
import { lockholmEvent } from '../../platform/audit/lockholm-event.ts';
import { headOf } from '../../platform/audit/tree-rows.ts';
import { lockDataFolder } from '../../platform/database/data-lock.ts';
import { journalPath, nodePath } from '../../platform/files/data-files.ts';
import { replaceFileDurably, syncFolder } from '../../platform/files/durable-file.ts';
import { ignoreMissing, listIfExists } from '../../platform/files/missing-files.ts';
import { OPERATOR_ACCOUNT } from '../../platform/service/operator/operation.ts';
import { EXIT_USAGE, Failure } from '../failure.ts';
import { print, printJson } from '../output.ts';
import { addServerOptions } from '../program.ts';
import { progressLine } from '../progress.ts';
import { openStoredLog } from './stored-log.ts';

interface Options {
  readonly data: string;
  readonly json?: boolean;
  readonly yes?: boolean;
}

/** The entries of a segment. `end` is the first index of the next. */
interface Span {
  readonly first: number;
  readonly end: number;
}

/** The originals are in this folder until their repair is journalled, so that the next run finishes an interrupted one. */
const UNFINISHED = 'damaged-journal';

export function registerRepair(audit: Command): void {
  const command = audit
    .command('repair')
    .argument('[files...]', 'the damaged files; by default all closed segments are read')
    .description('keep what is intact in damaged files of the journal; the server must be stopped')
    .option('--yes', 'no backup has a good copy');
  addServerOptions(command).action(async (files: readonly string[], { data, json, yes }: Options) => {
    if (!existsSync(journalPath(data)))
      throw new Failure(`${data} has no journal in files. Name the server's data folder with --data.`);
    await refuseEarlierFolder(data);
    using locks = new DisposableStack();
    for (const name of ['lock', 'front-lock'] as const) locks.defer(await lockDataFolder(data, name));
    const damaged = await findDamaged(data, files);
    if (!yes)
      throw new Failure(
        `The segments that begin at entries ${damaged.map(({ first }) => first).join(', ')} are damaged. If a backup has them, copy ` +
          'them from there and lose nothing: docs/operate/damaged-journal.md. Otherwise add --yes.',
        EXIT_USAGE,
      );
    const Segments = await repair(data, damaged);
    const Originals = join(data, `${UNFINISHED}-${Date.now()}`);
    await rename(join(data, UNFINISHED), Originals);
    await syncFolder(data);
    if (json) return printJson({ Segments, Originals });
    for (const { First, LostEntries } of Segments)
      print(`Segment ${First} is repaired. Lost entries: ${LostEntries}.`);
    print(`The damaged files are in ${Originals}. Start the server, and run: lockholm audit verify`);
    if (Segments.some(({ LostEntries }) => LostEntries > 0))
      print('It fails until the loss is accepted with: lockholm audit new-log');
  });
}

/** Rejects with Failure if there is none. */
async function findDamaged(data: string, files: readonly string[]): Promise<readonly Span[]> {
  const folder = journalPath(data);
  const firsts = segmentsAmong(await readdir(folder));
  const named = segmentsAmong(files.map((path) => basename(path)));
  const unfinished = segmentsAmong(await listIfExists(join(data, UNFINISHED)));
  const damaged: Span[] = [];
  const progress = progressLine();
  for (const [i, first] of firsts.entries()) {
    const end = firsts[i + 1];
    if (end !== undefined && unfinished.includes(first)) damaged.push({ first, end });
    if (end === undefined || unfinished.includes(first) || (files.length > 0 && !named.includes(first)))
      continue;
    progress.show(`reading segment ${i + 1} of ${firsts.length - 1}`);
    await scanSegment(folder, first, false).catch((error: unknown) => {
      if (!(error instanceof JournalError && error.code === 'corrupt')) throw error;
      damaged.push({ first, end });
    });
  }
  progress.end();
  if (damaged.length > 0) return damaged;
  throw new Failure('No damage was found in a closed segment. The last segment cannot be repaired.');
}

async function repair(data: string, damaged: readonly Span[]) {
  const [folder, originals] = [journalPath(data), join(data, UNFINISHED)];
  const node = (await readFile(nodePath(data), 'utf8')).trim();
  const encode = createEncoder(node);
  const event = (name: string, facts: JsonObject, time = Date.now()) =>
    encode(lockholmEvent(name, { account: OPERATOR_ACCOUNT, region: HOME_REGION }, time, facts));
  using log = await openStoredLog(data);
  const { record } = log;
  if (record === undefined || damaged.some(({ first, end }) => first < record.first || end > record.size))
    throw new Failure('The log’s tree does not cover the damaged entries yet, so they cannot be repaired.');
  const tree = await TileTree.open(headOf(record), record.first, log.readTile);
  await mkdir(originals, { mode: 0o700, recursive: true });
  await syncFolder(data);
  const repairs = await Array.fromAsync(damaged, async ({ first, end }) => {
    const keep = async (kind: FileKind): Promise<Buffer> => {
      const read = (from: string) => readFile(segmentPath(from, first, kind)).catch(ignoreMissing);
      const [bytes = Buffer.alloc(0), original] = [await read(folder), await read(originals)];
      if (original !== undefined) return Buffer.concat([bytes, original]);
      await replaceFileDurably(segmentPath(originals, first, kind), bytes, 0o600);
      return bytes;
    };
    const leaves: string[] = [];
    for (let index = first; index < end; index++) leaves.push((await tree.leaf(index)).toString('hex'));
    const segment = { first, leaves, bytes: { log: await keep('log'), bodies: await keep('bodies') } };
    const lostEntries = await repairSegment(folder, segment, (time, facts) => event(ENTRY_LOST, facts, time));
    return { first, lostEntries };
  });
  const journal = await openJournal(folder, { node, segmentBytes: Infinity });
  await Promise.all(repairs.map((facts) => journal.append(event(JOURNAL_REPAIRED, facts)))).finally(() =>
    journal.close(),
  );
  return repairs.map(({ first, lostEntries }) => ({ First: first, LostEntries: lostEntries }));
}
