/**
 * Applies the steps of a migration plan to the destination. A step writes one item, such as a user, a key or
 * a bucket policy. The destination keeps a *record* of each item's migration state. That record is stored
 * before and after the write, so that a later run can resume an interrupted step.
 *
 * In names, `here` means the destination.
 */
import type { Report } from '../copier/contract.ts';
import { describeError, statusOf, throwIfFatal } from '../sdk/errors.ts';
import { acceptanceOf, type Decision } from './decisions.ts';
import { digestOf, type Item, type ItemOf, type Kind, ownerOf } from './items.ts';
import { hasInterimPolicy } from './kinds.ts';
import type { Plan } from './plan.ts';
import { type Note, problemOf } from './problems.ts';
import { findUnblockCommand } from './public-access.ts';
import type { ItemRecord } from './records.ts';
import type { Sides } from './sides.ts';
import type { Step } from './steps.ts';
import { bucketWriters, readBack } from './write/buckets.ts';
import { iamWriters } from './write/iam.ts';
import { keyWriters } from './write/keys.ts';
import { MaterialMissing, type WriteContext, type Writers } from './write/writer.ts';

const writers: Writers<Kind> = { ...iamWriters, ...keyWriters, ...bucketWriters };

const write = <K extends Kind>(item: ItemOf<K>, present: ItemOf<Kind> | undefined, context: WriteContext) =>
  // The cast is safe, because items with the same name have the same kind.
  writers[item.kind](item, (present as ItemOf<K> | undefined)?.value, context);

export interface ApplyContext {
  readonly keyStore: string | undefined;
  /** The destination's profile, for the commands that are printed. */
  readonly profile: string | undefined;
  readonly note: Note;
  readonly report: Report;
  isAccepted(decision: Decision): boolean;
}

/** Applies steps one at a time, and holds back those that depend on an item that could not be written. */
export class Applier {
  readonly #sides: Sides;
  readonly #plan: Plan;
  readonly #options: ApplyContext;
  /** The names of the items that are not in place at the destination. Steps that need one are skipped. */
  readonly #missing: Set<string>;

  constructor(sides: Sides, plan: Plan, options: ApplyContext) {
    this.#sides = sides;
    this.#plan = plan;
    this.#options = options;
    this.#missing = new Set([...plan.unread, ...plan.lacksRestriction]);
  }

  isMissing(name: string): boolean {
    return this.#missing.has(name);
  }

  /**
   * Returns whether a key or bucket that should be closed to applications may still be accessible to them
   * after the steps that precede the copying of data. That is the case if closing it failed, or it was not
   * tried because a policy could not be read. Such a resource must receive no data.
   */
  mayBeOpen(arn: string): boolean {
    const { steps, here, records, phases } = this.#plan;
    const policy = `${arn}#policy`;
    if (phases.cutOver.has(arn) || records.get(arn)?.state === 'kept') return false;
    // A resource that is new, or that has the migration's restrictive policy, is closed. New resources are
    // created closed.
    if (!here.items.has(arn) || hasInterimPolicy(here.items.get(policy))) return false;
    const closing = steps
      .filter(({ stage, verdict }) => stage === 'early' && verdict === 'write')
      .find(({ item }) => item.name === policy || (item.kind === 'bucket' && item.name === arn));
    return closing === undefined || this.#missing.has(closing.item.name);
  }

  setMissing(name: string): void {
    this.#missing.add(name);
  }

  /** Applies one step, and reports a failure as a problem. Rejects only with an error that ends the run. */
  async take(step: Step): Promise<void> {
    const { name } = step.item;
    const isInPlace = await this.#attempt(step).catch(async (error: unknown) => {
      throwIfFatal(error, this.#sides.to.label);
      if (error instanceof MaterialMissing) this.#options.note('key-needs-material', step.item.arn);
      else await this.#reportRefusal(step, error);
      return false;
    });
    if (!isInPlace) this.#missing.add(name);
  }

  async #reportRefusal({ item, sourceName }: Step, error: unknown): Promise<void> {
    const { profile, note, report } = this.#options;
    const refusal = { item, sourceName, source: this.#plan.source, to: this.#sides.to, profile };
    const command = statusOf(error) === 403 && (await findUnblockCommand(refusal).catch(() => undefined));
    if (command) report({ ...problemOf('public-blocked', item.name), command });
    else note('not-written', `${item.name} (${describeError(error)})`);
  }

  /** Carries out the step's verdict. Returns whether the item is in place afterwards. */
  async #attempt(step: Step): Promise<boolean> {
    const { item, verdict, decision } = step;
    switch (verdict) {
      case 'nothing':
        return true;
      case 'removed-here':
        return false;
      case 'unreadable':
        this.#reportUnreadable(item);
        return false;
      case 'differs':
        if (decision !== undefined && this.#options.isAccepted(decision))
          await this.#plan.records.put(acceptanceOf(decision), true);
        return true;
      case 'record':
      case 'taken':
        return this.#canProceed(step) && this.#recordExisting(step);
      case 'write':
      case 'ask-write':
        return this.#canProceed(step) && this.#write(step);
    }
  }

  #reportUnreadable({ name, arn, listing = '' }: Item): void {
    const { unread } = this.#plan.here;
    const error = unread.get(name) ?? unread.get(arn) ?? unread.get(listing);
    this.#options.note('unreadable-here', `${name} (${error})`);
  }

  /** Returns false if the user has not accepted the step's decision, or if the item's resource is missing. */
  #canProceed({ item, decision }: Step): boolean {
    if (decision !== undefined && !this.#options.isAccepted(decision)) return false;
    return !this.#missing.has(ownerOf(item) ?? '');
  }

  /** Records an item that the destination already has, without writing it. */
  #recordExisting(step: Step): Promise<boolean> {
    const { item, verdict, present } = step;
    const record = this.#plan.records.get(item.name);
    // Record a Block Public Access setting that the account already had as `kept`. If it were recorded as a
    // copy from the source, a later run could remove it.
    const isOwnBlock = item.kind === 'account-block' && item.value !== undefined && record?.state !== 'begun';
    const isKept = verdict === 'taken' || record?.state === 'kept' || isOwnBlock;
    return this.#record(step, isKept ? 'kept' : 'done', digestOf(present?.value));
  }

  /** Writes an item between its two records, unless it needs an item that is missing. */
  async #write(step: Step): Promise<boolean> {
    const { item, present } = step;
    const awaited = item.needs?.find((name) => this.#missing.has(name));
    if (awaited !== undefined) {
      this.#options.note('waiting', `${item.name}, for ${awaited}`);
      return false;
    }
    if (!(await this.#record(step, 'begun', digestOf(present?.value)))) return false;
    const sourceArn = step.sourceName.split('#', 1)[0] ?? '';
    await write(item, present, {
      ...this.#sides,
      ...this.#plan,
      sourceArn,
      isSupplied: step.isSupplied,
      keyStore: this.#options.keyStore,
    });
    const stored = item.kind === 'key' ? (present ?? item).value : await readBack(item, this.#sides.to);
    return this.#record(step, 'done', digestOf(stored));
  }

  async #record({ item, source }: Step, state: ItemRecord['state'], here: string): Promise<boolean> {
    const record = { state, source, wanted: digestOf(item.value), here };
    const isStored = await this.#plan.records.put(item.name, record);
    if (!isStored) this.#options.note('changed-meanwhile', item.name);
    return isStored;
  }
}
