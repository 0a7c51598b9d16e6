/**
 * Tracks the state of the engines, from messages of the supervisor and of the socket pairs to the engines. A
 * *lane* names one of the two engines: `fast` or `slow`.
 */
import { type Lane, lanes } from '@lockholm/keys/engine/protocol/ipc';

export interface EngineState {
  readonly lane: Lane;
  /** Restarts of the engine since the start of the server. */
  readonly restarts: number;
}

/** Supplies the state of each engine to the status and the health check. */
export class EngineWatch {
  readonly #states = new Map<Lane, EngineState>();
  readonly #restarts = new Map<Lane, number>();
  readonly #down = new Set<Lane>();
  readonly #silent = new Set<Lane>();
  #keyHostProblem: string | undefined;
  /** Tells whether an engine is far behind with its calls. It is set once the engine client exists. */
  isStalled: (lane: Lane) => boolean = () => false;

  /** Records an engine's restart count. Call it for each new socket pair, before opening it. */
  started(lane: Lane, restarts: number): void {
    this.#restarts.set(lane, restarts);
  }

  /** Marks an engine as available. Call it when it has answered on a new socket pair. */
  opened(lane: Lane): void {
    this.#down.delete(lane);
    this.#silent.delete(lane);
    this.#states.set(lane, { lane, restarts: this.#restarts.get(lane) ?? 0 });
  }

  /** Sets whether the engine runs but does not answer. */
  silent(lane: Lane, isSilent: boolean): void {
    if (isSilent) this.#silent.add(lane);
    else this.#silent.delete(lane);
  }

  /** Marks an engine as down. Call it when its socket pair closes. */
  lost(lane: Lane): void {
    this.#down.add(lane);
  }

  /** Sets why the key host is unavailable, or undefined if it is available. */
  keyHost(problem: string | undefined): void {
    this.#keyHostProblem = problem;
  }

  get keyHostProblem(): string | undefined {
    return this.#keyHostProblem;
  }

  /**
   * Why calls may be delayed, for the health check. Undefined if all engines respond, or if `keyHostProblem`
   * is the cause.
   */
  get unready(): string | undefined {
    if (this.#keyHostProblem !== undefined) return undefined;
    if (this.#down.size > 0) return 'an engine is being started again';
    return this.#silent.size > 0 ? 'an engine does not answer' : undefined;
  }

  /** Names the engines that have stalled. Undefined if none has, or if another problem is the cause. */
  get stall(): string | undefined {
    if ((this.#keyHostProblem ?? this.unready) !== undefined) return undefined;
    const stalled = lanes.filter((lane) => this.isStalled(lane));
    return stalled.map((lane) => `the ${lane} engine does not answer calls in time`).join(', ') || undefined;
  }

  states(): readonly EngineState[] {
    return [...this.#states.values()].sort((a, b) => a.lane.localeCompare(b.lane));
  }
}
