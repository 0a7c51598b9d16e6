/**
 * Examines suspects (items that appear damaged), repairs confirmed damage, and records the outcome.
 *
 * This is part of the scrub, the background task that finds and repairs damage. It runs on every node, even
 * in recovery mode. That is safe because a repair only restores bytes that the server itself once wrote.
 */

import type { Clock } from '@lockholm/base/clock';
import { messageOf } from '@lockholm/base/errors';
import type { Log } from '@lockholm/base/log';
import { LruCache, MIB, smallValue } from '@lockholm/base/lru-cache';
import { asParty, SERVER_PARTY } from '@lockholm/base/scheduling/party';
import { repeat } from '@lockholm/base/scheduling/repeat';
import { TaskQueue } from '@lockholm/base/scheduling/task-queue';
import { unlessAborted } from '@lockholm/base/scheduling/unless-aborted';
import type { JsonObject } from '@lockholm/base/text/json';
import { type Damage, type Examine, isOutage, type Suspect } from './contract.ts';
import { type Finding, type Item, keyOf, type ScrubRecords } from './records.ts';
import { BACKGROUND_SHARE, Throttle } from './throttle.ts';

const DATA_REPAIRED = 'DataRepaired';
const DATA_DAMAGED = 'DataDamaged';

/** An item without a good copy is retried only after this time, however often reads report it. */
export const RETRY_LOST_MS = 600_000;
const RETRY_FAILED_MS = 30_000;
/** Limits the throttle's pause, because calls that need a damaged item fail until it is repaired. */
const MAX_PAUSE_MS = 600_000;
/** The throttle's burst allowance. One repair often reveals more damage, so a few may run without a pause. */
const CREDIT_MS = 120_000;
/**
 * Limits the queue of reported suspects. Further reports are dropped, and the periodic checks find them
 * later.
 */
const MAX_REPORTS = 1000;

export type Side = 'server' | 'backup';
export const sideOf = ({ kind }: Suspect): Side => (kind === 'backup' ? 'backup' : 'server');

export interface RepairerParts {
  readonly examine: Examine;
  /** Returns the folder, database or bucket that has a suspect. */
  readonly placeOf: (suspect: Suspect) => string;
  readonly records: ScrubRecords;
  /** Writes an audit event. */
  readonly journal: (event: string, facts: JsonObject) => Promise<void>;
  readonly clock: Pick<Clock, 'now'>;
  readonly log: Pick<Log, 'warn' | 'error'>;
}

type Outcome = { readonly state: 'intact' } | (Pick<Finding, 'name' | 'reason'> & { readonly state: State });
type State = 'repaired' | Finding['state'];

const outcomeOf = (name: string, result: boolean | string): Outcome =>
  result === true ? { state: 'repaired', name } : { state: 'lost', name, reason: result || undefined };

/** Repairs the suspects that checks and failed reads report, one batch at a time. */
export class Repairer {
  /** The number of repairs that this process has made. */
  readonly repaired: Record<Side, number> = { server: 0, backup: 0 };
  /**
   * Called after each batch that repaired an item, or that cleared an earlier finding (the record of an
   * unrepaired item). The callback MUST NOT wait for another repair, because that would deadlock.
   */
  afterRepairs: ((repaired: readonly Suspect[]) => Promise<void>) | undefined;
  readonly #parts: RepairerParts;
  readonly #turns = new TaskQueue();
  readonly #reports = new Map<string, Suspect>();
  /** The suspects whose repair failed. A timer reports them again. */
  readonly #failed = new Map<string, Suspect>();
  /** When each item was last found to have no good copy, by `performance.now`. */
  readonly #lost = new LruCache<number>({ entries: MAX_REPORTS, bytes: MIB, sizeOf: smallValue });
  readonly #throttle = new Throttle(MAX_PAUSE_MS, CREDIT_MS);
  readonly #idle = new Throttle(0);
  /**
   * The key of the suspect that is being examined. Reports of it are ignored, because the examination's own
   * reads cause them.
   */
  #current: string | undefined;
  /** The number of reports that are being repaired. */
  #taken = 0;

  constructor(parts: RepairerParts) {
    this.#parts = parts;
  }

  /** The number of items that reads have reported, and that have no finding or repair yet. */
  get waiting(): number {
    return this.#reports.size + this.#taken;
  }

  /** Queues a suspect for examination, and returns immediately. Failed reads call this. */
  readonly report = (suspect: Suspect): void => {
    const key = keyOf(suspect);
    const isKnown = performance.now() - (this.#lost.get(key) ?? -RETRY_LOST_MS) < RETRY_LOST_MS;
    if (isKnown || key === this.#current || this.#reports.size >= MAX_REPORTS) return;
    this.#reports.set(key, suspect);
    this.#idle.interrupt();
  };

  /**
   * Repairs reported suspects until the signal aborts. The first reports are handled immediately. Later ones
   * are throttled, because a lookup in the backup can read a whole snapshot, and an attacker with write
   * access to the database can damage any number of rows.
   */
  async run(signal: AbortSignal): Promise<void> {
    for (const { interrupt } of [this.#throttle, this.#idle]) signal.addEventListener('abort', interrupt);
    const stopRetrying = repeat(RETRY_FAILED_MS, () => {
      for (const suspect of this.#failed.values()) this.report(suspect);
      this.#failed.clear();
    });
    while (!signal.aborted) {
      if (this.#reports.size === 0) await this.#idle.sleep(RETRY_LOST_MS);
      else
        await this.#throttle.measure(BACKGROUND_SHARE, () =>
          asParty(SERVER_PARTY, () => this.repairReported(signal)),
        );
      if (!signal.aborted) await this.#throttle.pause();
    }
    stopRetrying();
  }

  /** Examines and repairs suspects. Rejects if one cannot be examined because of an outage. */
  async repair(suspects: readonly Suspect[], signal?: AbortSignal): Promise<void> {
    await this.#repairAll(suspects, signal);
  }

  /**
   * Repairs the suspects that have been reported so far, and returns those that were repaired. Never rejects.
   */
  async repairReported(signal?: AbortSignal): Promise<readonly Suspect[]> {
    const suspects = [...this.#reports.values()];
    this.#reports.clear();
    this.#taken += suspects.length;
    try {
      return await this.#repairAll(suspects, signal);
    } catch (error) {
      if (!signal?.aborted) this.#parts.log.warn('damage that a read has met was not examined', { error });
      this.#retry(suspects);
      return [];
    } finally {
      this.#taken -= suspects.length;
    }
  }

  /** Records a repair that another part of the server has made. */
  noteRepair(suspect: Suspect, name: string): Promise<void> {
    return this.#record(suspect, { state: 'repaired', name });
  }

  /** Repairs and records damage that another part of the server has already confirmed. */
  async note(suspect: Suspect, { name, repair }: Damage): Promise<void> {
    await this.#record(suspect, outcomeOf(name, await repair()));
  }

  #repairAll(suspects: readonly Suspect[], signal?: AbortSignal): Promise<readonly Suspect[]> {
    return this.#turns.run(async () => {
      const repaired: Suspect[] = [];
      const failed: Suspect[] = [];
      let isAnyGone = false;
      for (const suspect of suspects) {
        signal?.throwIfAborted();
        const attempt = this.#attempt(suspect, suspects);
        // A repair in the backup takes a snapshot, which can last longer than a shutdown may. So does the
        // follow-up below. The backup stops its own work.
        const outcome = await (sideOf(suspect) === 'backup' ? unlessAborted(attempt, signal) : attempt);
        // Shutdown closes the repository, so a failure during shutdown is not recorded as a finding.
        if (outcome.state === 'repaired') repaired.push(suspect);
        else signal?.throwIfAborted();
        if (outcome.state === 'pending') failed.push(suspect);
        if (outcome.state === 'intact')
          isAnyGone ||= (await this.#parts.records.finding(suspect)) !== undefined;
        await this.#record(suspect, outcome);
      }
      this.#retry(failed);
      if (repaired.length > 0 || isAnyGone) {
        const followUp = this.afterRepairs?.(repaired).catch((error: unknown) =>
          this.#parts.log.warn('job-failed', { kind: 'scrub', error }),
        );
        await unlessAborted(Promise.resolve(followUp), signal);
      }
      return repaired;
    });
  }

  /**
   * Schedules a retry for suspects on the server. Files of the backup are left to the scrub job, because only
   * the leader can repair them.
   */
  #retry(suspects: readonly Suspect[]): void {
    for (const suspect of suspects)
      if (sideOf(suspect) === 'server' && this.#failed.size < MAX_REPORTS)
        this.#failed.set(keyOf(suspect), suspect);
  }

  async #attempt(suspect: Suspect, batch: readonly Suspect[]): Promise<Outcome> {
    let damage: Damage | undefined;
    this.#current = keyOf(suspect);
    this.#reports.delete(this.#current);
    try {
      damage = await this.#parts.examine(suspect, batch);
      if (damage === undefined) return { state: 'intact' };
      return outcomeOf(damage.name, await damage.repair());
    } catch (error) {
      if (damage !== undefined) return { state: 'pending', name: damage.name, reason: messageOf(error) };
      if (isOutage(error)) throw error;
      return { state: 'unreadable', name: Object.values(suspect).join(' '), reason: messageOf(error) };
    } finally {
      this.#current = undefined;
    }
  }

  async #record(suspect: Suspect, outcome: Outcome): Promise<void> {
    const { records, placeOf, clock } = this.#parts;
    if (outcome.state === 'lost') this.#lost.set(keyOf(suspect), performance.now());
    else this.#lost.delete(keyOf(suspect));
    if (outcome.state === 'intact') return records.setFinding(suspect, undefined);
    const { state, name, reason } = outcome;
    const item = { suspect, name, place: placeOf(suspect), time: clock.now() };
    await (state === 'repaired' ? this.#recordRepair(item) : this.#recordFinding({ ...item, state, reason }));
  }

  async #recordRepair(item: Item): Promise<void> {
    const { records, journal, log } = this.#parts;
    this.repaired[sideOf(item.suspect)] += 1;
    log.warn('damaged data was repaired', factsOf(item));
    await records.setFinding(item.suspect, undefined);
    await records.addRepair(item);
    await journal(DATA_REPAIRED, factsOf(item));
  }

  /** Stores and logs a finding, unless the same finding is already stored. */
  async #recordFinding(finding: Finding): Promise<void> {
    const { records, journal, log } = this.#parts;
    const { suspect, name, state, reason } = finding;
    const known = await records.finding(suspect);
    if (known?.name === name && (known.state === state || known.state === 'loss-accepted')) return;
    if (state === 'unreadable') log.error('data could not be checked', { ...factsOf(finding), reason });
    else
      log.error('damaged data was not repaired', { ...factsOf(finding), reason: reason ?? 'no good copy' });
    await records.setFinding(suspect, finding);
    if (state === 'lost') await journal(DATA_DAMAGED, factsOf(finding));
  }
}

const factsOf = ({ suspect, name, place }: Item) => ({ side: sideOf(suspect), place, item: name });
