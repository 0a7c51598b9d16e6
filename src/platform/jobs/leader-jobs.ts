/**
 * Runs background jobs while this node is the leader of its cluster. A single server is always the leader. A
 * *term* is one period as the leader. Other nodes run no jobs, and report the job status from the leader's
 * heartbeats.
 */

import type { LeaderWork } from '../database/leader.ts';
import type { JobStatus, NodeFacts } from '../database/nodes.ts';
import type { JobRunnerOptions } from './job-runner.ts';
import { JobRunner } from './job-runner.ts';

type Work = Pick<NodeFacts, 'jobs' | 'orders'>;
type OrderProgress = NonNullable<Work['orders']>[string];

/** Carries the state of the jobs from the leader to the other nodes. */
export interface Heartbeats {
  /** Adds the result of `work` to each later heartbeat of this node. */
  include(work: () => Work): void;
  /** Returns the state in the leader's last heartbeat, or undefined if there is no leader. */
  ofLeader(): Work | undefined;
}

const NO_JOBS: JobStatus = { running: 0, clock: 'trusted', held: [] };

/** Starts a JobRunner for each of this node's terms as the leader, and reports the job status on any node. */
export class LeaderJobs {
  /**
   * The progress of each legal order whose data this process is producing. It is cleared when a term begins.
   */
  readonly orders = new Map<string, OrderProgress>();
  readonly #heartbeats: Heartbeats;
  #runner: JobRunner | undefined;
  #wake: (() => void) | undefined;

  constructor(heartbeats: Heartbeats) {
    this.#heartbeats = heartbeats;
    heartbeats.include(() =>
      this.#runner ? { jobs: this.#runner.status(), orders: Object.fromEntries(this.orders) } : {},
    );
  }

  /**
   * Returns the task that starts a new runner when a term begins, and stops the runner when the term ends.
   */
  work(options: JobRunnerOptions): LeaderWork {
    return (term) => {
      const runner = new JobRunner(options);
      this.orders.clear();
      this.#runner = runner;
      this.#wake = () => void term.run(() => runner.poll());
      runner.start();
      return () => {
        this.#runner = undefined;
        return runner.stop();
      };
    };
  }

  /** Starts the jobs that are due now, instead of at the next poll. */
  readonly wake = (): void => this.#wake?.();

  /** Returns the job status. If another node is the leader, the status comes from its last heartbeat. */
  status(): JobStatus {
    return this.#runner?.status() ?? this.#leader?.jobs ?? NO_JOBS;
  }

  progressOf(order: string): OrderProgress | undefined {
    return this.#runner === undefined ? this.#leader?.orders?.[order] : this.orders.get(order);
  }

  get #leader(): Work | undefined {
    return this.#heartbeats.ofLeader();
  }
}
