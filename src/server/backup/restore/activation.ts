/**
 * Decides when a front begins to act outside its data folder. Most do so as soon as their services have started. A server
 * that was restored from a backup is a drill until it is promoted, and one that started on refused rows is held until its
 * next start. Until then it writes no backup, opens no host, runs no background work and removes no content, so the
 * services hand their work to this class instead of starting it.
 */

import type { FreshRows } from '../../platform/audit/fresh-rows/fresh-rows.ts';
import { accountTable } from '../../platform/auth/accounts.ts';
import type { Leader, LeaderWork } from '../../platform/database/leader.ts';
import type { FrontRows } from '../../platform/database/rows-contract.ts';
import type { StartContext } from '../../settings/start-context.ts';
import type { Backup } from '../write/backup.ts';
import { restoreTable, type Suspension } from './suspension.ts';

interface ActivationParts extends Pick<StartContext, 'log' | 'closing'> {
  readonly rows: FrontRows;
  readonly leader: Leader;
  readonly freshRows: Pick<FreshRows, 'mode'>;
  readonly suspension: Suspension;
}

/** The parts that become active before the work of the services. */
interface Outside {
  readonly backup: Pick<Backup, 'start' | 'mayRemove' | 'isCompared'>;
  openHosts(): void;
}

export class Activation {
  readonly #parts: ActivationParts;
  readonly #work: (() => void)[] = [];
  /** Removals wait for the backup to start, because the last run may have left content to copy. */
  readonly #backup = Promise.withResolvers<Outside['backup'] | undefined>();
  #isActive = false;

  constructor(parts: ActivationParts) {
    this.#parts = parts;
  }

  /** See `BackupView.mayRemove`. */
  readonly mayRemove = async (): Promise<boolean> => (await this.#backup.promise)?.mayRemove() ?? false;

  /** See `BackupView.isCompared`. */
  readonly isCompared = async (): Promise<boolean> => (await this.#backup.promise)?.isCompared() ?? false;

  /** See `SharedPlatform.onReady`. */
  readonly onReady = (work: () => void): void => void this.#work.push(work);

  /** See `SharedPlatform.whileLeading`. */
  readonly whileLeading = (work: LeaderWork): void => {
    let stop: (() => Promise<void>) | undefined;
    this.#parts.closing.defer(() => stop?.());
    this.onReady(() => {
      stop = this.#parts.leader.whileLeading(work);
    });
  };

  /** Activates the front now, or when it is promoted. `isNode` says that other nodes use the database. */
  async begin(outside: Outside, isNode: boolean): Promise<void> {
    const { rows, suspension, freshRows, log } = this.#parts;
    for (const table of [accountTable, restoreTable]) rows.watch(table, () => this.#followRestore(outside));
    // The feed may have named such a change while the services started.
    if (isNode) await suspension.load();
    if (suspension.isDrill())
      log.warn(
        `this server was restored from a backup: all accounts are suspended until lockholm ${suspension.restore?.value.isRecovery ? 'recover has finished' : 'backup promote'}`,
      );
    else await this.activate(outside);
    if (freshRows.mode !== 'held') this.#backup.resolve(outside.backup);
  }

  /** It may be called repeatedly. Rejects with BackupError if the server is behind its repository. */
  async activate({ backup, openHosts }: Outside): Promise<void> {
    if (this.#parts.freshRows.mode === 'held') return;
    await backup.start();
    if (this.#isActive) return;
    this.#isActive = true;
    openHosts();
    for (const work of this.#work) work();
  }

  /** Refuses all removals unless `begin` has allowed them. Those that wait must end before their services can close. */
  [Symbol.dispose](): void {
    this.#backup.resolve(undefined);
  }

  /** Only a restore suspends accounts. Another node may then promote the server, or resume an account. */
  async #followRestore(outside: Outside): Promise<void> {
    const { suspension, log } = this.#parts;
    if (!suspension.isDrill() && !suspension.isAnySuspended()) return;
    await suspension.load();
    if (!suspension.isDrill())
      this.activate(outside).catch((error: unknown) => log.error('this node was not promoted', { error }));
  }
}
