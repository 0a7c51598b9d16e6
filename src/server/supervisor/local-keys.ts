/**
 * Implements `KeyBackend` with the seal and the engines on this machine. A server without a key host uses it,
 * and so does a key host itself.
 */

import { existsSync, rmSync } from 'node:fs';
import { dirname } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { withDiskSpace } from '@lockholm/base/files/disk-space';
import { exponentialBackoff } from '@lockholm/base/scheduling/retry';
import type { StoreUses } from '@lockholm/keys/engine/protocol/ipc';
import { createSeal } from '@lockholm/keys/seal/create';
import { hostSecretOf } from '@lockholm/keys/seal/file/host-secret';
import { opensDomainState } from '@lockholm/keys/seal/file/opens-domain';
import { nextSealPath, ServerSeal } from '@lockholm/keys/seal/server-seal';
import { SEALED_SUMMARY, type SealReply, type SealRequest, waitingFor } from '@lockholm/keys/seal/state';
import { Engines } from './engines.ts';
import type { EngineOptions, KeyBackend, Obstacle, OpenKeyBackend, RunningEngines } from './key-backend.ts';
import { isNewServer } from './preflight.ts';

const pauseAfter = exponentialBackoff(1000, 60_000);

/** Unseals a local seal file, and starts engines with its root keys. */
export class LocalKeys implements KeyBackend {
  readonly #seal: ServerSeal;
  readonly #opened = new AbortController();
  readonly #storeUses: StoreUses | undefined;

  /** A key host passes `storeUses`, so that all its engines record the uses of keys. */
  constructor(seal: ServerSeal, storeUses?: StoreUses) {
    this.#seal = seal;
    this.#storeUses = storeUses;
  }

  get obstacle(): Obstacle | undefined {
    if (this.#seal.isOpen) return undefined;
    return { problem: 'Sealed', summary: SEALED_SUMMARY, message: waitingFor(this.#seal.describe()) };
  }

  get keysId(): string {
    return this.#seal.keysId;
  }

  /**
   * Calls `listener` on unseal. Nothing else needs watching: the seal is never sealed again, and only calls
   * change its keys.
   */
  watch(listener: () => void): () => void {
    const { signal } = this.#opened;
    signal.addEventListener('abort', listener);
    return () => signal.removeEventListener('abort', listener);
  }

  /**
   * Retries the seal's automatic ways to unseal (its slots), until one succeeds, or until enough people have
   * sent their shares.
   */
  async open(stop: AbortSignal, onWaiting?: (obstacle: Obstacle) => void): Promise<void> {
    const signal = AbortSignal.any([stop, this.#opened.signal]);
    for (let failures = 1; !this.#seal.isOpen && !signal.aborted; failures += 1) {
      await this.#seal.tryPrograms(signal);
      const { obstacle } = this;
      if (obstacle === undefined || signal.aborted) break;
      onWaiting?.(obstacle);
      await delay(pauseAfter(failures), undefined, { signal }).catch(() => undefined);
    }
    this.#noteOpening();
  }

  async call(request: SealRequest): Promise<SealReply> {
    const reply = await this.#seal.call(request);
    this.#noteOpening();
    return reply;
  }

  async hostSecret(family: string): Promise<Buffer> {
    return hostSecretOf(this.#seal.keys(), family);
  }

  async opensDomainState(blob: Uint8Array): Promise<boolean> {
    return opensDomainState(this.#seal.keys(), blob);
  }

  startEngines(options: EngineOptions): RunningEngines {
    const seal = this.#seal;
    return Engines.start({
      ...options,
      openSeal: () => seal.keys(),
      isRotating: seal.isRotating,
      storeUses: this.#storeUses,
    });
  }

  recordUse(): void {
    this.#seal.recordUser();
  }

  /** Does nothing, because nothing stays open between calls. */
  close(): void {}

  #noteOpening(): void {
    if (this.#seal.isOpen) this.#opened.abort();
  }
}

/** Creates the seal if the server is new, and then reads the seal. Rejects with advice for the operator. */
export const openLocalKeys: OpenKeyBackend = async (settings, read) => {
  const { data, seal, store } = settings;
  if (isNewServer(settings) && !existsSync(seal))
    await withDiskSpace(
      data,
      () => createSeal(settings),
      () => dirname(seal),
    );
  if (store === null) return new LocalKeys(new ServerSeal(seal, read));
  // On a node, a changed seal is written to `next-seal`, and is discarded unless the operator installs it
  // before the next start. A node's disk can be lost, so the database must depend only on a seal that the
  // operator has supplied.
  rmSync(nextSealPath(seal), { force: true });
  return new LocalKeys(new ServerSeal(seal, read, nextSealPath(seal)));
};
