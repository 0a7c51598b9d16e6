/**
 * Applies lifecycle rules to objects, older versions, delete markers and uploads. Each bucket is processed
 * once a day, as on S3, and soon after its rules change.
 *
 * These deletions cannot be undone, and clients keep writing during a run. So a run first scans for what is
 * due, and then expires it in batches. Each batch rereads the bucket and its objects: an object that was
 * overwritten is skipped, and the whole batch is skipped if the rules have changed. No run starts while the
 * clock may be wrong. A damaged database row prevents expiry only for the versions of the same object key.
 */

import { type Clock, DAY_MS } from '@lockholm/base/clock';
import { repeat } from '@lockholm/base/scheduling/repeat';
import { yieldIfDue } from '@lockholm/base/scheduling/time-slice';
import { isConflict, retryConflicts } from '@lockholm/platform/database/conflict';
import { type DamagedRow, ignoreDamage, isDamaged } from '@lockholm/platform/database/damage';
import type { RowsChange, Stored } from '@lockholm/platform/database/rows-contract';
import { getPastDamage, scanAllPastDamage, scanSkippingDamage } from '@lockholm/platform/database/scan-all';
import { joinChanges, type Table } from '@lockholm/platform/database/table';
import type { BackupView } from '@lockholm/platform/service/platform';
import type { S3 } from '../../dependencies.ts';
import { isLocked } from '../lock.ts';
import { uploadTable } from '../multipart/upload-rows.ts';
import { dropParts, parseUploadName } from '../multipart/uploads.ts';
import {
  bucketTable,
  getBucket,
  lastModifiedOf,
  objectRowId,
  objectTable,
  type StoredBucket,
  type StoredObject,
} from '../rows.ts';
import { openMetadata } from '../stored-object.ts';
import { commitVersions, VersionChange } from '../versions/version-change.ts';
import {
  isMarker,
  keyOfVersion,
  type StoredVersion,
  versionIdOf,
  versionsWithPrefix,
  versionTable,
} from '../versions/version-rows.ts';
import { applies, type Expirable, expiryOf, midnightAfter, rulePrefix } from './expiry.ts';
import type { LifecycleRule } from './lifecycle.ts';
import { LONG_RUN_ROWS, readLongRuns, recordLongRun } from './long-runs.ts';
import { History, type Noncurrent } from './version-history.ts';

/** The objects that one commit expires, or the upload that it aborts, for the audit log. */
export interface LifecycleEvent {
  readonly name: 'ExpireObjects' | 'AbortMultipartUpload';
  readonly rules: readonly string[];
  readonly objects: readonly { readonly key: string; readonly id?: string }[];
}

export interface LifecycleParts {
  readonly s3: S3;
  readonly clock: Clock;
  /** If the signal aborts, the run stops before the next bucket. */
  readonly signal?: AbortSignal;
  /**
   * Whether an account is suspended or was recently resumed. Its objects then do not expire, because it could
   * not change its rules.
   */
  readonly areDeletionsHeld: BackupView['areDeletionsHeld'];
  /** Returns false while the clock may be wrong, or the database may be behind its backup repository. */
  readonly mayDestroy: (now: number) => Promise<boolean>;
  /** Commits a change together with its audit event. */
  readonly commit: (bucket: StoredBucket, ended: LifecycleEvent, change: RowsChange) => Promise<void>;
}

const EVERY_MS = 3_600_000;

/** Calls `runLifecycles` now and every hour. Returns a function that stops the timer. */
export function startLifecycleRunner(parts: LifecycleParts): () => void {
  const done = new Map<string, string>();
  const run = (): void => parts.s3.reclaimer.runInBackground(() => runLifecycles(parts, done));
  return repeat(EVERY_MS, run, { startsNow: true });
}

/**
 * Applies the rules of all buckets, unless the clock may be wrong. `done` records the row version and day of
 * each bucket's last run; a bucket is skipped until either changes. If a bucket fails, the others still run,
 * and the first failure is thrown at the end.
 */
export async function runLifecycles(parts: LifecycleParts, done = new Map<string, string>()): Promise<void> {
  const now = parts.clock.now();
  if (!(await parts.mayDestroy(now))) return;
  const { rows } = parts.s3;
  const day = Math.floor(now / DAY_MS);
  // Ignore errors here, so that neither a damaged record nor a full disk keeps objects from expiring.
  for (const [bucket, state] of await readLongRuns(rows, day).catch(() => []))
    done.getOrInsert(bucket, state);
  let failure: Error | undefined;
  for await (const bucket of scanSkippingDamage(rows, bucketTable, '')) {
    const rules = bucket.value.lifecycle?.rules.filter(({ isEnabled }) => isEnabled) ?? [];
    const state = `${bucket.mac}/${day}`;
    if (rules.length === 0 || done.get(bucket.id) === state || parts.areDeletionsHeld(bucket.value.account))
      continue;
    if (parts.signal?.aborted) return;
    parts.s3.reclaimer.checkOpen();
    try {
      const read = await new BucketRun(parts, bucket, rules, now).run();
      done.set(bucket.id, state);
      if (read >= LONG_RUN_ROWS) await recordLongRun(rows, bucket.id, day, state);
    } catch (cause) {
      failure ??= new Error(`the lifecycle rules of bucket ${bucket.id} failed`, { cause });
    }
  }
  if (failure !== undefined) throw failure;
}

/** A version that has expired. */
interface ExpiredVersion {
  readonly key: string;
  readonly row: StoredVersion;
  readonly rule: string;
  /** In a versioned bucket, a current version gets a delete marker instead of being removed. */
  readonly isCurrent: boolean;
}

/** The number of versions to expire per commit. */
const BATCH = 50;

/** One application of the lifecycle rules to one bucket. */
class BucketRun {
  readonly #parts: LifecycleParts;
  readonly #bucket: StoredBucket;
  readonly #rules: readonly LifecycleRule[];
  readonly #now: number;
  #due: ExpiredVersion[] = [];
  #read = 0;

  constructor(parts: LifecycleParts, bucket: StoredBucket, rules: readonly LifecycleRule[], now: number) {
    this.#parts = parts;
    this.#bucket = bucket;
    this.#rules = rules;
    this.#now = now;
  }

  /** Applies the rules to the bucket, and returns the number of rows that were scanned. */
  async run(): Promise<number> {
    await this.#expireCurrent();
    if (this.#bucket.value.versioning !== undefined) await this.#expireOlder();
    await this.#abortUploads();
    return this.#read;
  }

  /** Whether the account was suspended after the run began. */
  get #isHeld(): boolean {
    return this.#parts.areDeletionsHeld(this.#bucket.value.account);
  }

  async #expireCurrent(): Promise<void> {
    const rules = this.#rules.filter(({ expires }) => expires !== undefined && !('markers' in expires));
    const { id } = this.#bucket;
    for (const prefix of prefixesOf(rules))
      for await (const row of this.#scan(objectTable, `${id}/${prefix}`)) {
        if (isDamaged(row)) continue;
        const key = row.id.slice(id.length + 1);
        const expiry = await expiryOf(rules, this.#expirable(key, row), lastModifiedOf(row.value));
        if (expiry !== undefined && expiry.at <= this.#now)
          await this.#add({ key, row, rule: expiry.rule, isCurrent: true });
      }
    await this.#flush();
  }

  async #expireOlder(): Promise<void> {
    const rules = this.#rules.filter(({ noncurrent, expires }) => noncurrent ?? expires);
    const { id } = this.#bucket;
    const { rows } = this.#parts.s3;
    for (const prefix of prefixesOf(rules)) {
      let history: History | undefined;
      let lastKey: string | undefined;
      const start = versionsWithPrefix(id, prefix);
      for await (const row of this.#scan(versionTable, start)) {
        const key = keyOfVersion(id, row.id);
        if (key !== lastKey) {
          lastKey = key;
          await this.#finishHistory(history);
          const current = await getPastDamage(rows, objectTable, objectRowId(id, key));
          history = isDamaged(current) ? undefined : new History(key, current);
        }
        // A version's age and rank depend on its neighbours, so a damaged row makes the run skip the whole
        // key.
        if (isDamaged(row)) {
          history = undefined;
          this.#due = this.#due.filter((due) => due.key !== key);
        }
        if (isDamaged(row) || history === undefined) continue;
        for (const older of history.add(row)) await this.#expireNoncurrent(history, older);
      }
      await this.#finishHistory(history);
    }
    await this.#flush();
  }

  async #expireNoncurrent(history: History, { row, since, newer }: Noncurrent): Promise<void> {
    const rule = await this.#ruleFor(history.key, row, since, newer);
    if (rule === undefined || (!isMarker(row.value) && (await isLocked(row.value, false, this.#parts.s3)))) {
      history.left += 1;
      return;
    }
    await this.#add({ key: history.key, row, rule, isCurrent: false });
  }

  /**
   * Returns the id of a rule that expires the noncurrent version now. `since` is when the version became
   * noncurrent, and `newer` is the number of newer noncurrent versions.
   */
  async #ruleFor(key: string, row: StoredVersion, since: number, newer: number): Promise<string | undefined> {
    const version = this.#expirable(key, row);
    for (const rule of this.#rules) {
      const { noncurrent } = rule;
      if (noncurrent === undefined || newer < (noncurrent.newer ?? 0)) continue;
      if (midnightAfter(since, noncurrent.days ?? 0) > this.#now) continue;
      if (await applies(rule, version)) return rule.id;
    }
    return undefined;
  }

  /**
   * Processes the remaining versions of a key, then expires its delete marker if no other version is left.
   */
  async #finishHistory(history: History | undefined): Promise<void> {
    if (history === undefined) return;
    for (const older of history.end()) await this.#expireNoncurrent(history, older);
    const { top, left, key } = history;
    if (top === undefined || !isMarker(top.value) || left > 0) return;
    const modified = lastModifiedOf(top.value);
    for (const rule of this.#rules) {
      const { expires } = rule;
      if (expires === undefined) continue;
      const isDue =
        'markers' in expires
          ? expires.markers
          : ('days' in expires ? midnightAfter(modified, expires.days) : expires.date) <= this.#now;
      if (!isDue || !(await applies(rule, this.#expirable(key, top)))) continue;
      await this.#add({ key, row: top, rule: rule.id, isCurrent: false });
      return;
    }
  }

  async #abortUploads(): Promise<void> {
    const { s3, commit } = this.#parts;
    const { id } = this.#bucket;
    const rules = this.#rules.filter(({ abandoned }) => abandoned !== undefined);
    for (const prefix of prefixesOf(rules))
      for await (const upload of this.#scan(uploadTable, `${id}/${prefix}`)) {
        if (isDamaged(upload)) continue;
        const named = parseUploadName(upload.id.slice(id.length + 1));
        const rule = rules.find(
          (each) =>
            named.key.startsWith(rulePrefix(each)) &&
            midnightAfter(upload.value.created, each.abandoned ?? 0) <= this.#now,
        );
        if (rule === undefined) continue;
        if (this.#isHeld) return;
        const ended = { name: 'AbortMultipartUpload', rules: [rule.id], objects: [named] } as const;
        try {
          await commit(
            this.#bucket,
            ended,
            joinChanges(bucketTable.expect(this.#bucket), uploadTable.delete(upload)),
          );
        } catch (error) {
          // The upload was just completed or aborted, or the rules have changed.
          if (isConflict(error)) continue;
          throw error;
        }
        await dropParts(upload.id, s3);
      }
  }

  async *#scan<T>(table: Table<T>, prefix: string): AsyncGenerator<Stored<T> | DamagedRow> {
    const { rows, reclaimer } = this.#parts.s3;
    for await (const row of scanAllPastDamage(rows, table, prefix)) {
      await yieldIfDue();
      reclaimer.checkOpen();
      this.#read += 1;
      yield row;
    }
  }

  #expirable(key: string, row: StoredVersion): Expirable {
    const { value } = row;
    if (isMarker(value)) return { key, size: undefined, tags: () => ({}) };
    // Up to 1,000 rules may ask for the tags, which are decrypted only once.
    let opened: ReturnType<typeof openMetadata> | undefined;
    const tags = async () => {
      opened ??= openMetadata(this.#bucket, key, row as StoredObject, this.#parts.s3);
      return (await opened).head.tags ?? {};
    };
    return { key, size: value.size, tags };
  }

  async #add(due: ExpiredVersion): Promise<void> {
    this.#due.push(due);
    if (this.#due.length >= BATCH) await this.#flush();
  }

  async #flush(): Promise<void> {
    const due = this.#due;
    this.#due = [];
    if (due.length === 0) return;
    await retryConflicts(() => this.#expire(due));
  }

  /** Expires a batch in one commit. Objects that have changed since the scan are left for a later run. */
  async #expire(due: readonly ExpiredVersion[]): Promise<void> {
    const { s3, commit } = this.#parts;
    const bucket = await getBucket(s3.rows, this.#bucket.id);
    // Skip the batch if the bucket's row (and so its MAC) has changed, because the owner may have corrected
    // the rules. The next run uses the new ones.
    if (bucket?.mac !== this.#bucket.mac) return;
    const changes: VersionChange[] = [];
    const ended: ExpiredVersion[] = [];
    for (const [key, ofKey] of Map.groupBy(due, (each) => each.key)) {
      const prepared = await this.#prepare(bucket, key, ofKey).catch(ignoreDamage);
      if (prepared === undefined) continue;
      changes.push(prepared.change);
      ended.push(...prepared.found);
    }
    if (changes.length === 0 || this.#isHeld) return;
    const facts: LifecycleEvent = {
      name: 'ExpireObjects',
      rules: [...new Set(ended.map(({ rule }) => rule))],
      objects: ended.map(({ key, row }) => ({ key, id: versionIdOf(row.value) })),
    };
    await commitVersions(changes, {}, bucket, { commit: (change) => commit(bucket, facts, change) }, s3);
  }

  /**
   * Returns the change that expires the due versions of one object key, or undefined if all of them have
   * changed since the scan.
   */
  async #prepare(bucket: StoredBucket, key: string, due: readonly ExpiredVersion[]) {
    const change = await VersionChange.begin(bucket, key, this.#parts.s3.rows);
    const found: ExpiredVersion[] = [];
    for (const each of due) if (await this.#isUnchanged(each, change)) found.push(each);
    if (found.length === 0) return undefined;
    if (found.some(({ isCurrent }) => isCurrent) && bucket.value.versioning !== undefined)
      change.putMarker({ marker: true, modified: this.#now, ...(await change.nextName()) });
    else await change.remove(found.map(({ row }) => row));
    return { change, found };
  }

  async #isUnchanged({ row, isCurrent }: ExpiredVersion, { current }: VersionChange): Promise<boolean> {
    const now = isCurrent ? current : await this.#parts.s3.rows.get(versionTable, row.id);
    return now?.mac === row.mac;
  }
}

/** Returns the distinct prefixes of the rules, omitting any that a shorter prefix covers. */
const prefixesOf = (rules: readonly LifecycleRule[]): readonly string[] => {
  const kept: string[] = [];
  // In sorted order, a prefix comes directly before those that it covers.
  for (const prefix of rules.map(rulePrefix).sort()) {
    const last = kept.at(-1);
    if (last === undefined || !prefix.startsWith(last)) kept.push(prefix);
  }
  return kept;
};
