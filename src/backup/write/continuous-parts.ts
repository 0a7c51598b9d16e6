/** The dependencies of the continuous backup (continuous.ts), which the rest of the server supplies. */

import type { Log } from '@lockholm/base/log';
import type { Term } from '@lockholm/base/scheduling/term';
import type { BackupError } from '../errors.ts';
import type { SessionParts } from './rollback-check.ts';

export interface ContinuousParts extends SessionParts {
  readonly log: Log;
  /**
   * Called before the database is read for a recovery point. The function that it returns is called once the
   * recovery point is durable.
   */
  readonly beforeReadSnapshot: () => () => Promise<void>;
  readonly isDiskNearlyFull: () => boolean;
  /** Called if the server is behind its repository. It MUST stop the server. */
  readonly behind: (error: BackupError) => void;
  /** How often the changes of volumes are backed up, in milliseconds. */
  readonly captureEveryMs: () => number;
  /**
   * Whether the server is handed over to a successor, so that only `writeLastPoint` may write a recovery
   * point.
   */
  readonly isClosed: () => boolean;
  /** In a high-availability cluster, the period of leadership in which this node writes. */
  readonly term?: Term;
}
