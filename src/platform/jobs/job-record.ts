/**
 * The stored form of durable background jobs and timers, and the functions that schedule and cancel them.
 *
 * Each job is a row of the database table `job`, with the id `<kind>/<due, 15 digits>/<id>/<UUID>`. A scan of
 * one kind therefore returns the earliest jobs first. The UUID allows the same job to be scheduled more than
 * once.
 */

import { randomUUID } from '@lockholm/base/crypto/random';
import { canonicalJson } from '@lockholm/base/text/canonical-json';
import type { Json, JsonObject } from '@lockholm/base/text/json';
import type { Rows, RowsChange } from '../database/rows-contract.ts';
import { scanPages, scanSkippingDamage } from '../database/scan-all.ts';
import { defineTable, joinChanges } from '../database/table.ts';

/**
 * A job to schedule. `payload` is passed to the handler, and `payload.account` identifies the tenant, if any.
 */
export interface JobRequest {
  /** Identifies the job's subject. The same id may be scheduled many times. */
  readonly id: string;
  /** Lower-case letters, digits and hyphens. */
  readonly kind: string;
  /** Milliseconds since the epoch. */
  readonly due: number;
  readonly payload: JsonObject;
  /**
   * The account whose storage usage includes the row. Set it if a tenant can accumulate many such jobs. The
   * jobs of a legal order MUST NOT have a payer, because the account's usage would reveal the order.
   */
  readonly payer?: string;
}

export interface JobRecord extends JobRequest {
  /** The handler's progress, from which the next run continues; null at first. */
  readonly cursor: Json;
  /** The number of failed runs. */
  readonly failures: number;
  /**
   * The number of runs that ended without releasing their lease since the cursor last changed. Absent means
   * 0.
   */
  readonly crashes?: number;
  readonly lease: { readonly owner: string; readonly until: number } | null;
}

/** Durable background jobs and timers. */
export const jobTable = defineTable<JobRecord>({
  name: 'job',
  sinceSchema: 16,
  secret: 'none',
  // The backup must not lose a job, because the job may be the only row that a call commits, as in a rotation
  // of the server's domain key.
  backup: 'sync',
  isDeciding: false,
  onReset: 'keep',
  token: 'none',
  files: 'none',
  charges: { of: ({ value: { payer } }) => (payer === undefined ? undefined : { account: payer }) },
});

const KIND = /^[a-z][a-z0-9-]{0,62}$/;
const DUE_DIGITS = 15;

/**
 * Returns the change that schedules a job, for the caller to commit. The job runs at least once, at `due` or
 * soon after.
 */
export function schedule({ id, kind, due, payload, payer }: JobRequest): RowsChange {
  return putJob(due, {
    id,
    kind,
    due,
    payload,
    ...(payer && { payer }),
    cursor: null,
    failures: 0,
    lease: null,
  });
}

/** Returns the change that undoes `schedule`. A job that is due at `now` stays, because it may be running. */
export async function unschedule(
  rows: Rows,
  { id, kind, due, payload }: JobRequest,
  now: number,
): Promise<RowsChange> {
  if (due <= now) return {};
  const jobs = await Array.fromAsync(scanSkippingDamage(rows, jobTable, `${idBefore(kind, due)}/${id}/`));
  // Also compare the payload, because subjects in different Regions or accounts can have the same id.
  const own = jobs.filter(({ value }) => canonicalJson(value.payload) === canonicalJson(payload));
  return joinChanges(own.map(jobTable.delete));
}

/** Returns the change that inserts a job due at `at`. Throws RangeError for an invalid kind or time. */
export function putJob(at: number, value: JobRecord): RowsChange {
  if (!KIND.test(value.kind))
    throw new RangeError('a job kind must be lower-case letters, digits and hyphens');
  return jobTable.insert(`${idBefore(value.kind, at)}/${value.id}/${randomUUID()}`, value);
}

/** Returns the prefix for scanning the jobs of one kind, earliest first. */
export const kindPrefix = (kind: string): string => `${kind}/`;

/**
 * Returns an id that sorts before the jobs of a kind that are due at `at` or later, and after all earlier
 * ones.
 */
export const idBefore = (kind: string, at: number): string => `${kindPrefix(kind)}${sortable(at)}`;

/** Extracts the due time from a row id, in milliseconds since the epoch. */
export const dueTimeOf = (rowId: string): number => {
  const start = rowId.indexOf('/') + 1;
  return Number(rowId.slice(start, start + DUE_DIGITS));
};

/** The longest pause before a job is tried again, in milliseconds. */
export const MAX_PAUSE_MS = 3_600_000;

/**
 * Whether any job of this kind should have run by `now`. A job that waits for a retry is stored under the
 * time of the retry, but keeps its original `due`. A damaged row counts as overdue if it could be such a job.
 * A job that has never begun does not count if `isHeld` is true for its account.
 */
export async function hasOverdueJob(
  rows: Rows,
  kind: string,
  now: number,
  isHeld?: (account: string) => boolean,
): Promise<boolean> {
  for await (const { id, value } of scanPages(
    (page) => rows.scanPastDamage(jobTable, kindPrefix(kind), page),
    16,
  )) {
    const isUntouched = value?.lease === null && value.failures === 0 && !value.crashes;
    if (isUntouched && value.due <= now && isHeld?.(String(value.payload.account))) continue;
    if ((value?.due ?? dueTimeOf(id) - MAX_PAUSE_MS) <= now) return true;
    if (dueTimeOf(id) > now + MAX_PAUSE_MS) break;
  }
  return false;
}

function sortable(due: number): string {
  if (!Number.isSafeInteger(due) || due < 0 || due >= 10 ** DUE_DIGITS)
    throw new RangeError('a due time must be milliseconds since the epoch');
  return String(due).padStart(DUE_DIGITS, '0');
}
