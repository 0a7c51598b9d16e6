/**
 * The supervisor's only interface to the seal and the engines: docs/internals/decisions/key-host.md.
 * `LocalKeys` implements it in this process, and `KeyHostClient` implements it by calling a key host, which
 * runs a `LocalKeys` in turn. No member returns the root key, a domain key or key material.
 */
import type { Socket } from 'node:net';
import type { BackoffOptions } from '../../base/processes/backoff.ts';
import type { LivenessTimes } from '../../base/processes/liveness.ts';
import type { Log } from '../../base/wire/process-log.ts';
import type { Lane } from '../../keys/engine/protocol/ipc.ts';
import type { SealReply, SealRequest } from '../../keys/seal/state.ts';
import type { Settings } from '../settings/settings.ts';

/** Why no key can be used at present. */
export interface Obstacle {
  /** The name of the alert. */
  readonly problem: 'Sealed' | 'KeyHostUnavailable';
  /** For health checks, which any client can request. It has no address, path or share holder. */
  readonly summary: string;
  /** For the operator. */
  readonly message: string;
}

export interface KeyBackend {
  readonly obstacle: Obstacle | undefined;
  /**
   * Identifies the root keys that new engines get. It changes when a rotation begins, and when it ends. The
   * API process and the engines MUST then be restarted.
   */
  readonly keysId: string;
  /**
   * Calls `listener` whenever `obstacle` may have changed, or `keysId` other than through `call`. Returns a
   * function that stops this.
   */
  watch(listener: () => void): () => void;
  /**
   * Resolves when there is no obstacle, or when `signal` aborts. `onWaiting` is called after each attempt
   * that fails.
   */
  open(signal: AbortSignal, onWaiting?: (obstacle: Obstacle) => void): Promise<void>;
  /**
   * Performs an operation on the seal. The request may come from a compromised API process. Rejects with
   * advice for the operator. If an obstacle appears meanwhile, a call that rejects may have taken effect.
   */
  call(request: SealRequest): Promise<SealReply>;
  /**
   * Resolves with the 32 bytes that automatically unlock the HSMs of a family of clusters. The caller erases
   * them.
   */
  hostSecret(family: string): Promise<Buffer>;
  /** Whether the seal can decrypt a domain state: see docs/internals/formats/domain-state.md. */
  opensDomainState(blob: Uint8Array): Promise<boolean>;
  /** Starts two engines that no other caller shares. It may throw SealError, and then starts nothing. */
  startEngines(options: EngineOptions): RunningEngines;
  /** Records that this server has data under the seal (keys/seal/owner.ts). Never throws. */
  recordUse(): void;
  /** MUST be called at the end, after all engines were stopped. */
  close(): void;
}

/** Returns the backend of a server whose data folder is locked. `read` reloads the settings. */
export type OpenKeyBackend = (settings: Settings, read: () => Settings) => Promise<KeyBackend>;

export interface EngineOptions {
  /**
   * Receives the API process's end of each new socket pair, which is paused, and the number of the engine's
   * restarts so far.
   */
  onPair(lane: Lane, socket: Socket, restarts: number): void;
  /** Called when an engine stops answering health checks, and when it resumes. */
  onSilent?(lane: Lane, silent: boolean): void;
  /** Called if an engine cannot run, or its seal was refused. */
  onFatal(message: string): void;
  readonly log: Log;
  readonly backoff?: BackoffOptions;
  readonly liveness?: LivenessTimes;
}

/**
 * A pair of running engines. The engines are restarted as needed. After a restart of both, they have no
 * domain state.
 */
export interface RunningEngines {
  /** Requests a new socket pair, which is passed to `onPair` as soon as the engine is ready. */
  requestPair(lane: Lane): void;
  /** Undefined while the engine is not a process of this machine. */
  pid(lane: Lane): number | undefined;
  /** Stops the engines, and kills them after `graceMs`. */
  stop(graceMs?: number): Promise<void>;
  /** If `stop` is in progress, does not wait for the grace period. */
  stopNow(): void;
}
