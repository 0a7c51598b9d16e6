/**
 * Re-encrypts one page of a bucket's object versions in place (docs/internals/design.md#re-encryption).
 *
 * The re-encrypted content is written under new names, while clients keep reading the old content. One commit
 * then switches the database rows of all versions in the page, on the condition that they have not changed. A
 * crash at any moment therefore leaves each version intact, under either its old keys or its new ones.
 *
 * If a client has overwritten or deleted a version in the meantime, its new content is discarded. If only the
 * tags or the lock have changed, or the version has become noncurrent, the commit is retried with the changed
 * row.
 */

import { backupBytesOf } from '@lockholm/base/aws/bulk-work';
import { retryConflicts } from '@lockholm/platform/database/conflict';
import { joinChanges } from '@lockholm/platform/database/table';
import type { Wrap } from '../../envelope/key-wrapping.ts';
import { inheritKeys } from '../earlier-keys.ts';
import type { ObjectParts, ObjectRow, StoredObject } from '../rows.ts';
import type { Contents } from '../storage/storage-reclaimer.ts';
import { openMetadata, readPartList } from '../stored-object.ts';
import { sealChangedMetadata } from '../versions/change-metadata.ts';
import { findVersion } from '../versions/find-version.ts';
import { tableOfRow } from '../versions/version-change.ts';
import { VersionReader } from '../versions/version-reader.ts';
import { isObject, orderOf, versionIdOf } from '../versions/version-rows.ts';
import { backupNotReady } from '../writing/bulk-work.ts';
import type { SealedContent } from '../writing/write.ts';
import { commitReplacements, type Replacement } from './commit.ts';
import { NewContent } from './new-content.ts';
import { type Outcome, type Result, recordObstacles, toObstacle } from './obstacle.ts';
import { type Candidate, type Destination, Planner, type Rekey } from './planner.ts';

/**
 * A page ends when it reaches any of these limits: rows read, versions to re-encrypt, or bytes to re-encrypt.
 */
const MAX_ROWS = 1000;
const MAX_VERSIONS = 200;
const MAX_BYTES = 256 * 1024 ** 2;
const CONCURRENCY = 16;

/**
 * The last version of the previous page: its object key (`after`), and its sequence number within that key.
 */
export interface VersionPosition {
  readonly after: string;
  readonly order: number;
}

interface Version {
  readonly key: string;
  readonly row: StoredObject;
}

interface Planned extends Version {
  readonly candidate: Candidate;
  readonly destination: Destination;
}

/** A version whose new content is written, but not committed yet. `old` is the content that it replaces. */
interface Encrypted extends Planned {
  readonly content: NewContent;
  readonly wrap: Wrap;
  /** The object, or its part list. */
  readonly sealed: SealedContent;
  readonly parts?: ObjectParts;
  readonly old: Contents;
}

/**
 * Re-encrypts one page. Returns the outcome for each version, and the position of the next page if there is
 * one.
 */
export async function rekeyVersions(rekey: Rekey, from: VersionPosition | undefined) {
  using page = new VersionPage(rekey);
  const { planned, next } = await page.plan(from);
  await page.commit(await page.encrypt(planned));
  return { results: page.results, next };
}

/**
 * The page size of an estimate. It is larger, because an estimate reads no content and no encryption keys.
 */
const MAX_ESTIMATED_ROWS = 10_000;

/** Resolves with the bytes that the backup needs if every version of a page is encrypted again. */
export async function estimateVersions(
  { bucket, prefix, isExact, call, s3 }: Rekey,
  from: VersionPosition | undefined,
) {
  const reader = await VersionReader.open(s3.rows, { bucket: bucket.id, prefix, ...from });
  let bytes = 0;
  for (let count = 1; ; count++) {
    await call.budget.nextItem();
    const read = await reader.next();
    if (read === undefined || (isExact && read.key !== prefix)) return { bytes, next: undefined };
    const { key, row } = read;
    if (isObject(row)) bytes += backupBytesOf(row.value.size, row.value.parts?.count);
    if (count === MAX_ESTIMATED_ROWS) return { bytes, next: { after: key, order: orderOf(row.value) } };
  }
}

/** Plans, encrypts and commits one page. Disposing of it frees the new content that was not committed. */
class VersionPage implements Disposable {
  readonly results: Result[] = [];
  readonly #rekey: Rekey;
  readonly #planner: Planner;
  readonly #contents = new DisposableStack();

  constructor(rekey: Rekey) {
    this.#rekey = rekey;
    this.#planner = new Planner(rekey);
  }

  /**
   * Selects the versions to re-encrypt. The page ends before the first version for which the backup has no
   * space. If the page would then be empty, this rejects with BackupNotReady.
   */
  async plan(from: VersionPosition | undefined) {
    const { bucket, prefix, isExact, claim, call, s3 } = this.#rekey;
    const reader = await VersionReader.open(s3.rows, {
      bucket: bucket.id,
      prefix,
      page: MAX_VERSIONS + 1,
      ...from,
    });
    const planned: Planned[] = [];
    let bytes = 0;
    let next: VersionPosition | undefined;
    for (let count = 1; ; count++) {
      await call.budget.nextItem();
      const read = await reader.next();
      if (read === undefined || (isExact && read.key !== prefix)) return { planned, next: undefined };
      const { key, row } = read;
      const plan = isObject(row) ? await this.#planVersion({ key, row }) : undefined;
      const refusal = plan && claim?.add(backupBytesOf(plan.row.value.size, plan.row.value.parts?.count));
      if (refusal !== undefined && next === undefined) throw backupNotReady(refusal);
      if (refusal !== undefined) return { planned, next };
      if (plan !== undefined) planned.push(plan);
      next = { after: key, order: orderOf(row.value) };
      bytes += plan?.row.value.size ?? 0;
      if (count === MAX_ROWS || planned.length === MAX_VERSIONS || bytes >= MAX_BYTES)
        return { planned, next };
    }
  }

  async encrypt(planned: readonly Planned[]): Promise<readonly Encrypted[]> {
    const encrypted: Encrypted[] = [];
    const waiting = [...planned];
    const work = async (): Promise<void> => {
      for (let next = waiting.shift(); next !== undefined; next = waiting.shift())
        try {
          encrypted.push(await this.#encryptVersion(next));
        } catch (error) {
          // Report no damage if the version was overwritten or deleted, because its content is then meant to
          // disappear.
          this.#report(next, (await this.#reread(next)) === undefined ? 'changed' : toObstacle(error));
        }
    };
    // All writers must have ended before a failure frees what they wrote.
    for (const ended of await Promise.allSettled(Array.from({ length: CONCURRENCY }, work)))
      if (ended.status === 'rejected') throw ended.reason;
    return encrypted;
  }

  async commit(encrypted: readonly Encrypted[]): Promise<void> {
    let left = encrypted;
    let attempts = 0;
    await retryConflicts(async () => {
      if (attempts++ > 0) left = (await Promise.all(left.map((each) => this.#refresh(each)))).flat();
      left = (await Array.fromAsync(left, (each) => this.#confirm(each))).flat();
      recordObstacles(this.#rekey.call, this.results, left.length);
      await commitReplacements(await Promise.all(left.map((each) => this.#replace(each))), this.#rekey);
    });
    this.#rekey.s3.reclaimer.reclaim(left.map(({ old }) => old));
    for (const each of left) this.#report(each, 'rekeyed');
  }

  [Symbol.dispose](): void {
    this.#contents.dispose();
  }

  async #planVersion(version: Version): Promise<Planned | undefined> {
    try {
      const candidate = await this.#candidateOf(version);
      const destination = await this.#planner.plan(candidate);
      if (destination !== undefined) return { ...version, candidate, destination };
      this.#report(version, 'unchanged');
    } catch (error) {
      this.#report(version, toObstacle(error));
    }
    return undefined;
  }

  async #candidateOf({ key, row }: Version): Promise<Candidate> {
    const { bucket, s3 } = this.#rekey;
    const { head } = await openMetadata(bucket, key, row, s3);
    const version = bucket.value.versioning && versionIdOf(row.value);
    return { ...row.value, key, version, head, sealedMetadata: row.value.head, isUpload: false };
  }

  async #encryptVersion(planned: Planned): Promise<Encrypted> {
    const { bucket, s3 } = this.#rekey;
    const { key, row, candidate, destination } = planned;
    const { generation, parts } = row.value;
    const content = this.#contents.use(new NewContent(this.#rekey, key));
    if (parts === undefined) {
      const to = s3.content.newName();
      const keys = await content.createKeys(candidate, destination, { from: generation, to });
      const sealed = await content.reencrypt('object', row.value, keys, to);
      return { ...planned, content, wrap: keys.wrap, sealed, old: row.value };
    }
    const keys = await content.createKeys(candidate, destination, { from: parts.upload, to: parts.upload });
    const list = await readPartList(bucket, key, row, s3);
    const { sealed, members } = await content.reencryptParts(list, generation, keys);
    const old = { ...row.value, partFiles: list.parts.map((part) => part.generation) };
    const listed = { count: parts.count, ...members, upload: parts.upload };
    return { ...planned, content, wrap: keys.wrap, sealed, parts: listed, old };
  }

  /** Returns the version's present row, or undefined if it no longer has the same content and keys. */
  async #reread({ key, row: { value } }: Version): Promise<StoredObject | undefined> {
    const { bucket, s3 } = this.#rekey;
    const row = await findVersion(bucket, key, versionIdOf(value), s3.rows);
    if (row === undefined || !isObject(row)) return undefined;
    const { generation, wrap } = row.value;
    return generation === value.generation && wrap.objectKey === value.wrap.objectKey ? row : undefined;
  }

  async #refresh(version: Encrypted): Promise<readonly Encrypted[]> {
    const row = await this.#reread(version);
    if (row !== undefined)
      return [{ ...version, row, candidate: await this.#candidateOf({ key: version.key, row }) }];
    this.#report(version, 'changed');
    return [];
  }

  async #confirm(version: Encrypted): Promise<readonly Encrypted[]> {
    await this.#rekey.call.budget.nextItem();
    try {
      await this.#planner.confirm(version.candidate, version.destination, version.wrap);
      return [version];
    } catch (error) {
      this.#report(version, toObstacle(error));
      return [];
    }
  }

  async #replace({
    key,
    row,
    candidate,
    content,
    wrap,
    sealed,
    parts,
    old,
  }: Encrypted): Promise<Replacement> {
    const { bucket, s3 } = this.#rekey;
    const { place: _, ...kept } = row.value;
    const { generation, gmac, packed } = sealed;
    // Encrypt the metadata under a new derived key in each attempt. A retry may encrypt different metadata,
    // and such a key may be used only once.
    const head = await sealChangedMetadata(bucket, key, candidate.head, s3);
    const value: ObjectRow = {
      ...kept,
      ...head,
      earlier: inheritKeys('rekey', row.value, bucket, s3.clock.now()),
      ...(kept.version === undefined && { firstGeneration: kept.firstGeneration ?? kept.generation }),
      generation,
      gmac,
      ...(parts && { parts }),
      ...(packed && { place: packed.place }),
      wrap,
    };
    const change = joinChanges(
      tableOfRow(bucket.id, key, row).update(row, value),
      s3.content.release([old.generation, ...(old.partFiles ?? [])]),
    );
    return { name: { key, versionId: versionIdOf(value) }, from: row.value.wrap, to: wrap, content, change };
  }

  #report({ key, row }: Version, outcome: Outcome): void {
    this.results.push({ key, versionId: versionIdOf(row.value), outcome });
  }
}
