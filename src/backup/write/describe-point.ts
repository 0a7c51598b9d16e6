/**
 * Builds the summary of a new recovery point from a read snapshot (a consistent view) of the database, and
 * detects points that would add nothing to the previous one.
 */

import { randomUUID } from '@lockholm/base/crypto/random';
import { canonicalJson } from '@lockholm/base/text/canonical-json';
import type { RecoveryPoint } from '../repository/recovery-point.ts';
import { type BackupSource, findTable, type Instant } from './source.ts';

/** An idle server still writes a recovery point after this time. */
const IDLE_MS = 60_000;
/** With this many changes or more, a server does not count as idle. */
const IDLE_CHANGES = 1000;

/**
 * Returns the fields of a recovery point that depend on the server and the read snapshot. `before` is the
 * previous point, if the new one may build on it.
 */
export function describeInstant(
  source: BackupSource,
  { readSnapshot, extent: journal }: Instant,
  before: RecoveryPoint | undefined,
) {
  const { node, writer, data, deployment, lockholm, timeline, domain } = source;
  const { sealGeneration: seal } = domain.inForce;
  const { schema, position } = readSnapshot;
  const folder = deployment.pointFolder(data);
  // `hasChanges` means that the point is incremental. That is possible only if the schema is the same, and
  // the server still has every change and every audit log entry since the previous point.
  const hasChanges =
    before?.schema === schema &&
    BigInt(before.position) >= BigInt(readSnapshot.feedStart) &&
    before.journal.size >= journal.first;
  return {
    id: randomUUID(),
    timeline: timeline(),
    ...(seal > 1 && { seal }),
    hasChanges,
    lockholm,
    node,
    writer,
    ...(folder !== undefined && { folder }),
    schema,
    position,
    journal,
    segments: [],
    content: null,
    pending: [],
  };
}

/** Whether a recovery point can be skipped, because the previous one is recent and has the same state. */
export async function addsNothing(
  point: RecoveryPoint,
  before: RecoveryPoint,
  source: BackupSource,
): Promise<boolean> {
  const state = ({ journal, clusters, staleClusters, isFinal, folder = '' }: RecoveryPoint) =>
    canonicalJson([journal, clusters, staleClusters, isFinal === true, folder]);
  return (
    state(point) === state(before) &&
    Math.abs(point.time - before.time) < IDLE_MS &&
    (point.position === before.position || (point.hasChanges && (await hasOnlyHeartbeats(before, source))))
  );
}

/**
 * Whether all commits since the recovery point are heartbeats. Nodes commit every second even when they are
 * idle, but only to tables that are in no backup.
 */
async function hasOnlyHeartbeats({ position }: RecoveryPoint, source: BackupSource): Promise<boolean> {
  const changes = await source.store.changes(position, IDLE_CHANGES);
  return (
    changes.length < IDLE_CHANGES &&
    changes.every(({ table }) => findTable(source, table)?.backup === 'never')
  );
}
