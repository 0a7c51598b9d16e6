/**
 * Finds the newest recovery point in the backup repository. Before nodes use a database that may have been
 * rolled back, reconciler.ts compares the database with this recovery point. Until that is done, the *gate*
 * blocks all other use of the database.
 */
import { setTimeout as delay } from 'node:timers/promises';
import type { Archive, RecoveryPoint } from '@lockholm/backup/readers';
import {
  findNewestRecoveryPoint,
  openAuthentic,
  type Repository,
  requireRepository,
} from '@lockholm/backup/readers';
import type { Clock } from '@lockholm/base/clock';
import { CodedError, messageOf } from '@lockholm/base/errors';
import type { Log } from '@lockholm/base/log';
import { retry } from '@lockholm/base/scheduling/retry';
import type { Engine } from '@lockholm/keys/engine/protocol/messages';
import type { Database, PostgresStore } from '@lockholm/platform/database/postgres';
import type { Tables } from '@lockholm/platform/database/table';
import type { RollParts } from './roll-forward.ts';
import type { StoredState } from './stored-state.ts';

export interface ReconcilerParts {
  readonly postgres: PostgresStore;
  /**
   * A connection whose SQL statements MUST NOT wait at the gate, because they are used to decide whether it
   * opens.
   */
  readonly database: Database;
  readonly engine: Engine;
  readonly tables: Tables;
  readonly clock: Clock;
  readonly log: Log;
  readonly repository: { readonly path: string; readonly files: Repository } | undefined;
}

/**
 * How long to wait for the repository. The wait is longer after a known loss: the repository is then probably
 * ahead, and opening the gate without it would make the two diverge.
 */
const REPOSITORY_MS = { unsuspected: 10_000, afterLoss: 30_000 };

/**
 * Returns the newest intact recovery point, without authenticating it. Returns undefined if the repository
 * has no point, or does not answer in time.
 */
export async function findNewest(
  { repository, log }: ReconcilerParts,
  hasLost: boolean,
): Promise<Archive<RecoveryPoint> | undefined> {
  if (repository === undefined) return undefined;
  const read = async () => {
    await requireRepository(repository.files);
    return (await findNewestRecoveryPoint(repository.files)).head;
  };
  const ms = hasLost ? REPOSITORY_MS.afterLoss : REPOSITORY_MS.unsuspected;
  const deadline = performance.now() + ms;
  const late = delay(ms, undefined, { ref: false }).then(() => Promise.reject(new Error('no answer')));
  // The outage that has caused a failover may have hit the repository too.
  const reading = retry(read, { isTransient: () => hasLost && performance.now() < deadline, pauseMs: 1000 });
  return Promise.race([reading, late]).catch((error: unknown) => {
    log.warn('the database cannot be compared with the backup repository', { reason: messageOf(error) });
    return undefined;
  });
}

/**
 * Returns the inputs for a roll forward, which applies the recovery points that the database lacks. Returns
 * undefined if the server was restored and is not yet promoted, or if the recovery point belongs to another
 * server. The continuous backup reports such a recovery point later.
 */
export async function rollPartsFor(
  { repository, tables }: ReconcilerParts,
  { inside, source, parts, journal, restore }: StoredState,
  newest: Archive<RecoveryPoint> | undefined,
): Promise<RollParts | undefined> {
  if (repository === undefined || newest === undefined || restore?.promoted === 'no') return undefined;
  const authentic = await openAuthentic<RecoveryPoint>(repository.files, newest.name, source).catch(
    (error: unknown) => void repositoryProblem(error),
  );
  if (authentic?.hash !== newest.hash || newest.summary.timeline !== (restore?.id ?? '')) return undefined;
  return {
    inside,
    repository: repository.files,
    path: repository.path,
    newest,
    source,
    tables,
    log: parts,
    journal,
  };
}

/**
 * Describes an error of the repository, which the next attempt will read again. Rethrows errors of the
 * database, the audit log or an engine.
 */
export function repositoryProblem(error: unknown): { readonly problem: string } {
  if (error instanceof CodedError) throw error;
  return { problem: messageOf(error) };
}
