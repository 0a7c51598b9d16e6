/** Starts the parts of the front in the order of their dependencies, and closes them in reverse. */

import { systemClock } from '../../base/clock.ts';
import type { Log } from '../../base/log.ts';
import type { HsmHosts } from '../../keys/hsm-host/hosts.ts';
import type { CallSeal } from '../../keys/seal/state.ts';
import type { VolumeClient } from '../../keys/volume-host/client.ts';
import { OutdatedError, RolledBackError } from '../backup/errors.ts';
import { FOREIGN_POINT, holdForRepository } from '../backup/recover/reconciler.ts';
import type { CleanStop } from '../backup/stop/clean-stop.ts';
import type { Backup } from '../backup/write/backup.ts';
import { saveRowStates, watchRows } from '../log/check-rows.ts';
import { ensureFirstAccount } from '../operator/accounts/first-account.ts';
import { dropStoredAuthority } from '../operator/tls/stored-authority.ts';
import type { HttpListener } from '../platform/api/http/listener.ts';
import { lockRotation, recordOpening, rotateSeal } from '../seal/rotate-at-start.ts';
import type { LiveSettings } from '../settings/live.ts';
import type { Addresses } from '../startup/ipc.ts';
import type { EnginePairs } from './engines.ts';
import { passGate, restart, watchGate } from './gate.ts';
import { startListening } from './listeners.ts';
import { joinNodes } from './node.ts';
import { waitingFor } from './postgres.ts';
import { type ServingFront, startServices } from './services.ts';
import { openStoreAndJournal } from './store-and-journal.ts';
import { openEngines, unseal } from './unseal.ts';

/** The processes that the supervisor connects with the front. */
export interface Siblings {
  readonly pairs: EnginePairs;
  readonly hsmHost: HsmHosts;
  readonly volumeHost: VolumeClient;
  readonly seal: CallSeal;
  /** Whether an earlier front of this supervisor has served clients. */
  readonly wasServing: boolean;
  /** Ends the server, with advice for the operator. */
  readonly halt: (error: Error) => void;
}

/** A running front. It owns every resource that `start` opened, until `stop` closes them. */
export class Front {
  readonly addresses: Addresses;
  readonly #listeners: readonly HttpListener[];
  readonly #cleanStop: CleanStop;
  readonly #closing: AsyncDisposableStack;

  private constructor(
    addresses: Addresses,
    listeners: readonly HttpListener[],
    cleanStop: CleanStop,
    closing: AsyncDisposableStack,
  ) {
    this.addresses = addresses;
    this.#listeners = listeners;
    this.#cleanStop = cleanStop;
    this.#closing = closing;
  }

  /**
   * Resolves when clients can connect, or with undefined after a rotation of the seal, when the supervisor restarts the
   * front. On failure it closes everything it opened, then rejects. With `drill`, it runs that instead of listening,
   * closes everything, and resolves with undefined.
   */
  static async start(
    live: LiveSettings,
    { pairs, hsmHost, volumeHost, seal, halt, wasServing }: Siblings,
    log: Log,
    drill?: (restored: ServingFront) => Promise<void>,
  ): Promise<Front | undefined> {
    await using closing = new AsyncDisposableStack();
    const opening = {
      settings: live.current,
      live,
      log,
      clock: systemClock,
      closing,
      seal,
      started: systemClock.now(),
    };
    const storage = await openStoreAndJournal(opening);
    const { postgres } = storage;
    void postgres?.failed.then(halt);
    const waiting = {
      ...opening,
      ...storage,
      waitingFor: (reason: string) => waitingFor(reason, opening.settings, log),
    };
    await lockRotation(waiting);
    const engines = openEngines(opening, pairs, storage);
    const gap = postgres && (await passGate({ ...waiting, ...engines }, postgres, wasServing));
    await storage.checkStore();
    const unsealed = await unseal(opening, engines, storage);
    const state = await seal({ call: 'describe' });
    if (state.Rotating) {
      const families = await rotateSeal(state, {
        ...waiting,
        ...unsealed,
        dropSealedRows: dropStoredAuthority,
      });
      await closing.disposeAsync();
      await seal({ call: 'finish-rotation', families });
      return undefined;
    }
    await recordOpening(state, storage.events);
    if (postgres !== undefined) await ensureFirstAccount(unsealed.rows, storage.events);
    const backup = Promise.withResolvers<Backup | undefined>();
    using _ = { [Symbol.dispose]: () => backup.resolve(undefined) };
    const backedUp = async () => postgres && (await backup.promise)?.save();
    // The settings that custodians approved are known only now.
    const open = { ...opening, ...storage, ...unsealed, backedUp, settings: live.current };
    closing.defer(() => saveRowStates(open));
    const joined = await joinNodes(open);
    const history = postgres && (await watchGate({ ...open, joined }, postgres, gap ?? null));
    const serving = await startServices({ ...open, joined, history }, hsmHost, volumeHost).catch(
      async (error: unknown) => {
        if (postgres && error instanceof RolledBackError)
          await holdForRepository(postgres.database, error.newestPoint.number);
        else if (postgres && error instanceof OutdatedError && open.domain.inForce.rulesSerial > 0) {
          await holdForRepository(postgres.database, FOREIGN_POINT);
          await restart(log, error.message);
        }
        throw error;
      },
    );
    backup.resolve(serving.backups.continuous);
    if (drill !== undefined) {
      await drill(serving);
      return undefined;
    }
    const { addresses, listeners } = await startListening(serving);
    watchRows(open);
    return new Front(addresses, listeners, serving.backups.cleanStop, closing.move());
  }

  /** Stops listening, and answers pending requests for at most `graceMs`. */
  async drain(graceMs: number): Promise<void> {
    await Promise.all(this.#listeners.map((listener) => listener.drain(graceMs)));
  }

  /** Drains, then closes everything. The next front continues the backup. */
  async close(graceMs: number): Promise<void> {
    await this.drain(graceMs);
    await this.#closing.disposeAsync();
  }

  /** Like `close`, but completes the backup. Returns why the repository still lacks something, if it does. */
  async stop(graceMs: number): Promise<string | undefined> {
    await this.#cleanStop.begin();
    await this.close(graceMs);
    return this.#cleanStop.problem;
  }
}
