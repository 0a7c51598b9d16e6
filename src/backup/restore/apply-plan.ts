/**
 * Applies a restore plan (plan.ts): reads the rows and the audit log of a recovery point from its snapshot
 * and the points that follow the snapshot.
 */

import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { isoTime } from '@lockholm/base/aws/operator-shapes';
import { journalPath, laterCallsPath } from '@lockholm/base/files/data-files';
import type { EncodedEvent } from '@lockholm/platform/audit/contract';
import { readRestoredLog } from '@lockholm/platform/audit/journal/restored-log';
import { BackupError, damagedFile } from '../errors.ts';
import { type Archive, openArchive, readRecords } from '../repository/archive.ts';
import { canDecrypt } from '../repository/encrypted-records.ts';
import { historyOf } from '../repository/histories.ts';
import { type CopiedRow, type RecoveryPoint, rowOfRecord } from '../repository/recovery-point.ts';
import type { Repository } from '../repository/repository.ts';
import { unnumberedIn } from '../repository/unnumbered.ts';
import { type LaterCallsEnd, toLaterCall } from './later-calls.ts';
import type { NeededEntries } from './needed-entries.ts';
import { planRestore, type RestorePlan } from './plan.ts';
import { TargetFiles } from './target-files.ts';
import { TargetLog } from './target-log.ts';

/**
 * Writes the audit log to `files`, and passes the database rows to `put`. The log also gets the target's
 * *unnumbered* events, which were committed but had no index in the audit log yet when the recovery point was
 * taken. With `needed`, the log lacks the entries that the rows do not need, as if they had expired.
 */
export async function applyPlan(
  repository: Repository,
  { snapshot, changes, target }: RestorePlan,
  files: TargetFiles,
  put: (row: CopiedRow) => void,
  needed?: Pick<NeededEntries, 'first'>,
): Promise<Pick<TargetLog, 'losses' | 'lostBefore'>> {
  const events = new Map<string, EncodedEvent>();
  const log = new TargetLog(files);
  async function apply(planned: RestorePlan['changes'][number]): Promise<void> {
    const archive = await openArchive<RecoveryPoint>(repository, planned.name);
    if (archive.hash !== planned.hash) throw damagedFile(planned.name);
    for await (const [head, body] of readRecords(repository, archive)) {
      if (head[0] === 'row') put(rowOfRecord(head, body));
      else if (head[0] === 'block') log.addFrames(body);
      else if (archive.summary.id === target.summary.id)
        for (const event of unnumberedIn(head, body)) events.set(event.id, event);
    }
  }
  // A snapshot has no blocks of its own. Its rows tell which of its log files are needed.
  await apply(snapshot);
  await log.addFiles(historyOf(repository, target.summary), snapshot.summary, needed?.first ?? 0);
  for (const planned of changes) await apply(planned);
  log.finish(target.summary, [...events.values()]);
  return log;
}

/**
 * Writes a list of the calls that a restore to `target` undoes, if the repository has all of them. Returns
 * the archives that the list came from, so that the first start can authenticate them.
 */
export async function saveLaterCalls(
  repository: Repository,
  target: Archive<RecoveryPoint>,
  data: string,
): Promise<readonly Archive[]> {
  const point = target.summary;
  const restored = new Set<string>();
  for await (const [head, body] of readRecords(repository, target))
    for (const { id } of unnumberedIn(head, body)) restored.add(id);
  const plan = await planRestore(repository).catch((error: unknown) => {
    if (!(error instanceof BackupError && error.code === 'seal')) throw error;
  });
  if (!plan || plan.damage.length > 0 || plan.target.summary.journal.first > point.journal.size) return [];
  // The seal of the restored recovery point cannot authenticate the points after a rotation.
  if (plan.target.summary.seal !== point.seal) return [];
  // After an earlier rollback, no single log has all the later calls.
  if ((plan.target.summary.historyFrom ?? 1) > point.number) return [];
  if (!canDecrypt(repository, plan.target.summary.records.keyId)) return [];
  using files = new TargetFiles(join(data, 'later'));
  const { lostBefore } = await applyPlan(repository, plan, files, () => undefined);
  // Write the list only if no later entry is lost, because a list that lacks a revocation would be worse than
  // none.
  const isWhole = lostBefore <= point.journal.size;
  const last: LaterCallsEnd = { end: isoTime(plan.target.summary.time) };
  async function* lines(): AsyncGenerator<string> {
    for await (const event of readRestoredLog(journalPath(files.folder), point.journal.size)) {
      const call = restored.has(event.id) ? undefined : toLaterCall(event);
      if (call !== undefined) yield `${JSON.stringify(call)}\n`;
    }
    yield `${JSON.stringify(last)}\n`;
  }
  if (isWhole) await writeFile(laterCallsPath(data), lines(), { mode: 0o600 });
  await rm(files.folder, { recursive: true });
  return isWhole ? [plan.snapshot, plan.target] : [];
}
