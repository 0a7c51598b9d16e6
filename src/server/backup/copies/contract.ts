/**
 * The repository's side of the scrub: it gives out good copies, checks its own files, and mends them from the
 * server (docs/internals/decisions/damaged-backups.md).
 *
 * An outage or an I/O error is not damage, so every method rejects for one. Each call that reads starts a
 * process, so that a hung disk blocks nothing else. Callers SHOULD therefore ask for many things at once.
 */

import type { LogFrame } from '../../platform/audit/journal/backup-frames.ts';
import type { Row, RowRef } from '../../platform/database/contract.ts';
import type { FileRef } from '../../platform/database/table.ts';

export interface WantedRow extends RowRef {
  /**
   * The state that the journal confirms as current (`stateOf`). If it is set, only a record with this state
   * is returned, and all retained archives are searched for it, even if newer ones lack the row.
   */
  readonly state?: string;
}

/** Looks up good copies. It writes nothing, and works on any node, also while the server is held. */
export interface GoodCopies {
  /**
   * Returns the newest record with a valid MAC of each row. A row is left out if there is none, or if it was
   * deleted since. The backup may lag, so a record MUST NOT be used without a second witness.
   */
  findRows(refs: readonly WantedRow[]): Promise<readonly Row[]>;
  /** Returns the bytes of each range, or undefined if no copy matches its `gmac`. */
  readRanges(refs: readonly FileRef[]): Promise<readonly (Buffer | undefined)[]>;
  /**
   * Passes a whole file to `take` in chunks, and then returns whether they match the checksums of `ref`. The
   * caller MUST discard them otherwise.
   */
  readFile(ref: FileRef, take: (chunk: Buffer, at: number) => unknown): Promise<boolean>;
  /**
   * Yields the frames that have the entries from `first` on, in order. `end` is exclusive. They come from
   * archives with valid MACs. It ends early at an entry that none of those has.
   */
  readBlocks(first: number, end: number): AsyncGenerator<LogFrame>;
}

/**
 * It is awaited before each read and listing, with the bytes to be read. It may wait, count them, or reject.
 */
export type Pace = (bytes: number) => Promise<void> | void;

export interface CheckedFile {
  readonly name: string;
  readonly isIntact: boolean;
  /** A later walk continues after this file if it is given this. */
  readonly cursor: string;
}

/**
 * - `mended`: the file was replaced.
 * - `superseded`: a new snapshot stands in for it. Only earlier times need it, and pruning will remove it.
 * - `lost`: the server's own copy is damaged or missing too.
 */
export interface MendedFile {
  readonly name: string;
  readonly outcome: 'mended' | 'superseded' | 'lost';
}

/** Damage that a writer has met: `row` and `content` on the server, and `file` in the repository. */
export type Finding =
  | ({ readonly kind: 'row' } & RowRef)
  /** `row` has the table and the id of the row that names the content, or the id of a volume. */
  | { readonly kind: 'content'; readonly path: string; readonly row: string }
  | ({ readonly kind: 'file' } & MendedFile);

export interface BackupCopies extends GoodCopies {
  /**
   * Yields the names of missing archives, and of the missing copies that the newest point needs. It reads
   * only listings and the indexes since the last snapshot.
   */
  findMissing(pace: Pace): AsyncGenerator<string>;
  /** Reads the files after `cursor`, each once. An empty cursor is the beginning. */
  checkFiles(cursor: string, pace: Pace): AsyncGenerator<CheckedFile>;
  /**
   * Mends files from the server. That takes one snapshot, unless only earlier times need them. It also takes
   * one if the last snapshot lacks something, so call it without names after a repair of the server. Rejects
   * with BackupError `unavailable` unless this process writes the repository.
   */
  mend(names: readonly string[]): Promise<readonly MendedFile[]>;
  /** Calls `listener` for what the writer in this process finds, and for each file that `mend` deals with. */
  onFinding(listener: (finding: Finding) => void): void;
  /** Says why damage keeps old points from being pruned. Deleted keys stay in the backup meanwhile. */
  readonly pruningStopped: string | undefined;
  /**
   * Whether pruning has stopped only because the newest snapshot is the first to lack something. The item may
   * have been repaired since that snapshot read it. Another is taken after an hour, and shows that.
   */
  readonly awaitsRetry: boolean;
  /**
   * Set if the newest point depends on a snapshot of a damaged database, and earlier points do not. It is the
   * latest time that restores one of those, in milliseconds since the epoch.
   */
  readonly lastGoodTime: number | undefined;
}
