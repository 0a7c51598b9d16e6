/** Moves a hand-over through the stages that hand-over.ts describes. Each step can be repeated, also by another leader. */

import type { Clock } from '../../core/clock.ts';
import { messageOf } from '../../core/errors.ts';
import { repeat, repeatSerially } from '../../core/repeat.ts';
import type { Leader } from '../../platform/database/leader.ts';
import { liveNodes } from '../../platform/database/nodes.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import { listDisks } from '../../services/ec2/index.ts';
import type { HandOverRecord } from '../nodes/records.ts';
import { staleClusterText } from '../repository/point.ts';
import type { BackupWriter } from '../write/backup.ts';
import type { DrainingParts } from './clean-stop.ts';

interface HandOverParts extends DrainingParts {
  readonly rows: Rows;
  readonly clock: Clock;
  readonly node: string;
  readonly leader: Leader;
}

const TICK_MS = 250;
const PROGRESS_MS = 1000;

/** Call it before the attachments are first exported. Returns a function that stops the work. */
export function runHandOvers(parts: HandOverParts): () => Promise<void> {
  const report = (error: Error) => parts.log.warn('the hand-over is delayed', { error });
  const loop = { tickMs: TICK_MS, report };
  const stopping = new AbortController();
  void repeatSerially(loop, stopping.signal, () => follow(parts));
  const stopLeading = parts.leader.whileLeading(({ signal }) => {
    void repeatSerially(loop, signal, () => lead(parts, signal));
    return () => undefined;
  });
  return () => {
    stopping.abort();
    return stopLeading();
  };
}

/** Every node does this. It refuses calls from the moment that it has loaded the row. */
async function follow({ handOver, attachments, node }: HandOverParts): Promise<void> {
  const { record, isPaused } = handOver;
  if (record === undefined || !isPaused) return attachments.resume();
  await attachments.pause();
  if (record.stage === 'draining' && !record.paused.includes(node))
    await handOver.update(record, ({ paused }) => ({ paused: [...paused, node] }));
}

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
      await writer.writeLastPoint(false);
      await handOver.update(record, () => 'delete');
    }
  } catch (error) {
    if (term.aborted) return;
    const detail = messageOf(error);
    // Once a last point may exist, only another point lets the server serve again.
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
  // A job may complete one of these after the volumes were captured, so they are listed before that.
  const losses = (await listDisks(rows))
    .filter(({ isPending }) => isPending)
    .map(({ id }) => `${id} is still being created, so it is not in the backup`);
  const givenUp = new AbortController();
  const stopReporting = repeat(PROGRESS_MS, () => {
    const isCancelled = handOver.record?.deadline !== record.deadline || !handOver.isPaused;
    if (isCancelled || term.aborted || clock.now() > record.deadline) givenUp.abort();
    else handOver.update(record, () => ({ detail: writer.progress })).catch(() => undefined);
  });
  await writer.drain(givenUp.signal).finally(stopReporting);
  await handOver.update(record, () => ({ stage: 'closing', losses, detail: 'writing the last point' }));
}
