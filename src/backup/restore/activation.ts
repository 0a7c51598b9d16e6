/**
 * Decides when an API process begins to act outside its data folder: to write backups, connect to HSM and
 * volume hosts, run background work and remove content.
 *
 * Normally that happens as soon as the services have started. There are two exceptions. A restored server
 * must not disturb the production server until the operator promotes it to replace that server. And a server
 * whose database rows contradict its audit log stays in recovery mode until its next start. So services do
 * not start such work themselves. They register it with `Activation`.
 */

import type { FreshRows } from '@lockholm/platform/audit/fresh-rows/fresh-rows';
import { accountTable } from '@lockholm/platform/auth/accounts';
import type { Suspension } from '@lockholm/platform/auth/suspension';
import { restoreTable } from '@lockholm/platform/auth/suspension/restore-record';
import type { Leader, LeaderWork } from '@lockholm/platform/database/leader';
import type { ApiProcessRows } from '@lockholm/platform/database/rows-contract';
import type { StartContext } from '@lockholm/settings/start-context';
import type { BackupDeployment } from '../deployment.ts';
import type { Backup } from '../write/backup.ts';

interface ActivationParts extends Pick<StartContext, 'log' | 'closing'> {
  readonly rows: ApiProcessRows;
  readonly leader: Leader;
  /** The check of the database against the audit log. Its mode is `recovery` in recovery mode. */
  readonly freshRows: Pick<FreshRows, 'mode'>;
  readonly suspension: Suspension;
}

/** The parts that reach outside the data folder. They are started before the work of the services. */
interface ExternalParts {
  readonly backup: Pick<Backup, 'start' | 'mayRemove' | 'isCompared'> & { refuseRollback(): Promise<void> };
  openHosts(): void;
}

/**
 * Collects the work that services register, and starts it once the server may act outside its data folder.
 */
export class Activation {
  readonly #parts: ActivationParts;
  readonly #work: (() => void)[] = [];
  /** Removals wait for the backup to start, because the last run may have left content to copy. */
  readonly #backup = Promise.withResolvers<ExternalParts['backup'] | undefined>();
  #isActive = false;

  constructor(parts: ActivationParts) {
    this.#parts = parts;
  }

  get isActive(): boolean {
    return this.#isActive;
  }

  /** Returns whether deleted content may be removed, because no backup still has to copy it. */
  readonly mayRemove = async (): Promise<boolean> => (await this.#backup.promise)?.mayRemove() ?? false;

  /** Returns whether the server has been compared with its backup repository, and is not behind it. */
  readonly isCompared = async (): Promise<boolean> => (await this.#backup.promise)?.isCompared() ?? false;

  /** Runs `work` on activation, or at once if the API process is active. */
  readonly onReady = (work: () => void): void => {
    if (this.#isActive) work();
    else this.#work.push(work);
  };

  /** After activation, runs `work` whenever this node is the leader. */
  readonly whileLeading = (work: LeaderWork): void => {
    let stop: (() => Promise<void>) | undefined;
    this.#parts.closing.defer(() => stop?.());
    this.onReady(() => {
      stop = this.#parts.leader.whileLeading(work);
    });
  };

  /** Activates the API process now, or when it is promoted. */
  async begin(
    external: ExternalParts,
    { othersMayPromote }: Pick<BackupDeployment, 'othersMayPromote'>,
  ): Promise<void> {
    const { rows, suspension, freshRows, log } = this.#parts;
    for (const table of [accountTable, restoreTable]) rows.watch(table, () => this.#followRestore(external));
    rows.watch(accountTable, (changes) => suspension.follow(changes));
    // Another node may have promoted the server, or suspended or resumed an account, while the services
    // started.
    if (othersMayPromote) await suspension.load();
    if (!suspension.serverAllows('production'))
      log.warn(
        'this server was restored from a backup: all accounts are suspended until lockholm recover has finished',
      );
    else await this.activate(external);
    if (freshRows.mode !== 'recovery') this.#backup.resolve(external.backup);
  }

  /**
   * Starts the backup, the host connections and the registered work. It may be called repeatedly. Rejects
   * with BackupError if the server is behind its repository.
   */
  async activate({ backup, openHosts }: ExternalParts): Promise<void> {
    if (this.#parts.freshRows.mode === 'recovery') return backup.refuseRollback();
    await backup.start();
    if (this.#isActive) return;
    this.#isActive = true;
    openHosts();
    for (const work of this.#work) work();
  }

  /** Refuses the removals that are still waiting for `begin`. Otherwise their services could not close. */
  [Symbol.dispose](): void {
    this.#backup.resolve(undefined);
  }

  /**
   * Reloads the suspensions after a restore, because another node may have promoted the server or resumed an
   * account.
   */
  async #followRestore(external: ExternalParts): Promise<void> {
    const { suspension, log } = this.#parts;
    if (suspension.serverState === 'serving') return;
    await suspension.load();
    if (suspension.serverAllows('production'))
      this.activate(external).catch((error: unknown) => log.error('this node was not promoted', { error }));
  }
}
