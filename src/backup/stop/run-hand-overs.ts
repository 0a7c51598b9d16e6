/**
 * Moves a hand-over (the pause in which the backup is completed for a successor) through the stages that
 * hand-over.ts describes. Each step can be repeated, also by another leader.
 */

import type { Clock } from '@lockholm/base/clock';
import { messageOf } from '@lockholm/base/errors';
import { repeat, repeatSerially } from '@lockholm/base/scheduling/repeat';
import { listDisks } from '@lockholm/ebs';
import type { Leader } from '@lockholm/platform/database/leader';
import { liveNodes } from '@lockholm/platform/database/nodes';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import type { ClockGuard } from '@lockholm/platform/jobs/clock-guard';
import type { HandOverRecord } from '../nodes/records.ts';
import { staleClusterText } from '../repository/recovery-point.ts';
import type { BackupWriter } from '../write/backup.ts';
import type { DrainingParts } from './clean-stop.ts';

interface HandOverParts extends DrainingParts {
  readonly rows: Rows;
  readonly clock: Clock;
  readonly node: string;
  readonly leader: Leader;
  readonly guard: Pick<ClockGuard, 'recordTimeOff'>;
}

const TICK_MS = 250;
const PROGRESS_MS = 1000;

/**
 * Starts the loops that carry out hand-overs. Call it before the volume host first serves the attached
 * volumes. Returns a function that stops the work.
 */
export function runHandOvers(parts: HandOverParts): () => Promise<void> {
  const report = (error: Error) => parts.log.warn('the hand-over is delayed', { error });
  const loop = { tickMs: TICK_MS, report };
  const stopping = new AbortController();
  const applyToHosts = hostPauser(parts);
  // Volumes and HSMs resume together with calls. The loop retries and reports a failure.
  const stopListening = parts.handOver.onLoad(() => void applyToHosts().catch(() => undefined));
  void repeatSerially(loop, stopping.signal, () => follow(parts, applyToHosts));
  const stopLeading = parts.leader.whileLeading(({ signal }) => {
    void repeatSerially(loop, signal, () => lead(parts, signal));
    return () => undefined;
  });
  return () => {
    stopListening();
    stopping.abort();
    return stopLeading();
  };
}

/**
 * Returns a function that pauses or resumes volumes and local HSMs as the hand-over's database row requires,
 * and resolves when that is done.
 */
function hostPauser({ handOver, attachments, localHsms }: HandOverParts): () => Promise<unknown> {
  let wasPaused: boolean | undefined = false;
  let applied: Promise<unknown> = Promise.resolve();
  return () => {
    const { isPaused } = handOver;
    if (isPaused === wasPaused) return applied;
    wasPaused = isPaused;
    applied = Promise.all([
      isPaused ? attachments.pause() : attachments.resume(),
      localHsms?.pauseClients(isPaused),
    ]).catch((error: unknown) => {
      // After a failure, the state of the host is not known.
      wasPaused = undefined;
      throw error;
    });
    return applied;
  };
}

/**
 * Runs on every node: pauses its hosts, and adds its name to the row. The node has been refusing calls since
 * it loaded the row.
 */
async function follow({ handOver, node }: HandOverParts, applyToHosts: () => Promise<unknown>) {
  const { record } = handOver;
  await applyToHosts();
  if (record?.stage === 'draining' && !record.paused.includes(node))
    await handOver.update(record, ({ paused }) => ({ paused: [...paused, node] }));
}

/** Runs on the leader: does the work of the current stage. `term` aborts when this node stops leading. */
async function lead(parts: HandOverParts, term: AbortSignal): Promise<void> {
  const { handOver } = parts;
  const { record } = handOver;
  const writer = record && parts.writer();
  if (record === undefined || writer === undefined) return;
  try {
    if (record.stage === 'draining') await drain(parts, record, writer, term);
    else if (record.stage === 'closing') {
      const { time, staleClusters } = await writer.writeLastPoint(record.losses.length === 0);
      const losses = [...record.losses, ...staleClusters.map(staleClusterText)];
      await handOver.update(record, () => ({ stage: 'done', time, losses, detail: '' }));
    } else if (record.stage === 'resuming') {
      await parts.guard.recordTimeOff(record.began, parts.clock.now());
      await writer.writePoint();
      await handOver.update(record, () => 'delete');
    }
  } catch (error) {
    if (term.aborted) return;
    const detail = messageOf(error);
    // Once a last recovery point may exist, only another point lets the server resume serving.
    if (record.stage === 'draining') await handOver.update(record, () => ({ stage: 'failed', detail }));
    else if (detail !== record.detail) await handOver.update(record, () => ({ detail }));
    throw error;
  }
}

async function drain(parts: HandOverParts, record: HandOverRecord, writer: BackupWriter, term: AbortSignal) {
  const { handOver, attachments, rows, clock, node } = parts;
  const nodes = new Set([node, ...(await liveNodes(rows)).map(({ id }) => id)]);
  const serving = nodes.difference(new Set(record.paused));
  if (serving.size > 0 && clock.now() <= record.deadline) return;
  if (serving.size > 0) throw new Error(`the time ran out while waiting for ${[...serving].join(', ')}`);

  await attachments.disconnect();
  // List the disks that are still being created before the volumes are backed up. Otherwise a job could
  // complete a disk afterwards, and that disk would be neither in the backup nor reported.
  const losses = (await listDisks(rows))
    .filter(({ isPending }) => isPending)
    .map(({ id }) => `${id} is still being created, so it is not in the backup`);
  const cancellation = new AbortController();
  const stopReporting = repeat(PROGRESS_MS, () => {
    const isCancelled = handOver.record?.deadline !== record.deadline || !handOver.isPaused;
    if (isCancelled || term.aborted || clock.now() > record.deadline) cancellation.abort();
    else handOver.update(record, () => ({ detail: writer.progress })).catch(() => undefined);
  });
  const { lost } = await writer.drain(cancellation.signal).finally(stopReporting);
  if (lost !== undefined) losses.push(lost);
  await handOver.update(record, () => ({
    stage: 'closing',
    losses,
    detail: 'writing the last recovery point',
  }));
}
