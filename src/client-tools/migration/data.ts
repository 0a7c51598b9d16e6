/**
 * Runs the data stages of a migration: it counts, copies and compares the objects of the selected buckets,
 * and adopts the source's KMS ciphertexts so that they decrypt at the destination.
 *
 * Until its *cutover*, a bucket is a mirror of the source that applications cannot use. A *decision* is a
 * question that the user must accept explicitly, by its ID. *Records* are the migration's state, which the
 * destination stores. The *details* of a version are its encryption, tags, locks and ACL.
 */

import { closeSync, openSync, writeFileSync } from 'node:fs';
import type { CopyJob, Details, IsSameKey, Report, Totals } from '../copier/contract.ts';
import { checkAfterCutover, compareBucket, copyBucket, type Survey, surveyBucket } from '../copier/mirror.ts';
import { Adopter } from './ciphertexts/adopter.ts';
import type { MigrationListener, MigrationOptions } from './contract.ts';
import { acceptanceOf, type Decision, newDecision } from './decisions.ts';
import { findSourceKey } from './desired-state.ts';
import { type Item, lastPartOf, ofKind } from './items.ts';
import { rename } from './permissions/names.ts';
import type { Plan } from './plan.ts';
import { problemOf } from './problems.ts';
import type { Sides } from './sides.ts';

const noTotals = (): Totals => ({ versions: 0, markers: 0, bytes: 0, archived: 0 });

function addTotals(sum: Totals, more: Totals): void {
  for (const name of ['versions', 'markers', 'bytes', 'archived'] as const) sum[name] += more[name];
}

/**
 * Returns the decision whether to skip a bucket's archived noncurrent versions. Its id depends only on the
 * bucket, because lifecycle rules archive more versions between two runs.
 */
const skipDecisionOf = ({ arn }: Item): Decision =>
  newDecision(
    `${arn}#archived`,
    'It has noncurrent versions in GLACIER or DEEP_ARCHIVE. Until you restore them, the newer versions of their objects ' +
      'are not copied. If you accept, this run and later runs skip all such versions of this bucket, restored or not. ' +
      'A skipped version cannot be added later, and is lost when you delete the source.',
    undefined,
    false,
  );

/**
 * Returns the decision whether to mirror a large deletion. Its id depends only on the copies to delete. So an
 * answer stays valid while other objects are copied, and does not cover another or a larger loss.
 */
const deletionDecisionOf = ({ arn }: Item, { toDelete, deletionDigest }: Survey): Decision =>
  newDecision(
    deletionsOf(arn),
    `The source no longer lists ${toDelete} of the versions and delete markers that were copied. That was most of the ` +
      'bucket. If you accept, they are permanently deleted here.',
    deletionDigest,
    false,
  );

/** Returns the name of the record that says whether a large deletion is `undecided` or `settled`. */
const deletionsOf = (bucketArn: string): string => `${bucketArn}#deletions`;

/** Returns the name prefix of the records that list the KMS keys used by a bucket's copied objects. */
export const keyUsesOf = (bucketArn: string): string => `uses ${bucketArn} `;

/** Returns the name of the record that stores when the last full comparison of a bucket's details began. */
export const comparisonOf = (bucketArn: string): string => `${bucketArn}#compared`;

/** Moves the objects and ciphertexts of one run, and keeps the run's totals. Call `survey` before `copy`. */
export class DataMover {
  /** The buckets that are mirrored. */
  readonly buckets: readonly Item[];
  /**
   * The selected buckets that an earlier run has cut over, without those that were deleted at the
   * destination.
   */
  readonly cutOver: readonly Item[];
  /** The numbers of versions and delete markers that the plan deletes, by the ARN of their bucket. */
  readonly toDelete = new Map<string, number>();
  /** The number of copies that this run has deleted. */
  deleted = 0;
  /** The number of updates to the encryption, tags and locks of earlier copies. */
  updated = 0;
  readonly copied = noTotals();
  /** The decisions that the survey has found. */
  readonly decisions: Decision[] = [];
  /** The ids of the decisions that the user has accepted in this run. */
  readonly #accepted: Set<string>;
  /** The accounts of `--keep-account`, whose keys have the same ARNs at the destination. */
  readonly #keptAccounts: readonly string[];
  readonly #sides: Sides;
  readonly #plan: Plan;
  readonly #report: Report;
  readonly #options: MigrationOptions;
  readonly #listener: MigrationListener;
  readonly #surveys = new Map<Item, Survey>();
  /** The destination ARNs of the migrated keys, by source ARN. */
  readonly #keys: Map<string, string>;
  readonly #adopter: Adopter;

  constructor(
    sides: Sides,
    plan: Plan,
    options: MigrationOptions,
    report: Report,
    listener: MigrationListener,
  ) {
    const { context, accept, keepAccount = [] } = options;
    const coming = plan.steps.filter(
      ({ item, verdict }) => item.value !== undefined && verdict !== 'removed-here',
    );
    const keys = coming.filter(({ item }) => item.kind === 'key');
    const buckets = coming.flatMap(({ item }) => (item.kind === 'bucket' ? item : []));
    this.buckets = buckets.filter(({ arn }) => !plan.phases.cutOver.has(arn));
    this.cutOver = buckets.filter(({ arn }) => plan.phases.cutOver.has(arn));
    this.#accepted = new Set(accept);
    this.#keptAccounts = keepAccount.filter((account) => account !== sides.from.identity?.account);
    this.#sides = sides;
    this.#plan = plan;
    this.#report = report;
    this.#options = options;
    this.#listener = listener;
    this.#keys = new Map(keys.map(({ sourceName, item }) => [sourceName, item.arn]));
    this.#adopter = new Adopter({
      sourceKms: sides.from.kms,
      kms: sides.to.kms,
      regions: [...new Set(keys.flatMap(({ item }) => item.region ?? []))],
      keyFor: (arn) => this.#keys.get(arn),
      contexts: context === undefined ? [] : [context],
      lockholm: sides.to.lockholm,
      report,
    });
  }

  /** The number of KMS ciphertexts that were adopted, by the ARN of their key. */
  get adopted(): ReadonlyMap<string, number> {
    return this.#adopter.counts;
  }

  /**
   * Forgets the keys that could not be created, or closed to applications, so that nothing is encrypted under
   * them.
   */
  dropKeys(isMissing: (arn: string) => boolean): void {
    for (const [sourceArn, arn] of this.#keys) if (isMissing(arn)) this.#keys.delete(sourceArn);
  }

  /** Counts what is still to be copied or deleted. */
  async survey(): Promise<Totals> {
    const totals = noTotals();
    const progress = this.#listener.startProgress();
    for (const bucket of this.buckets) {
      progress.show({ task: 'listing', bucket: lastPartOf(bucket.arn) });
      const survey = await surveyBucket(this.#job(bucket)).finally(progress.end);
      this.#surveys.set(bucket, survey);
      addTotals(totals, survey.toCopy);
      if (survey.canSkip) this.decisions.push(skipDecisionOf(bucket));
      if (survey.toDelete > 0) this.toDelete.set(bucket.arn, survey.toDelete);
      if (survey.toDelete > this.#routineDeletions(bucket, survey))
        this.decisions.push(deletionDecisionOf(bucket, survey));
    }
    return totals;
  }

  /** Accepts all of this mover's decisions, except those that are still unanswered (`open`). */
  acceptAllBut(open: readonly Decision[]): void {
    for (const decision of this.decisions) if (!open.includes(decision)) this.#accepted.add(decision.id);
  }

  /**
   * Returns how many copies a run may delete without a decision: half of the bucket, or none while an earlier
   * deletion is undecided. Otherwise new copies would raise the limit until that deletion passed unasked.
   */
  #routineDeletions(bucket: Item, { copies }: Survey): number {
    return this.#hasUndecidedDeletion(bucket) ? 0 : Math.floor(copies / 2);
  }

  #hasUndecidedDeletion({ arn }: Item): boolean {
    return this.#plan.records.getText(deletionsOf(arn)) === 'undecided';
  }

  /**
   * Returns how many copies this run may delete. The limit also applies to deletions that the source makes
   * after the survey.
   */
  #maxDeletions(bucket: Item): number {
    const survey = this.#surveys.get(bucket);
    if (survey === undefined) return 0;
    const routine = this.#routineDeletions(bucket, survey);
    if (survey.toDelete <= routine) return routine;
    return this.#accepted.has(deletionDecisionOf(bucket, survey).id) ? survey.toDelete : 0;
  }

  /**
   * Returns which details of earlier copies to compare. `--compare-details` selects all. A cutover always
   * compares encryption and locks, and also tags if a lifecycle rule or a policy depends on them.
   */
  #detailsOf(bucket: Item): Details {
    const { cutover = false, compareDetails = false } = this.#options;
    const comparesEncryption = compareDetails || cutover || this.#usesRetiredKey(bucket);
    return {
      encryption: comparesEncryption && { isSameKey: this.#keyComparisonOf(bucket) },
      tags: compareDetails || (cutover && this.#dependsOnTags(bucket)),
      locks: compareDetails || cutover,
      acls: compareDetails,
    };
  }

  /**
   * Returns whether objects were copied into a bucket under a key that the source has since disabled or
   * deleted. The source may have moved those objects to another key. Their copies must follow before this run
   * disables the key at the destination.
   */
  #usesRetiredKey({ arn }: Item): boolean {
    const { records, steps, isKeyDeleted } = this.#plan;
    const isDisabled = (key: string) =>
      steps.some(({ item }) => item.kind === 'disabled' && item.arn === key && item.value);
    return records.namesAfter(keyUsesOf(arn)).some((key) => isDisabled(key) || isKeyDeleted(key));
  }

  #keyComparisonOf(bucket: Item): IsSameKey {
    const { from, to } = this.#sides;
    const accounts = {
      fromAccount: from.identity?.account,
      toAccount: to.identity.account,
      copies: new Map(),
    };
    const { keyFor } = this.#job(bucket);
    return (sourceKey, keyArn) => {
      // `keyFor` omits the keys that are deleted or no longer selected, but earlier copies may still use
      // them.
      const expected =
        sourceKey === undefined ? 'aws/s3' : (keyFor(sourceKey) ?? rename(sourceKey, accounts));
      // Each customer managed key is recorded before its first use, so a key without a record is AWS managed.
      return expected === 'aws/s3'
        ? !this.#plan.records.has(keyUsesOf(bucket.arn) + keyArn)
        : expected === keyArn;
    };
  }

  #dependsOnTags({ arn }: Item): boolean {
    const items = this.#plan.steps.map(({ item }) => item);
    const hasTagRule = ofKind(items, 'lifecycle')
      .flatMap((item) => (item.arn === arn ? (item.value ?? []) : []))
      .some(({ Filter }) => Filter?.Tag ?? Filter?.And?.Tags?.length);
    const hasTagCondition = [...items, ...this.#plan.here.items.values()]
      .filter((item) => item.kind !== 'bucket-policy' || item.arn === arn)
      .some(({ value }) => JSON.stringify(value)?.toLowerCase().includes('s3:existingobjecttag'));
    return hasTagRule || hasTagCondition;
  }

  /** Mirrors a bucket. `planned` is the result of the survey. */
  async copy(bucket: Item, planned: Totals): Promise<void> {
    const began = new Date().toISOString();
    // Record the decision, or a later run would treat the skipped versions as missing.
    const skip = skipDecisionOf(bucket);
    if (this.#accepted.has(skip.id)) await this.#plan.records.put(acceptanceOf(skip), true);
    const maxDeletions = this.#maxDeletions(bucket);
    const isUndecided = (this.toDelete.get(bucket.arn) ?? 0) > maxDeletions;
    if (isUndecided) await this.#plan.records.put(deletionsOf(bucket.arn), 'undecided');
    const progress = this.#listener.startProgress();
    let { bytes } = this.copied;
    let count = this.copied.versions + this.copied.markers;
    let isComplete = true;
    const totals = await copyBucket({
      ...this.#job(bucket),
      maxDeletions,
      details: this.#detailsOf(bucket),
      onUpdated: () => this.updated++,
      report: (problem) => {
        isComplete &&= !problem.isIncomplete;
        this.#report(problem);
      },
      onCopied(version) {
        bytes += version.bytes;
        count++;
        progress.show({ task: 'copying', bucket: lastPartOf(bucket.arn), count, bytes, planned });
      },
    }).finally(progress.end);
    addTotals(this.copied, totals);
    this.deleted += totals.deleted;
    // An incomplete run may have missed the deleted versions, for example because a listing failed.
    if (!isUndecided && (isComplete || totals.deleted > 0) && this.#hasUndecidedDeletion(bucket))
      await this.#plan.records.put(deletionsOf(bucket.arn), 'settled');
    if (isComplete && this.#options.compareDetails)
      await this.#plan.records.put(comparisonOf(bucket.arn), began);
  }

  /** Adopts the ciphertexts that the user has supplied, as opposed to those in objects. */
  async adopt(): Promise<void> {
    const { scan = [], ciphertexts } = this.#options;
    for (const folder of scan) await this.#adopter.scanFolder(folder);
    if (ciphertexts) await this.#adopter.readLines(ciphertexts);
  }

  /**
   * Compares the buckets' versions, and writes their old and new ids to the file of `--version-ids`. The
   * buckets that are already cut over are compared only with `--cutover` or `--compare-details`, because they
   * are expected to diverge once they are in use. Their problems go to `reportLater`.
   */
  async compare(buckets: readonly Item[], reportLater: Report): Promise<void> {
    const { versionIds: file, cutover, compareDetails } = this.#options;
    const table = file === undefined ? undefined : openSync(file, 'w', 0o600);
    const progress = this.#listener.startProgress();
    const addRow = (...cells: readonly string[]) => {
      if (table !== undefined)
        writeFileSync(table, `${cells.map((cell) => `"${cell.replaceAll('"', '""')}"`)}\n`);
    };
    try {
      addRow('bucket', 'key', 'old', 'new');
      // Compare the mirrored buckets last, so that their comparison is as recent as possible at the cutover.
      for (const bucket of [...this.cutOver, ...buckets]) {
        const name = lastPartOf(bucket.arn);
        progress.show({ task: 'comparing', bucket: name });
        const job = this.#job(bucket);
        const onPair = file === undefined ? undefined : (...ids: readonly string[]) => addRow(name, ...ids);
        if (buckets.includes(bucket)) await compareBucket(job, onPair);
        else {
          const comparison = (cutover || compareDetails) && { details: this.#detailsOf(bucket) };
          await checkAfterCutover({ ...job, ...comparison, report: reportLater }, onPair);
        }
      }
    } finally {
      progress.end();
      if (table !== undefined) closeSync(table);
    }
  }

  #job(bucket: Item): CopyJob {
    const { arn, region = 'us-east-1' } = bucket;
    const skip = skipDecisionOf(bucket);
    const { from, to } = this.#sides;
    const { records } = this.#plan;
    const used = new Map<string, Promise<boolean>>();
    const found = new Map<string, string | undefined>();
    return {
      from: { ...from.endpoint, region },
      to: { ...to.endpoint, region },
      bucket: lastPartOf(arn),
      toBucket: lastPartOf(arn),
      toAccount: to.identity.account,
      isSharedBucket: records.get(arn)?.state === 'kept',
      onKeyUsed: (key) =>
        used.getOrInsertComputed(
          keyUsesOf(arn) + key,
          async (name) => records.has(name) || records.put(name, true),
        ),
      prefix: '',
      source: from.name,
      isSourceLockholm: from.isLockholm,
      keyFor: (name) => {
        // A source without an AWS identity, such as MinIO, has no KMS API through which to migrate its keys.
        // Use the AWS managed key instead.
        if (from.identity === undefined) {
          this.#report(problemOf('store-key', name));
          return 'aws/s3';
        }
        // A key of another account was migrated with that account, and has kept its ARN.
        const [, , service, keyRegion, account = '', resource] = name.split(':');
        if (service === 'kms' && this.#keptAccounts.includes(account))
          return `arn:aws:kms:${keyRegion}:${account}:${resource}`;
        const key = found.getOrInsertComputed(name, () => findSourceKey(name, region, this.#plan.source));
        return key === 'aws/s3' ? key : this.#keys.get(key ?? '');
      },
      skipsArchived: this.#accepted.has(skip.id) || this.#plan.records.has(acceptanceOf(skip)),
      ...(from.identity && { scanner: this.#adopter }),
      lockholm: to.lockholm,
      report: this.#report,
      onCopied: () => {},
      onPause: this.#listener.onPause,
      signal: new AbortController().signal,
    };
  }
}
