/**
 * The durable job that rotates the domain key, which encrypts all stored key material. It creates a new key,
 * re-encrypts every stored token (a wrapped key or secret), drops the older keys and erases the old tokens.
 * It resumes after an interruption. Tokens stay usable throughout, because an older key is kept while any
 * stored or in-flight token needs it.
 */

import { setTimeout as wait } from 'node:timers/promises';
import type { Json } from '@lockholm/base/text/json';
import type { Engine } from '@lockholm/keys/engine/protocol/messages';
import type { Rows, RowsChange, Stored } from '@lockholm/platform/database/rows-contract';
import type { Tables } from '@lockholm/platform/database/table';
import { jobTable } from '@lockholm/platform/jobs/job-record';
import {
  type JobContext,
  type JobHandler,
  type JobRequest,
  schedule,
} from '@lockholm/platform/jobs/job-runner';
import type { Domain } from './domain.ts';
import { firstCursor, type RewrapCursor, rewrapPage, TokenError } from './rewrap.ts';

export interface RotationParts {
  readonly domain: Domain;
  readonly rows: Rows;
  readonly tables: Tables;
  readonly engine: Engine;
  /** Makes deleted secrets unrecoverable from the database. */
  readonly erase: () => Promise<void>;
  /**
   * How long a call may keep using a token after reading it, in milliseconds. It must not be shorter than the
   * deadline of the engine's client. The default is 15,000.
   */
  readonly settleMs?: number;
}

export const ROTATION_JOB = 'rotate-domain-key';
const SETTLE_MS = 15_000;

/**
 * In the phase `settle`, the job waits for calls that still use an old token, and then drops the older keys.
 */
type Phase = 'rotate' | 're-encrypt' | 'settle' | 'erase';
interface Progress extends RewrapCursor {
  readonly phase: Exclude<Phase, 'rotate'>;
  /** The domain key under which tokens are re-encrypted. */
  readonly target: number;
}

/**
 * Returns the change that schedules a rotation. The job creates a new key only if `fromKey` is still current.
 */
export const scheduleRotation = (now: number, fromKey: number): RowsChange =>
  schedule({ id: 'domain', kind: ROTATION_JOB, due: now, payload: { fromKey } });

export interface RotationStatus {
  readonly phase: Phase;
  /** The numbers of rows scanned and of tokens re-encrypted. */
  readonly seen: number;
  readonly rewrapped: number;
  /** The number of failed runs. The reasons are in the server's log. */
  readonly failures: number;
}

/** Returns the progress of the running rotation, or undefined if there is none. */
export async function rotationStatus(rows: Rows): Promise<RotationStatus | undefined> {
  const [job] = await rows.scan(jobTable, `${ROTATION_JOB}/`, { limit: 1 });
  return job && statusOf(job);
}

function statusOf({ value }: Stored<{ cursor: Json; failures: number }>): RotationStatus {
  const { failures } = value;
  const progress = value.cursor as unknown as Progress | null;
  if (progress === null) return { phase: 'rotate', seen: 0, rewrapped: 0, failures };
  const { phase, seen, rewrapped } = progress;
  return { phase, seen, rewrapped, failures };
}

/** Returns the handler for jobs of kind `ROTATION_JOB`. */
export const rotationJob = (parts: RotationParts): JobHandler => ({
  destructive: false,
  run: (job, context) => new Rotation(parts, context).run(job),
});

class Rotation {
  readonly #parts: RotationParts;
  readonly #context: JobContext;

  constructor(parts: RotationParts, context: JobContext) {
    this.#parts = parts;
    this.#context = context;
  }

  async run(job: JobRequest): Promise<void> {
    let progress = (this.#context.cursor as unknown as Progress | null) ?? (await this.#begin(job));
    if (progress.target !== this.#parts.domain.inForce.currentKey) progress = await this.#startRewrap();
    if (progress.phase === 're-encrypt') progress = await this.#rewrapAll(progress);
    if (progress.phase === 'settle') progress = await this.#retire(progress);
    await this.#parts.erase();
  }

  async #begin({ payload }: JobRequest): Promise<Progress> {
    const { domain } = this.#parts;
    // An interrupted run may have created the new key already.
    if (domain.inForce.currentKey === payload.fromKey) await domain.rotate();
    return this.#startRewrap();
  }

  #startRewrap(): Promise<Progress> {
    return this.#saveProgress({
      phase: 're-encrypt',
      target: this.#parts.domain.inForce.currentKey,
      ...firstCursor(this.#parts.tables),
    });
  }

  async #rewrapAll(start: Progress): Promise<Progress> {
    const { target } = start;
    let progress = start;
    for (;;) {
      this.#context.signal.throwIfAborted();
      const next = await rewrapPage(progress, { ...this.#parts, target });
      if (next === undefined) break;
      progress = await this.#saveProgress({ ...progress, ...next });
    }
    if (progress.problem === undefined) return this.#saveProgress({ ...progress, phase: 'settle' });
    // The retry of the job must revisit the rows that were skipped.
    await this.#startRewrap();
    throw new TokenError(progress.problem);
  }

  async #retire(progress: Progress): Promise<Progress> {
    const { domain, settleMs = SETTLE_MS } = this.#parts;
    if (domain.inForce.keys.length > 1) {
      await wait(settleMs, undefined, { signal: this.#context.signal });
      await domain.retire(progress.target);
    }
    return this.#saveProgress({ ...progress, phase: 'erase' });
  }

  async #saveProgress(progress: Progress): Promise<Progress> {
    await this.#context.progress({ ...progress });
    return progress;
  }
}
