/**
 * Starts the parts of the API process in the order of their dependencies, and closes them in reverse.
 *
 * The order is a matter of safety. No database row may be trusted before an engine can verify its MAC, no
 * audit event may be appended before the previous run's events are recovered, and no client may connect
 * before a restore is complete. So the start has stages. Each stage takes what the earlier ones return, and
 * stages.ts declares what that is:
 *
 * 1. `openStoreAndJournal` locks the data folder, and opens the database and the journal (the audit log's
 *    storage).
 * 2. `openEngines` and `unseal` load the domain keys, which encrypt all stored keys, and recover the journal.
 *    If the seal is being rotated, the API process only performs the rotation, and then exits.
 * 3. `join` registers the process as a user of the database.
 * 4. `startServices` starts the services, the backup and the jobs.
 * 5. `startListening` accepts clients.
 *
 * Whatever a stage opens, it adds to one stack, `closing`. A failed start and a stop both unwind that stack.
 * What differs between a single server and a node of a high-availability cluster is behind `Deployment`.
 */

import { watchRows } from '@lockholm/audit-tree/check-rows';
import type { Backup, CleanStop } from '@lockholm/backup/api-process';
import { systemClock } from '@lockholm/base/clock';
import type { Log } from '@lockholm/base/log';
import type { HsmHosts } from '@lockholm/keys/hsm-host/hosts';
import type { CallSeal } from '@lockholm/keys/seal/state';
import type { VolumeClient } from '@lockholm/keys/volume-host/client';
import { releaseStoredAuthority } from '@lockholm/operator/tls/settle-authority';
import { dropStoredAuthority } from '@lockholm/operator/tls/stored-authority';
import type { HttpListener } from '@lockholm/platform/api/http/listener';
import { requireStateOfJournal } from '@lockholm/seal-rotation/domain-keys/state-row';
import { recordOpening, rotateSeal } from '@lockholm/seal-rotation/rotate-at-start';
import type { LiveSettings } from '@lockholm/settings/live';
import type { Addresses } from '../startup/ipc.ts';
import type { Deployment } from './deployment.ts';
import type { EnginePairs } from './engines.ts';
import { startListening } from './listeners.ts';
import { RepairedError, repairAfter } from './repair-at-start.ts';
import { startServices } from './services.ts';
import type { OpenApiProcess, Opening, ServingApiProcess } from './stages.ts';
import { openStoreAndJournal } from './store-and-journal.ts';
import { openEngines, unseal } from './unseal.ts';

/** The processes that the supervisor connects with the API process. */
export interface Siblings {
  /** The sockets to the engines. */
  readonly pairs: EnginePairs;
  readonly hsmHost: HsmHosts;
  readonly volumeHost: VolumeClient;
  readonly seal: CallSeal;
  /** Whether an earlier API process of this supervisor has served clients. */
  readonly wasServing: boolean;
  /** Ends the server, with advice for the operator. */
  readonly halt: (error: Error) => void;
  /** Closes the API process, so that the supervisor starts another. */
  readonly restart: () => void;
  /** Like `restart`, but closes nothing, because the database has failed. */
  readonly crash: (error: Error) => void;
}

/** A running API process. It owns every resource that `start` opened, until `stop` closes them. */
export class ApiProcess {
  readonly addresses: Addresses;
  readonly #listeners: readonly HttpListener[];
  readonly #cleanStop: CleanStop;
  readonly #closing: AsyncDisposableStack;
  /** Makes calls fail at once if the database is unavailable, instead of waiting for it. */
  readonly #stopOutlastingOutages: () => void;

  private constructor(
    addresses: Addresses,
    listeners: readonly HttpListener[],
    { backups, databaseWatch }: ServingApiProcess,
    closing: AsyncDisposableStack,
  ) {
    this.addresses = addresses;
    this.#listeners = listeners;
    this.#cleanStop = backups.cleanStop;
    this.#stopOutlastingOutages = databaseWatch.retryDuringOutages();
    this.#closing = closing;
  }

  /**
   * Starts the API process, and resolves when clients can connect. After a rotation of the seal it resolves
   * with undefined, and the supervisor restarts the process. On failure it closes everything it opened, then
   * rejects. For a restore drill, it runs `drill` instead of listening, closes everything, and resolves with
   * undefined.
   */
  static async start(
    deployment: Deployment,
    live: LiveSettings,
    { pairs, hsmHost, volumeHost, seal, halt, restart, crash, wasServing }: Siblings,
    log: Log,
    drill?: (restored: ServingApiProcess) => Promise<void>,
  ): Promise<ApiProcess | undefined> {
    await using closing = new AsyncDisposableStack();
    const opening: Opening = {
      settings: live.current,
      live,
      log,
      clock: systemClock,
      closing,
      seal,
      started: systemClock.now(),
    };
    const { database, storage } = await openStoreAndJournal(opening, deployment);
    database.onFailure(halt);
    await database.lockRotation(seal);
    const engines = openEngines(opening, pairs);
    try {
      await database.admit({ ...opening, ...storage, ...engines }, wasServing);
      await requireStateOfJournal(storage.journalStore, database.store);
      const unsealed = await unseal(opening, engines, storage, database);
      const state = await seal({ call: 'describe' });
      if (state.Rotating) {
        const families = await rotateSeal(state, {
          ...opening,
          ...storage,
          ...unsealed,
          rotation: database.rotation,
          dropSealedRows: (rows) =>
            opening.settings.tls === 'auto'
              ? releaseStoredAuthority(live, rows, unsealed.authenticator)
              : dropStoredAuthority(rows),
        });
        await closing.disposeAsync();
        await seal({ call: 'finish-rotation', families });
        return undefined;
      }
      await recordOpening(state, storage.events);
      const backup = Promise.withResolvers<Backup | undefined>();
      using _ = { [Symbol.dispose]: () => backup.resolve(undefined) };
      // Read the settings again. Some need the approval of custodians (the people who must jointly approve
      // sensitive changes), and their approved values are known only now.
      const open: OpenApiProcess = { ...opening, ...storage, ...unsealed, settings: live.current };
      const membership = await database.join(open, backup.promise);
      const serving = await startServices({ ...open, membership }, hsmHost, volumeHost).catch(
        async (error: unknown) => {
          await membership.noteFailedStart(error);
          throw error;
        },
      );
      backup.resolve(serving.backups.continuous);
      if (drill !== undefined) {
        await drill(serving);
        return undefined;
      }
      if (await serving.scrub.repairInRecoveryMode()) throw new RepairedError();
      const { addresses, listeners } = await startListening(serving);
      watchRows(open);
      serving.scrub.run(restart);
      void database.restartNeeded?.then(crash);
      return new ApiProcess(addresses, listeners, serving, closing.move());
    } catch (error) {
      // Try to repair damaged rows, except in a drill, which must show the backup as it is.
      throw drill === undefined ? await repairAfter(error, { ...opening, ...storage, ...engines }) : error;
    }
  }

  /** Stops listening, and answers pending requests for at most `graceMs`. */
  async drain(graceMs: number): Promise<void> {
    this.#stopOutlastingOutages();
    await Promise.all(this.#listeners.map((listener) => listener.drain(graceMs)));
  }

  /** Drains, then closes everything. The next API process continues the backup. */
  async close(graceMs: number): Promise<void> {
    await this.drain(graceMs);
    await this.#closing.disposeAsync();
  }

  /** Like `close`, but completes the backup. If the backup is still incomplete, returns the reason. */
  async stop(graceMs: number): Promise<string | undefined> {
    this.#stopOutlastingOutages();
    await this.#cleanStop.begin();
    await this.close(graceMs);
    return this.#cleanStop.problem;
  }
}
