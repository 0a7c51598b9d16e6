/**
 * Runs and restarts the two engines, the processes that hold key material: one for fast operations and one
 * for slow ones (the two lanes). Socket pairs connect them to each other and to the API process.
 */
import type { ChildProcess } from 'node:child_process';
import type { Socket } from 'node:net';
import type { Writable } from 'node:stream';
import { setTimeout as delay } from 'node:timers/promises';
import { defaultBackoff } from '@lockholm/base/processes/backoff';
import { Child, type ChildPlan } from '@lockholm/base/processes/child';
import { killHung, type Liveness } from '@lockholm/base/processes/liveness';
import { engineFlags, startSandboxed, startSigner } from '@lockholm/base/processes/sandbox';
import { makePair } from '@lockholm/base/processes/socket-pair';
import { programFile } from '@lockholm/base/program-file';
import {
  FATAL_EXIT,
  type FromEngine,
  type Lane,
  lanes,
  RECORD_USES,
  type StoreUses,
  type ToEngine,
  type UseEntry,
} from '@lockholm/keys/engine/protocol/ipc';
import type { SealKeys } from '@lockholm/keys/seal/file/document';
import { encodeRootKeys } from '@lockholm/keys/seal/file/root-keys';
import type { EngineOptions, RunningEngines } from './key-backend.ts';

export interface EnginesOptions extends EngineOptions {
  /** Returns the seal's root keys. If this function throws, the server stops. */
  openSeal(): SealKeys;
  /**
   * Whether the seal is being rotated, and so has a former root key too. Engines do not pass that key to each
   * other, so each gets it from the seal.
   */
  readonly isRotating?: boolean;
  /**
   * If set, an engine responds to the use of a key only after this function has stored a record of the use.
   */
  readonly storeUses?: StoreUses | undefined;
}

interface EngineProcess {
  readonly child: Child;
  readonly liveness: Liveness;
  starts: number;
  ready: boolean;
  wasReady: boolean;
  holdsRoot: boolean;
  /** Whether the engine was started without the seal, and so gets the root key from the other engine. */
  needsPeer: boolean;
  /** Whether a socket pair to the API process is being created. */
  pairing: boolean;
  onFlushed?: () => void;
}

const MAIN = programFile('keys/engine/main');
const SEAL_FD = 3;
const GRACE_MS = 1_000;

/**
 * Supervises both engines. At startup the slow engine gets the seal. After that a running engine passes the
 * root key to a restarted one, and the seal is reopened only if neither has the root key.
 */
export class Engines implements RunningEngines {
  readonly #options: EnginesOptions;
  readonly #engines: Readonly<Record<Lane, EngineProcess>>;
  #peering = false;
  #stopping = false;

  private constructor(options: EnginesOptions) {
    this.#options = options;
    this.#engines = { fast: this.#engine('fast'), slow: this.#engine('slow') };
  }

  /** Starts both engines. If `openSeal` throws, the error propagates and nothing is started. */
  static start(options: EnginesOptions): Engines {
    const engines = new Engines(options);
    engines.#engines.slow.child.start();
    engines.#engines.fast.child.start();
    return engines;
  }

  /** Creates a new socket pair between the API process and the engine, unless one is already pending. */
  requestPair(lane: Lane): void {
    void this.#pairWithApiProcess(lane);
  }

  pid(lane: Lane): number | undefined {
    return this.#engines[lane].child.pid;
  }

  /** Resolves when the present engine has ended. */
  gone(lane: Lane): Promise<void> {
    return this.#engines[lane].child.gone();
  }

  /** Stops the engines, and kills them after `graceMs`. */
  async stop(graceMs = GRACE_MS): Promise<void> {
    this.#stopping = true;
    for (const lane of lanes) this.#engines[lane].liveness.stop();
    if (this.#options.storeUses) await Promise.all(lanes.map((lane) => this.#flushUses(lane, graceMs)));
    await Promise.all(lanes.map((lane) => this.#engines[lane].child.stop(graceMs)));
  }

  /**
   * Collects the uses of keys that an engine has only counted so far. Without them, a total would be too
   * small.
   */
  async #flushUses(lane: Lane, graceMs: number): Promise<void> {
    const engine = this.#engines[lane];
    engine.child.cancelRestart();
    if (!engine.ready) return;
    const flushed = Promise.withResolvers<void>();
    engine.onFlushed = flushed.resolve;
    this.#send(lane, { type: 'flush' });
    await Promise.race([flushed.promise, engine.child.gone(), delay(graceMs, undefined, { ref: false })]);
  }

  async #storeUses(lane: Lane, id: number, entries: readonly UseEntry[]): Promise<void> {
    const { starts } = this.#engines[lane];
    const stored = this.#options.storeUses?.(entries).then(() => true);
    const isStored = (await stored?.catch(() => false)) === true;
    // Do not answer an engine that has restarted meanwhile, because it uses the same ids for other entries.
    if (this.#engines[lane].starts === starts) this.#send(lane, { type: 'stored', id, isStored });
  }

  /** If `stop` is in progress, kills the engines without waiting for the grace period. */
  stopNow(): void {
    if (this.#stopping) for (const lane of lanes) this.#engines[lane].child.kill();
  }

  #engine(lane: Lane): EngineProcess {
    const plan: ChildPlan = {
      name: `engine-${lane}`,
      spawn: () => this.#spawn(lane),
      failed: (error) => this.#options.onFatal(error.message),
      message: (message) => this.#receive(lane, message as FromEngine),
      ended: (code) => this.#ended(lane, code),
      wasReady: () => this.#engines[lane].wasReady,
    };
    const child = new Child(plan, this.#options.backoff ?? defaultBackoff, this.#options.log);
    const liveness = this.#liveness(plan.name, lane, child);
    return {
      child,
      liveness,
      starts: 0,
      ready: false,
      wasReady: false,
      holdsRoot: false,
      needsPeer: false,
      pairing: false,
    };
  }

  #liveness(name: string, lane: Lane, child: Child): Liveness {
    const { log, liveness, onSilent } = this.#options;
    const ask = () => this.#send(lane, { type: 'ping' });
    const silent = (isSilent: boolean) => onSilent?.(lane, isSilent);
    return killHung(name, child, { log, ask, silent }, liveness);
  }

  #spawn(lane: Lane): ChildProcess {
    const engine = this.#engines[lane];
    engine.starts += 1;
    const started = this.#spawnProcess(lane);
    engine.liveness.watch();
    return started;
  }

  #spawnProcess(lane: Lane): ChildProcess {
    const needsSeal = this.#options.isRotating || (lane === 'slow' && !this.#engines.fast.holdsRoot);
    this.#engines[lane].needsPeer = !needsSeal;
    const flags = this.#options.storeUses ? [RECORD_USES] : [];
    return startEngine(lane, flags, needsSeal ? this.#options.openSeal() : undefined);
  }

  #receive(lane: Lane, message: FromEngine): void {
    const engine = this.#engines[lane];
    if (message.type === 'pong') engine.liveness.answered();
    if (message.type === 'root-held') engine.holdsRoot = true;
    if (message.type === 'peer-lost') void this.#pairEngines();
    if (message.type === 'uses') void this.#storeUses(lane, message.id, message.entries);
    if (message.type === 'flushed') engine.onFlushed?.();
    if (message.type !== 'ready') return;
    engine.ready = true;
    engine.wasReady = true;
    void this.#pairEngines();
    void this.#pairWithApiProcess(lane);
  }

  #ended(lane: Lane, code: number | null): boolean {
    const engine = this.#engines[lane];
    engine.ready = false;
    engine.holdsRoot = false;
    engine.liveness.stop();
    if (this.#stopping) return false;
    if (code === FATAL_EXIT) {
      this.#options.onFatal(`the ${lane} engine exited with a fatal error`);
      return false;
    }
    if (lane === 'fast') this.#freeStrandedSlowLane();
    return true;
  }

  /**
   * Restarts the slow engine with the seal if it is still waiting for the root key from the fast engine,
   * which has just ended.
   */
  #freeStrandedSlowLane(): void {
    const { slow } = this.#engines;
    if (slow.needsPeer && !slow.holdsRoot) slow.child.kill();
  }

  async #pairEngines(): Promise<void> {
    const { fast, slow } = this.#engines;
    if (this.#peering || this.#stopping || !fast.ready || !slow.ready) return;
    this.#peering = true;
    const pair = await this.#makePair();
    this.#peering = false;
    if (pair === undefined) return;
    this.#send('fast', { type: 'peer' }, pair[0]);
    this.#send('slow', { type: 'peer' }, pair[1]);
  }

  async #pairWithApiProcess(lane: Lane): Promise<void> {
    const engine = this.#engines[lane];
    if (engine.pairing || this.#stopping || !engine.ready) return;
    engine.pairing = true;
    const pair = await this.#makePair();
    engine.pairing = false;
    if (pair === undefined) return;
    this.#send(lane, { type: 'api-process' }, pair[1]);
    this.#options.onPair(lane, pair[0], engine.starts - 1);
  }

  async #makePair(): Promise<readonly [Socket, Socket] | undefined> {
    try {
      return await makePair();
    } catch (error) {
      this.#options.onFatal(`a pair of sockets cannot be created: ${(error as Error).message}`);
      return undefined;
    }
  }

  #send(lane: Lane, message: ToEngine, socket?: Socket): void {
    this.#engines[lane].child.send(message, socket);
  }
}

function startEngine(lane: Lane, flags: readonly string[], seal: SealKeys | undefined): ChildProcess {
  const arguments_ = seal === undefined ? [lane] : [lane, String(SEAL_FD)];
  const stdio = ['ignore', 'ignore', 'inherit', seal ? 'pipe' : 'ignore', 'ipc'] as const;
  const start = lane === 'slow' ? startSigner : startSandboxed;
  const engine = start(engineFlags(), [MAIN, ...arguments_, ...flags], [...stdio]);
  if (seal === undefined) return engine;
  const keys = encodeRootKeys(seal);
  // A write fails if the engine has ended, which its exit reports.
  const pipe = engine.stdio?.[SEAL_FD] as Writable | undefined;
  pipe?.on('error', () => undefined).end(keys, () => keys.fill(0));
  return engine;
}
