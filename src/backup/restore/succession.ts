/**
 * Decides whether a restored server may take over its repository.
 *
 * The first recovery point of a successor stops the old server, so a rehearsal must never write one. A running
 * server adds a point every minute, even when it is idle. So the repository must have ended with the same point
 * for `QUIET_SECONDS`. That time is measured by this process's uptime. No other machine's clock is trusted, and
 * no jump of this machine's clock shortens the wait.
 */

import { messageOf, validationError } from '@lockholm/base/errors';
import type { RestoreRecord } from '@lockholm/platform/auth/suspension/restore-record';
import { getBackup } from '../record.ts';
import type { Archive } from '../repository/archive.ts';
import type { RecoveryPoint } from '../repository/recovery-point.ts';
import type { Backup } from '../write/backup.ts';
import type { BackupSource } from '../write/source.ts';
import { isOfEarlierSeal } from '../write/verify-macs.ts';

const QUIET_SECONDS = 120;

const USE_NEW_REPOSITORY =
  'Create one with lockholm backup init, and restart with the setting backup changed to it. Also update any recovery folder.';

export interface Prospect {
  /** The hash of the recovery point after which the server would write, unless its repository is empty. */
  readonly follows: string | undefined;
  /** Whether the old server was handed over at the restored recovery point, so that nothing is lost. */
  readonly isHandedOver: boolean;
  /** How much longer the repository must stay unchanged. */
  readonly waitSeconds: number;
}

export class Succession {
  readonly #backup: Pick<Backup, 'peek'> | undefined;
  readonly #source: BackupSource;
  /** The newest recovery point, and the uptime in seconds at which it was first seen. */
  #seen: { readonly hash: string | undefined; readonly since: number } | undefined;

  constructor(backup: Pick<Backup, 'peek'> | undefined, source: BackupSource) {
    this.#backup = backup;
    this.#source = source;
  }

  /**
   * Rejects with ValidationException unless the server has no repository, an empty one, or one that it may
   * continue. It writes nothing.
   */
  async examine(restore: RestoreRecord): Promise<Prospect> {
    const { newestPoint, isRecovery } = restore;
    const isRollback = newestPoint === null;
    // A restore has read the newest point before this process started. A rollback abandons all later points,
    // so the old server may have run beside it until now.
    this.#seen ??= isRollback ? this.#see(await this.#peek(isRollback)) : { hash: newestPoint, since: 0 };
    const now = process.uptime();
    const head = await this.#peek(isRollback);
    if (head === undefined) return { follows: undefined, isHandedOver: false, waitSeconds: 0 };
    if (isRollback) await this.#requireOwnHistory(restore, head.summary);
    else if (head.hash !== newestPoint)
      throw validationError(
        'The restored recovery point is not the newest of the repository, so the old server has run since the restore. If this is a rehearsal, stop this server. Otherwise stop the old server, and restore again.',
      );
    if (head.hash !== this.#seen.hash) this.#seen = this.#see(head);
    const quietSeconds = Math.max(0, now - this.#seen.since);
    const { isFinal = false } = head.summary;
    // A server that has left recovery mode with all of the repository's changes is no rehearsal.
    const needsWait = !isFinal && (isRollback || !isRecovery);
    return {
      follows: head.hash,
      isHandedOver: isFinal && !isRollback,
      waitSeconds: needsWait ? Math.max(0, Math.ceil(QUIET_SECONDS - quietSeconds)) : 0,
    };
  }

  #see(head: Archive<RecoveryPoint> | undefined) {
    return { hash: head?.hash, since: process.uptime() };
  }

  async #peek(isRollback: boolean): Promise<Archive<RecoveryPoint> | undefined> {
    return this.#backup?.peek().catch((error: unknown) => {
      const advice = isRollback ? `\nIf that cannot be repaired, use a new one. ${USE_NEW_REPOSITORY}` : '';
      throw validationError(`The repository cannot be read: ${messageOf(error)}${advice}`);
    });
  }

  /** Rejects unless a rollback may abandon the history that ends with `head`, which `peek` has authenticated. */
  async #requireOwnHistory({ isCopy, predatesTheft }: RestoreRecord, head: RecoveryPoint): Promise<void> {
    const record = (await getBackup(this.#source.rows, head.repository))?.value;
    const isCurrent = record?.kind === 'repository' && !record.isLeft && !head.isOnDemand;
    if (!isCurrent || isCopy || predatesTheft || isOfEarlierSeal(head, this.#source))
      throw validationError(
        `This state cannot continue that repository, so it needs a new repository. ${USE_NEW_REPOSITORY}`,
      );
  }
}
