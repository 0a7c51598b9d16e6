/**
 * Checks segment files before their entries get MACs: docs/internals/formats/journal-segments.md,
 * "Conversion".
 */
import type { Log } from '../../../base/log.ts';
import type { TileTree } from '../../../base/tlog/tiles.ts';
import { ENTRY_LOST, leafHash, parseEnvelope } from '../../../verify/log/entry.ts';
import { type JournalEntry, JournalError } from '../../platform/audit/contract.ts';
import { readHeaders, readSegments } from './read-segments.ts';
import { chainStart } from './segment-file.ts';

/** A tree, and the index of its first leaf that is not blank. */
export interface Leaves {
  readonly tree: TileTree;
  readonly first: number;
}

const PROGRESS_EVERY = 100_000;

/** Yields the entries of a folder, and logs how far it has come. */
async function* readWithProgress(folder: string, message: string, log: Pick<Log, 'info'>) {
  const starts = (await readHeaders(folder)).map(({ first }) => first);
  let entries = 0;
  for await (const entry of readSegments(folder)) {
    if (entries % PROGRESS_EVERY === 0) {
      const segment = starts.findLastIndex((start) => start <= entry.index) + 1;
      log.info(message, { entries, segment, segments: starts.length });
    }
    entries += 1;
    yield entry;
  }
}

const contradicts = (folder: string, what: string): JournalError =>
  new JournalError(
    'corrupt',
    `The audit log in ${folder} cannot be converted: ${what}. The files are unchanged. ` +
      'Find out who can write to them or to their backup, and use a good copy.',
  );

/**
 * Rejects unless the tree has the entry, or does not cover it. Before the index `lastSegment`, a repair may
 * have put a placeholder in its place; then this returns true.
 */
export async function checkLeaf(
  { tree, first }: Leaves,
  entry: JournalEntry,
  lastSegment: number,
  folder: string,
) {
  const { index, envelope } = entry;
  if (index < first || index >= tree.size || (await tree.leaf(index)).equals(leafHash(envelope)))
    return false;
  const { type, name, uses } = parseEnvelope(entry);
  if (index < lastSegment && type === 'LockholmEvent' && name === ENTRY_LOST && uses.length === 0)
    return true;
  throw contradicts(folder, `entry ${index} is not the one in its tree`);
}

/**
 * Checks the chain by which each segment vouches for the one before it. Only the last segment of a backup is
 * in an archive with a MAC. A repair breaks the chain, so all entries before a break must be in the tree.
 */
export async function checkChain(
  folder: string,
  openTree: () => Promise<Leaves | undefined>,
  log: Pick<Log, 'info'>,
) {
  const headers = await readHeaders(folder);
  const oldest = headers[0];
  const last = headers.at(-1);
  if (oldest === undefined || last === undefined || oldest === last) return;
  let chain = chainStart(oldest);
  let at = 1;
  let broken = 0;
  for await (const { index, envelope } of readWithProgress(folder, 'the audit log is being checked', log)) {
    const next = headers[at];
    if (next === undefined) break;
    chain.update(leafHash(envelope));
    if (index + 1 < next.first) continue;
    if (!chain.digest().equals(next.previous)) broken = next.first;
    [chain, at] = [chainStart(next), at + 1];
  }
  if (broken === 0) return;
  const leaves = await openTree();
  if (leaves === undefined || leaves.first > oldest.first || leaves.tree.size < broken)
    throw contradicts(folder, `the segment at entry ${broken} does not continue the one before it`);
  for await (const entry of readSegments(folder)) {
    if (entry.index >= broken) return;
    await checkLeaf(leaves, entry, last.first, folder);
  }
}
