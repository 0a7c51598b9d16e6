/**
 * Computes the waiting period before a key is deleted (KMS developer guide, "Deleting multi-Region keys").
 */
import { DAY_MS } from '@lockholm/base/clock';
import type { RowsChange } from '@lockholm/platform/database/rows-contract';
import type { KeyRecord } from '../model/key.ts';
import type { Timers } from '../model/timers.ts';
import { isReplica, regionsOf } from './related-keys.ts';

/** The limits of the waiting period in days. The default is the longest. */
export const WINDOW_DAYS = { min: 7, max: 30 } as const;

/**
 * Returns the key with its deletion scheduled `deletionWindow` days after `time` (milliseconds since the
 * epoch). A primary key first waits for the deletion of its replicas.
 */
export function withScheduledDeletion(key: KeyRecord, deletionWindow: number, time: number): KeyRecord {
  const kept = withoutDeletion(key);
  if (!isReplica(key) && regionsOf(key).replicas.length > 0)
    return { ...kept, state: 'PendingReplicaDeletion', deletionWindow };
  return { ...kept, state: 'PendingDeletion', deletionDate: time + deletionWindow * DAY_MS };
}

/** Returns the key without deletion date, waiting period and acknowledgement. Its state is unchanged. */
export function withoutDeletion(key: KeyRecord): KeyRecord {
  const { deletionDate: _date, deletionWindow: _window, acknowledgedLoss: _loss, ...kept } = key;
  return kept;
}

/**
 * Returns the change that schedules the key's destruction, or an empty change if the key has no deletion date
 * yet.
 */
export const deletionTimer = (key: KeyRecord, timers: Timers): RowsChange =>
  key.deletionDate === undefined ? {} : timers.destroyAt(key, key.deletionDate);
