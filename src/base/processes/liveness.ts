/**
 * Health checks of a child process over its IPC channel. An answer shows that its event loop is running.
 * Timeouts count timer intervals instead of clock time, so that suspending all processes together (Ctrl-Z,
 * system sleep) does not look like a hang.
 */
import { readFileSync } from 'node:fs';
import { repeat } from '../scheduling/repeat.ts';
import type { Log } from '../wire/process-log.ts';

export interface LivenessTimes {
  readonly everyMs: number;
  /** Intervals without an answer and without CPU use after which a child counts as hung. */
  readonly silentTurns: number;
  /** Intervals without an answer after which it counts as hung even if it uses the CPU. */
  readonly busyTurns: number;
}

/**
 * One check every 5 s. An idle child is hung after 10 s without an answer, which is also when a client's call
 * times out. A child that uses the CPU gets two minutes, because generating a large key blocks its event
 * loop. That is many times what the slowest key takes on a slow machine, and still ends an infinite loop.
 */
const defaultLiveness: LivenessTimes = { everyMs: 5_000, silentTurns: 2, busyTurns: 24 };

/** The callbacks through which `Liveness` checks a child, and reports the results. */
export interface LivenessCallbacks {
  pid(): number | undefined;
  /** Sends a check. Its answer must be reported to `answered`. */
  ask(): void;
  /** Called when the child stops answering without using the CPU, and when it answers again. */
  readonly silent?: (isSilent: boolean) => void;
  hung(): void;
  /** CPU time of a process in clock ticks; undefined if the system does not report it. */
  readonly used?: (pid: number) => number | undefined;
}

/**
 * A process is busy if it uses this many clock ticks in one interval (sysconf(_SC_CLK_TCK): 100 a second).
 */
const BUSY_TICKS = 5;

/** Pings one child. If the child hangs, it calls `hung` once and stops until the next `watch`. */
export class Liveness {
  readonly #parts: LivenessCallbacks;
  readonly #times: LivenessTimes;
  #stopTicking: (() => void) | undefined;
  #asked = false;
  #unanswered = 0;
  #silent = 0;
  #used: number | undefined;

  constructor(parts: LivenessCallbacks, times: LivenessTimes) {
    this.#parts = parts;
    this.#times = times;
  }

  /** Starts the checks. Call it when the child is started. */
  watch(): void {
    this.stop();
    this.#stopTicking = repeat(this.#times.everyMs, () => this.#tick());
  }

  answered(): void {
    this.#asked = false;
    this.#unanswered = 0;
    this.#noLongerSilent();
  }

  stop(): void {
    this.#stopTicking?.();
    this.#asked = false;
    this.#unanswered = 0;
    this.#silent = 0;
  }

  #ask(): void {
    this.#asked = true;
    this.#used = this.#usedNow();
    this.#parts.ask();
  }

  #tick(): void {
    if (!this.#asked) {
      this.#ask();
      return;
    }
    this.#unanswered += 1;
    if (this.#isBusy()) this.#noLongerSilent();
    else if (this.#silent++ === 0) this.#parts.silent?.(true);
    const { silentTurns, busyTurns } = this.#times;
    if (this.#silent < silentTurns && this.#unanswered < busyTurns) return;
    this.stop();
    this.#parts.hung();
  }

  #noLongerSilent(): void {
    if (this.#silent > 0) this.#parts.silent?.(false);
    this.#silent = 0;
  }

  /**
   * Whether the child has used the CPU since the last check. If that is unknown it counts as busy, so that
   * only the longer limit applies.
   */
  #isBusy(): boolean {
    const before = this.#used;
    this.#used = this.#usedNow();
    return before === undefined || this.#used === undefined || this.#used - before >= BUSY_TICKS;
  }

  #usedNow(): number | undefined {
    const pid = this.#parts.pid();
    return pid === undefined ? undefined : (this.#parts.used ?? processorTime)(pid);
  }
}

/** Returns a health check that kills the child if it hangs, so that it is restarted as after a crash. */
export function killHung(
  name: string,
  child: { readonly pid: number | undefined; kill(): void },
  parts: Pick<LivenessCallbacks, 'ask' | 'silent'> & { readonly log: Log },
  times: LivenessTimes = defaultLiveness,
): Liveness {
  const { log, ...asked } = parts;
  const hung = (): void => {
    log('child-hung', { child: name });
    child.kill();
  };
  return new Liveness({ ...asked, pid: () => child.pid, hung }, times);
}

/**
 * Returns utime plus stime from /proc/PID/stat (proc(5)) in clock ticks, or undefined if they cannot be read.
 */
export function processorTime(pid: number): number | undefined {
  try {
    const stat = readFileSync(`/proc/${pid}/stat`, 'latin1');
    // Start at field 3. Field 2 is the command name in parentheses, which may contain any character.
    const fields = stat.slice(stat.lastIndexOf(')') + 2).split(' ');
    const used = Number(fields[11]) + Number(fields[12]);
    return Number.isFinite(used) ? used : undefined;
  } catch {
    return undefined;
  }
}
