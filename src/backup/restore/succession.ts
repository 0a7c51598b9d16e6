/**
 * Decides whether a restored server may take over its repository.
 *
 * The first recovery point of a successor stops the old server, so a rehearsal must never write one. A running
 * server adds a point every minute, even when it is idle. So the repository must still end with the restored
 * point after `QUIET_SECONDS`. The restore has read that point before this process started, so the process's
 * uptime is a lower bound of the quiet period. No other machine's clock is trusted, and no jump of this
 * machine's clock shortens the wait.
 */

import { messageOf, validationError } from '@lockholm/base/errors';
import type { RestoreRecord } from '@lockholm/platform/auth/suspension/restore-record';
import type { Backup } from '../write/backup.ts';

const QUIET_SECONDS = 120;

export interface Succession {
  /** Whether the server would continue the repository that it was restored from. */
  readonly isContinued: boolean;
  /** Whether the old server was handed over at the restored recovery point, so that nothing is lost. */
  readonly isHandedOver: boolean;
  /** How much longer the repository must stay unchanged. */
  readonly waitSeconds: number;
}

/**
 * Rejects with ValidationException unless the server has no repository, an empty one, or one that ends with
 * the restored recovery point. It writes nothing.
 */
export async function examineSuccession(
  { newestPoint, isRecovery }: RestoreRecord,
  backup: Pick<Backup, 'peek'> | undefined,
): Promise<Succession> {
  const quietSeconds = process.uptime();
  const head = await backup?.peek().catch((error: unknown) => {
    throw validationError(`The repository cannot be read: ${messageOf(error)}`);
  });
  if (head === undefined) return { isContinued: false, isHandedOver: false, waitSeconds: 0 };
  if (newestPoint === null)
    throw validationError(
      'This server has an earlier state than its repository, so it needs a new repository: create one with lockholm backup init, and restart with the setting backup changed to it. Also update any recovery folder.',
    );
  if (head.hash !== newestPoint)
    throw validationError(
      'The restored recovery point is not the newest of the repository, so the old server has run since the restore. If this is a rehearsal, stop this server. Otherwise stop the old server, and restore again.',
    );
  const isHandedOver = head.summary.isFinal === true;
  // A server that has left recovery mode is no rehearsal.
  const waitSeconds = isHandedOver || isRecovery ? 0 : Math.max(0, Math.ceil(QUIET_SECONDS - quietSeconds));
  return { isContinued: true, isHandedOver, waitSeconds };
}
