/**
 * Stores the result of the last restore drill (`lockholm backup drill`) in the data folder. The record has
 * counts, but no names of keys or objects. Format: docs/internals/formats/database.md#the-data-folder.
 */

import { join } from 'node:path';
import { readFileIfExists, replaceFileDurably } from '@lockholm/base/files/durable-file';

/**
 * The numbers of items by outcome and kind, such as `read: { volumes: 2 }`, and the bytes of content that
 * were read. `unproved` items are those that a drill cannot try to read.
 */
export interface DrillCounts extends Record<'read' | 'damaged' | 'unproved', Record<string, number>> {
  bytes: number;
}

export interface DrillRecord {
  /** When the drill ended, in milliseconds since the epoch. */
  readonly time: number;
  /** False if the restore failed, or if anything was missing or damaged. */
  readonly passed: boolean;
  /** The absolute path or `s3://` URL of the repository. */
  readonly repository: string;
  /** The absolute path of the seal or copy of the seal that the drill used; on a key host, `HOST:/path`. */
  readonly seal: string;
  /** The number of items that a drill cannot try, such as objects under keys in HSMs. */
  readonly unproved: number;
  /** How long it took to restore, start and read the copy. Absent after a failure, and up to 0.10.0. */
  readonly milliseconds?: number | undefined;
}

const recordPath = (data: string): string => join(data, 'last-drill.json');

/**
 * Returns the last drill, passed or not. Returns undefined if there was none, or if its record is damaged.
 */
export async function readLastDrill(dataFolder: string): Promise<DrillRecord | undefined> {
  const text = await readFileIfExists(recordPath(dataFolder));
  try {
    const { time, passed, repository, seal, unproved, milliseconds } = JSON.parse(text ?? '') as DrillRecord;
    const isValid =
      typeof passed === 'boolean' &&
      [time, unproved, milliseconds ?? 0].every(Number.isSafeInteger) &&
      [repository, seal].every((path) => typeof path === 'string');
    return isValid ? { time, passed, repository, seal, unproved, milliseconds } : undefined;
  } catch {
    return undefined;
  }
}

/** Replaces the record of the previous drill. */
export const recordDrill = (dataFolder: string, record: DrillRecord): Promise<void> =>
  replaceFileDurably(recordPath(dataFolder), `${JSON.stringify(record)}\n`, 0o600);

/** The name under which a drill counts HSM clusters as unproved. */
export const HSM_CLUSTERS = 'HSM clusters';
