/** Runs the parts that handle data: the survey, copy and comparison of buckets, and the adoption of blobs. */

import { closeSync, openSync, writeFileSync } from 'node:fs';
import { announcePause } from '../backup-pause.ts';
import { progressLine, readableSize } from '../progress.ts';
import { Adopter } from './ciphertexts/adopter.ts';
import type { CopyJob, Report, Totals } from './contract.ts';
import { type Decision, newDecision } from './decisions.ts';
import { type Item, lastPartOf } from './items.ts';
import { compareBucket } from './objects/compare.ts';
import { copyBucket } from './objects/copy.ts';
import { surveyBucket } from './objects/survey.ts';
import type { MigrateOptions } from './options.ts';
import { acceptanceOf, type Plan } from './plan.ts';
import { problemOf } from './problems.ts';
import type { Sides } from './sides.ts';
import { findSourceKey } from './wanted.ts';

export const noTotals = (): Totals => ({ versions: 0, markers: 0, bytes: 0, archived: 0 });

function addTotals(sum: Totals, more: Totals): void {
  for (const name of ['versions', 'markers', 'bytes', 'archived'] as const) sum[name] += more[name];
}

/** The id depends only on the bucket, because lifecycle rules archive more versions between two runs. */
const skipDecisionOf = ({ arn }: Item): Decision =>
  newDecision(
    `${arn}#archived`,
    'It has noncurrent versions in GLACIER or DEEP_ARCHIVE. Until you restore them, the newer versions of their objects ' +
      'are not copied. If you accept, this run and later runs skip all such versions of this bucket, restored or not. ' +
      'A skipped version cannot be added later, and is lost when you delete the source.',
    undefined,
    false,
  );

export class DataMover {
  /** The buckets that come, without those that were deleted here. */
  readonly buckets: readonly Item[];
  readonly copied = noTotals();
  /** The decisions that the survey has found. They do not count as a problem while they are open. */
  readonly decisions: Decision[] = [];
  /** The ids of the decisions that the user has accepted in this run. */
  readonly #accepted: Set<string>;
  readonly #keptAccounts: readonly string[];
  readonly #sides: Sides;
  readonly #plan: Plan;
  readonly #report: Report;
  readonly #profile: string | undefined;
  /** This server's ARNs of the keys that come, by those of the source. */
  readonly #keys: Map<string, string>;
  readonly #adopter: Adopter;

  constructor(sides: Sides, plan: Plan, options: MigrateOptions, report: Report) {
    const { context, profile, accept, keepAccount = [] } = options;
    const coming = plan.steps.filter(
      ({ item, verdict }) => item.value !== undefined && verdict !== 'removed-here',
    );
    const keys = coming.filter(({ item }) => item.kind === 'key');
    this.buckets = coming.flatMap(({ item }) => (item.kind === 'bucket' ? item : []));
    this.#accepted = new Set(accept);
    this.#keptAccounts = keepAccount.filter((account) => account !== sides.from.identity?.account);
    this.#sides = sides;
    this.#plan = plan;
    this.#report = report;
    this.#profile = profile;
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

  /** The number of blobs that were adopted, by the ARN of their key. */
  get adopted(): ReadonlyMap<string, number> {
    return this.#adopter.counts;
  }

  /** Forgets the keys that could not be created, so that nothing is encrypted under them. */
  dropKeys(isMissing: (arn: string) => boolean): void {
    for (const [sourceArn, arn] of this.#keys) if (isMissing(arn)) this.#keys.delete(sourceArn);
  }

  /** Counts what is still to be copied. */
  async survey(): Promise<Totals> {
    const totals = noTotals();
    const progress = progressLine();
    for (const bucket of this.buckets) {
      progress.show(`Listing ${lastPartOf(bucket.arn)}`);
      const { toCopy, canSkip } = await surveyBucket(this.#job(bucket)).finally(progress.end);
      addTotals(totals, toCopy);
      if (canSkip) this.decisions.push(skipDecisionOf(bucket));
    }
    return totals;
  }

  /** Accepts each of `decisions` that is not in `open`. */
  acceptAllBut(open: readonly Decision[]): void {
    for (const decision of this.decisions) if (!open.includes(decision)) this.#accepted.add(decision.id);
  }

  /** Resolves to whether all versions of the bucket are here. `planned` is the result of the survey. */
  async copy(bucket: Item, planned: Totals): Promise<boolean> {
    // Without this record, a later run would take the skipped versions for missing ones.
    const skip = skipDecisionOf(bucket);
    if (this.#accepted.has(skip.id)) await this.#plan.records.put(acceptanceOf(skip), true);
    const progress = progressLine();
    let { bytes } = this.copied;
    let count = this.copied.versions + this.copied.markers;
    let isComplete = true;
    const totals = await copyBucket({
      ...this.#job(bucket),
      ...(this.#sides.from.identity && { scanner: this.#adopter }),
      report: (problem) => {
        isComplete &&= !problem.isIncomplete;
        this.#report(problem);
      },
      onCopied(version) {
        bytes += version.bytes;
        count++;
        const sizes = `${readableSize(bytes)} of ${readableSize(planned.bytes)}`;
        progress.show(
          `Copying ${lastPartOf(bucket.arn)}: ${count} of ${planned.versions + planned.markers} versions, ${sizes}`,
        );
      },
    }).finally(progress.end);
    addTotals(this.copied, totals);
    return isComplete;
  }

  async adopt({ scan = [], stdin }: MigrateOptions): Promise<void> {
    for (const folder of scan) await this.#adopter.scanFolder(folder);
    if (stdin) await this.#adopter.readLines(process.stdin);
  }

  /** Compares the buckets' versions, and writes their old and new ids to the file if one is named. */
  async compare(buckets: readonly Item[], file: string | undefined): Promise<void> {
    const table = file === undefined ? undefined : openSync(file, 'w', 0o600);
    const progress = progressLine();
    const addRow = (...cells: readonly string[]) => {
      if (table !== undefined)
        writeFileSync(table, `${cells.map((cell) => `"${cell.replaceAll('"', '""')}"`)}\n`);
    };
    try {
      addRow('bucket', 'key', 'old', 'new');
      for (const bucket of buckets) {
        const name = lastPartOf(bucket.arn);
        progress.show(`Comparing ${name}`);
        await compareBucket(this.#job(bucket), (key, oldId, newId) => addRow(name, key, oldId, newId));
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
    const found = new Map<string, string | undefined>();
    return {
      from: { ...from.endpoint, region },
      to: { ...to.endpoint, region },
      bucket: lastPartOf(arn),
      toBucket: lastPartOf(arn),
      toAccount: to.identity.account,
      toProfile: this.#profile,
      prefix: '',
      source: from.name,
      isSourceLockholm: from.isLockholm,
      keyFor: (name) => {
        // A store such as MinIO has keys, but no API of KMS through which they could come.
        if (from.identity === undefined) {
          this.#report(problemOf('store-key', name));
          return 'aws/s3';
        }
        // The key of another account has come with that account's own migration, and has kept its ARN.
        const [, , service, keyRegion, account = '', resource] = name.split(':');
        if (service === 'kms' && this.#keptAccounts.includes(account))
          return `arn:aws:kms:${keyRegion}:${account}:${resource}`;
        const key = found.getOrInsertComputed(name, () => findSourceKey(name, region, this.#plan.source));
        return key === 'aws/s3' ? key : this.#keys.get(key ?? '');
      },
      skipsArchived: this.#accepted.has(skip.id) || this.#plan.records.has(acceptanceOf(skip)),
      lockholm: to.lockholm,
      report: this.#report,
      onCopied: () => {},
      onPause: announcePause,
      signal: new AbortController().signal,
    };
  }
}
