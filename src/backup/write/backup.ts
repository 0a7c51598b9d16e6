/** The continuous backup as the rest of the server sees it, whether this process writes it or the leader does. */

import type { Archive } from '../repository/archive.ts';
import type { Point } from '../repository/point.ts';

export interface BackupState {
  /** Why the repository is not up to date. */
  readonly problem?: string;
  /** The id of the repository, once it has been opened. */
  readonly id?: string;
  readonly newest?: Pick<Point, 'time' | 'staleClusters'> & {
    /** The first index of the journal's last segment. */
    readonly segment: number;
  };
  /** The number of points and snapshots whose content is still being copied. */
  readonly incomplete: number;
}

export interface Backup {
  readonly state: BackupState;
  /** Resolves when the repository has been compared with the server, or has proved unavailable. It can be repeated. */
  start(): Promise<void>;
  stop(): Promise<void>;
  /** Returns the newest point, without writing to the repository. */
  peek(): Promise<Archive<Point> | undefined>;
  /** Returns whether all commits to `sync` tables so far have become durable in the repository. */
  save(): Promise<boolean>;
  /** See `BackupView.mayRemove`. */
  mayRemove(): Promise<boolean>;
  /** Takes a snapshot, removes everything before it, and returns its time. */
  prune(): Promise<number>;
}
