/**
 * Notes in the custody report about past reads of a key or bucket, according to the audit log. They cover
 * reads through presigned URLs, and reads for which the analysis of the policies (reach.ts) finds no
 * permission. Such a read would reveal a bug in that analysis.
 */

import { type Delivery, UNKNOWN_HOLDER } from '@lockholm/platform/audit/views/deliveries';
import type { Sources } from '../../sources/index.ts';
import { originOf } from '../../sources/index.ts';
import type { Note } from '../shared/notes.ts';
import type { Gate } from './gates.ts';
import type { Reach } from './reach.ts';

/** A key or bucket. */
export interface ReadResource {
  readonly arn: string;
  readonly account: string;
  /** Milliseconds since the epoch. */
  readonly created: number;
  /** Loads the resource's policy and grants. */
  readonly loadGate: () => Promise<Gate>;
}

/**
 * Returns the notes on a resource. `reach` is the graph of IAM principals, and MUST have been loaded before
 * the resource's database row was read.
 */
export async function pastReadNotes(
  sources: Sources,
  reach: Reach,
  resource: ReadResource,
): Promise<readonly Note[]> {
  const { arn, created } = resource;
  // The audit log's summary of reads, by caller.
  const deliveries = await sources.deliveries(arn);
  const presigned = deliveries.reduce((last, { lastPresigned = 0 }) => Math.max(last, lastPresigned), 0);
  const notes = (await findDeniedReaders(sources, reach, resource, deliveries)).map(
    (origin): Note => ({ kind: 'unexplained-read', arn, origin }),
  );
  if (presigned > 0 && presigned >= created) notes.push({ kind: 'presigned-read', arn, last: presigned });
  return notes;
}

/**
 * Returns the external callers that have read the resource since the last change of permissions, although the
 * search finds no path for them.
 */
async function findDeniedReaders(
  { permissionsChangedAt, checksNoSignatures }: Sources,
  reach: Reach,
  { account, loadGate }: ReadResource,
  deliveries: readonly Delivery[],
): Promise<readonly string[]> {
  if (permissionsChangedAt === undefined || checksNoSignatures()) return [];
  const changedAt = await permissionsChangedAt();
  const recent = deliveries.filter(({ lastRead = 0 }) => lastRead > changedAt);
  const readers = new Set(recent.map(({ holder }) => originOf(holder))).difference(
    new Set([account, UNKNOWN_HOLDER]),
  );
  if (readers.size === 0) return [];
  const paths = await reach.originsOf([await loadGate()]);
  // If permissions changed after the graph was read, a mismatch proves nothing.
  return (await permissionsChangedAt()) < reach.openedAt ? [...readers.difference(paths)] : [];
}
