/** The progress of an order's archive: the bytes written so far, and the reason for the last failure. */

import type { LegalOrderKeys } from '@lockholm/kms';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import type { RunningService } from '@lockholm/platform/service/host';
import type { EventParts } from '@lockholm/platform/service/server-event';
import type { ArchiveStore } from './archive-store.ts';

interface Progress {
  readonly bytes: number;
  readonly failure?: string;
}

/**
 * The parts of the server that legal orders use. A legal order discloses a tenant's content to an authority.
 */
export interface OrderParts extends EventParts {
  readonly rows: Rows;
  readonly archives: ArchiveStore;
  readonly services: readonly RunningService[];
  readonly keys: LegalOrderKeys;
  /** The progress of the archives that this process is producing, by order id. */
  readonly progress: Map<string, Progress>;
  /**
   * Returns the progress of an archive, on whichever node produces it. It is for display, and may be seconds
   * old.
   */
  progressOf(order: string): Progress | undefined;
  wakeJobs(): void;
}
