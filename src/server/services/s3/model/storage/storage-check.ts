/** Verifies all stored objects while the server is running. */

import { setTimeout as wait } from 'node:timers/promises';
import type { Call } from '../../../../../base/aws/call.ts';
import { messageOf } from '../../../../../base/errors.ts';
import { retry } from '../../../../../base/scheduling/retry.ts';
import { EngineError } from '../../../../../keys/engine/protocol/messages.ts';
import { BucketError } from '../../../../platform/bucket/errors.ts';
import type { Amounts } from '../../../../platform/database/contract.ts';
import { getBucket } from '../rows.ts';
import type { S3 } from '../s3.ts';
import { checkContent } from './check-content.ts';
import { isStillReferenced, type NamedContent, nameOf } from './content-rows.ts';

interface Usage {
  readonly objects: number;
  /** The size of their contents before encryption. */
  readonly bytes: number;
}

export interface Problem {
  /** `<bucket>/<key>`, and its version. */
  readonly object: string;
  readonly what: string;
}

export interface CheckState {
  /** Milliseconds since the epoch. */
  readonly started: number;
  readonly ended?: number;
  /** Why it ended early. */
  readonly failure?: string;
  /** While the check runs, this is the ledger's sum, which includes delete markers. */
  readonly total: Usage;
  readonly done: Usage;
  readonly damaged: number;
  /** The damaged objects, up to PROBLEMS_MAX. */
  readonly problems: readonly Problem[];
}

type Mutable<T> = { -readonly [Name in keyof T]: T[Name] };

/** The check works for at least this long between pauses. */
const WORK_MS = 5;
const RETRY_MS = 1000;
const PROBLEMS_MAX = 1000;

/** Runs one check at a time in the background, and calls `ended` with its result. */
export class StorageCheck {
  readonly #s3: S3;
  readonly #measure: () => Promise<Amounts>;
  readonly #now: () => number;
  readonly #ended: (state: CheckState) => void;
  #state: Mutable<CheckState> | undefined;
  #lastPause = 0;

  /** `measure` returns the ledger's sums of all versions. */
  constructor(
    s3: S3,
    measure: () => Promise<Amounts>,
    now: () => number,
    ended: (state: CheckState) => void,
  ) {
    this.#s3 = s3;
    this.#measure = measure;
    this.#now = now;
    this.#ended = ended;
  }

  /** The state of the last check since the server started. */
  get state(): CheckState | undefined {
    return this.#state;
  }

  /** Starts a check. Returns false if one is already running. */
  start(call: Pick<Call, 'caller' | 'region'>): boolean {
    if (this.#state !== undefined && this.#state.ended === undefined) return false;
    const none = { objects: 0, bytes: 0 };
    const counts = { total: none, done: none, damaged: 0, problems: [] };
    const state: Mutable<CheckState> = { started: this.#now(), ...counts };
    this.#state = state;
    this.#lastPause = performance.now();
    this.#s3.reclaimer.runInBackground(async () => {
      try {
        await this.#run(state, call);
      } catch (error) {
        state.failure = messageOf(error);
        throw error;
      } finally {
        state.ended = this.#now();
        this.#ended(state);
      }
    });
    return true;
  }

  async #run(state: Mutable<CheckState>, call: Pick<Call, 'caller' | 'region'>): Promise<void> {
    const { rowCount, contentBytes } = await this.#measure();
    state.total = { objects: rowCount, bytes: contentBytes };
    let found: Usage = { objects: 0, bytes: 0 };
    for await (const content of this.#s3.reclaimer.content.all()) {
      // Skip newer objects, or the check might never catch up with steady writes.
      if (content.value.modified > state.started) continue;
      found = plus(found, { objects: 1, bytes: content.value.size });
      await this.#check(content, state, call);
    }
    state.total = found;
  }

  async #check(
    content: NamedContent,
    state: Mutable<CheckState>,
    call: Pick<Call, 'caller' | 'region'>,
  ): Promise<void> {
    const s3 = this.#s3;
    const progress = async (bytes: number): Promise<void> => {
      state.done = plus(state.done, { objects: 0, bytes });
      await this.#throttle();
    };
    const bucket = await getBucket(s3.rows, content.bucket);
    if (bucket === undefined) return;
    try {
      await this.#withEngine(() => checkContent(content, bucket, call, s3, progress));
    } catch (error) {
      s3.reclaimer.checkOpen();
      // An outage says nothing about the object.
      if (error instanceof BucketError) throw error;
      // It may have been overwritten or deleted since its row was read.
      if (!(await isStillReferenced(content, s3.rows))) return;
      state.damaged += 1;
      if (state.problems.length < PROBLEMS_MAX)
        state.problems = [...state.problems, { object: nameOf(content), what: messageOf(error) }];
    }
    state.done = plus(state.done, { objects: 1, bytes: 0 });
  }

  /** Pauses for as long as the check has worked, which leaves half of the time to requests. */
  async #throttle(): Promise<void> {
    this.#s3.reclaimer.checkOpen();
    const worked = performance.now() - this.#lastPause;
    if (worked < WORK_MS) return;
    await wait(worked);
    this.#lastPause = performance.now();
  }

  /** Runs the work, and retries while the engine is restarting. */
  #withEngine<T>(work: () => Promise<T>): Promise<T> {
    return retry(work, {
      isTransient: (error) => error instanceof EngineError && error.code === 'unavailable',
      pauseMs: RETRY_MS,
      beforeRetry: () => this.#s3.reclaimer.checkOpen(),
    });
  }
}

const plus = (a: Usage, b: Usage): Usage => ({ objects: a.objects + b.objects, bytes: a.bytes + b.bytes });
