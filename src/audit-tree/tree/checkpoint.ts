/**
 * Creates a checkpoint of the audit log: signs the size and root of its Merkle tree, collects cosignatures
 * from the witnesses (external services that check that the log only grows), and stores the result.
 */
import { isDeepStrictEqual } from 'node:util';
import type { Witness } from '@lockholm/audit-verifier/log/witnesses';
import { checkpointText, parseCheckpoint } from '@lockholm/base/tlog/checkpoint';
import {
  findCosignature,
  parseNote,
  parseVerifierKey,
  signatureLine,
  verifierKey,
} from '@lockholm/base/tlog/note';
import type { PublishedCheckpoint, WitnessState } from '@lockholm/platform/audit/log-tree';
import { type SignedCheckpoint, type TreeRecord, treeTable } from '@lockholm/platform/audit/tree-rows';
import { retryConflicts } from '@lockholm/platform/database/conflict';
import type { TreeParts } from './parts.ts';
import { type CurrentTree, readRecord } from './stored-tree.ts';
import { requestCosignature, WitnessError } from './witnesses.ts';

const WITNESS_WAIT_MS = 5000;

/** Returns the tree's size and root from a checkpoint's signed text (its note). */
const headIn = ({ note }: SignedCheckpoint) => parseCheckpoint(parseNote(note).text);

export const publishedOf = (
  { first, earlier }: TreeRecord,
  signed: SignedCheckpoint,
): PublishedCheckpoint => ({
  ...signed,
  ...headIn(signed),
  first,
  earlier,
});

/**
 * Signs and stores a checkpoint of the current tree. A witness's failure is recorded in the result, and is
 * not thrown. If nothing has changed, nothing is written.
 * @param isFirst Whether to contact even the witnesses that have already cosigned this checkpoint. The stored
 *   cosignatures may have been rolled back together with the log.
 */
export async function signCheckpoint(
  parts: TreeParts,
  current: CurrentTree,
  witnesses: readonly Witness[],
  stopping: AbortSignal,
  isFirst: boolean,
): Promise<PublishedCheckpoint> {
  const { origin, checkpoint: before } = current.stored.value;
  const { size, root } = current.tree;
  const { signature, publicKey } = await parts.engine.call('signCheckpoint', { origin, size, root });
  const key = verifierKey('log', origin, publicKey);
  const note = `${checkpointText({ origin, size, root })}\n${signatureLine(key, signature)}`;
  // The previous checkpoint, if the tree has not changed since. Its cosignatures are reused.
  const same = before?.note.startsWith(note) ? before : undefined;
  const kept = isFirst ? undefined : same?.note;
  const time = same?.time ?? parts.clock.now();
  const timeout = new AbortController();
  using _ = setTimeout(() => timeout.abort(), parts.witnessWaitMs ?? WITNESS_WAIT_MS);
  const signal = AbortSignal.any([stopping, timeout.signal]);
  const answers = await Promise.all(
    witnesses.map((witness) => askWitness(parts, current, witness, { note, kept, signal })),
  );
  stopping.throwIfAborted();
  const signed: SignedCheckpoint = {
    note: note + answers.map(({ line }) => line).join(''),
    key: key.text,
    time,
    witnesses: answers.map(({ state }) => state),
  };
  await retryConflicts(async () => {
    const stored = await readRecord(parts.treeRows);
    if (stored?.value.origin !== origin) return;
    const { checkpoint } = stored.value;
    if (checkpoint && (headIn(checkpoint).size > size || isDeepStrictEqual(checkpoint, signed))) return;
    await parts.treeRows.commit(treeTable.update(stored, { ...stored.value, checkpoint: signed }));
  });
  return publishedOf(current.stored.value, signed);
}

async function askWitness(
  { treeRows, proxies }: TreeParts,
  { stored, tree }: CurrentTree,
  witness: Witness,
  {
    note,
    kept,
    signal,
  }: { readonly note: string; readonly kept: string | undefined; readonly signal: AbortSignal },
): Promise<{ readonly line: string; readonly state: WitnessState }> {
  const { key } = witness;
  const { checkpoint: before } = stored.value;
  const { size = 0, time = 0, disagrees } = before?.witnesses.find((state) => state.key === key) ?? {};
  try {
    const cosignature =
      (kept && findCosignature(parseNote(kept), parseVerifierKey('witness', key))) ||
      (await requestCosignature(witness, { note, tree, oldSize: size, signal, proxies }));
    return { line: cosignature.line, state: { key, size: tree.size, time: cosignature.time } };
  } catch (error) {
    if (!(error instanceof WitnessError)) throw error;
    const { conflictingSize: other, message: problem } = error;
    // The witness may know a larger tree without disagreeing, because another node may have just sent it one.
    const isOurs =
      other !== undefined && other > tree.size && other <= ((await readRecord(treeRows))?.value.size ?? 0);
    return {
      line: '',
      state: {
        key,
        size,
        time,
        problem,
        ...((disagrees || (other !== undefined && !isOurs)) && { disagrees: true }),
      },
    };
  }
}
