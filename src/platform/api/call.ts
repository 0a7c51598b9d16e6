/**
 * Holds the state of one API call while it passes through the request pipeline (pipeline.ts): its caller, its
 * input, the data for its audit event, and whether it has committed.
 */

import type { Call, Caller, CallRecord, Signature, Target } from '@lockholm/base/aws/call';
import { emptyRecord } from '@lockholm/base/aws/call-record';
import { newUuid } from '@lockholm/base/crypto/random-uuid';
import type { AccountId, Region } from '@lockholm/base/ids';
import { StepBudget } from '@lockholm/base/scheduling/step-budget';
import { isConflict } from '../database/conflict.ts';
import type { CommitEvent } from '../database/contract.ts';
import type { RowsChange } from '../database/rows-contract.ts';
import type { RequestBody } from './http/body-stream.ts';
import type { Admission } from './journal-budget.ts';
import type { HeldRows } from './row-queues.ts';
import type { BoundOperation, Fields } from './services.ts';

/** What is known about a call when it begins. `Call` documents most of the fields. */
export interface CallFacts {
  readonly bound: BoundOperation;
  readonly requestId: string;
  readonly time: number;
  readonly region: Region;
  readonly caller: Caller;
  /** Defaults to the caller's account. It is set for callers that have no account, such as anonymous ones. */
  readonly account?: AccountId | undefined;
  readonly sourceIp: string;
  readonly userAgent: string;
  readonly tlsVersion: string | undefined;
  readonly referer?: string | undefined;
  readonly replaces?: string | undefined;
  readonly signature?: Signature | undefined;
  readonly stream?: RequestBody | undefined;
  readonly chosenId?: string;
  /** Whether Lockholm makes the call, as a step of another call or of a job. */
  readonly isInternal?: boolean;
  readonly isSimulated?: boolean;
}

/** The pipeline functions through which a call commits its changes. */
export interface Committer {
  /** Commits a change together with the success event of the call. */
  commit(call: PipelineCall, change: RowsChange): Promise<CommitEvent>;
  /** Commits an intermediate change, without the call's audit event. */
  commitStep(call: PipelineCall, change: RowsChange): Promise<void>;
}

const budgetOf = ({ type }: Caller): StepBudget =>
  new StepBudget(type === 'Anonymous' || type === 'WebIdentityUser' ? 'unsigned' : 'signed');

/**
 * An operation's view of its call. It allows one commit, and only after a streamed body has been verified.
 */
export class PipelineCall implements Call<RowsChange> {
  readonly bound: BoundOperation;
  readonly requestId: string;
  readonly eventId: string;
  readonly time: number;
  readonly service: string;
  readonly operation: string;
  readonly account: AccountId;
  readonly region: Region;
  readonly caller: Caller;
  readonly sourceIp: string;
  readonly userAgent: string;
  readonly tlsVersion: string | undefined;
  readonly referer: string | undefined;
  readonly replaces: string | undefined;
  readonly signature: Signature | undefined;
  readonly chosenId: string | undefined;
  readonly isInternal: boolean;
  readonly isSimulated: boolean;
  record: CallRecord = emptyRecord();
  budget: StepBudget;
  /** Set once the input is decoded and valid. */
  input: Fields | undefined;
  /** Set once the input is resolved. */
  targets: readonly Target[] = [];
  /**
   * Which rate limit of the audit log the call's event counts against (journal-budget.ts). It is `refused`
   * until the call has been authorized. A `throttled` call does not run and has no event.
   */
  admission: Admission | 'throttled';
  /** The success event, once it is committed with the call's change. */
  committed: CommitEvent | undefined;
  change: RowsChange | undefined;
  /**
   * Whether a commit was started. It may have succeeded despite an error, so its event id must not be reused.
   */
  commitBegun = false;
  /**
   * The database rows that are locked for this call until it ends. It is set once the call commits a change.
   */
  held: HeldRows | undefined;
  readonly #committer: Committer;
  readonly #stream: RequestBody | undefined;

  constructor(facts: CallFacts, committer: Committer) {
    this.bound = facts.bound;
    this.requestId = facts.requestId;
    this.eventId = newUuid(facts.time);
    this.time = facts.time;
    this.service = facts.bound.service.name;
    this.operation = facts.bound.operation.name;
    this.account = facts.account ?? facts.caller.account;
    this.region = facts.region;
    this.caller = facts.caller;
    this.budget = budgetOf(facts.caller);
    this.sourceIp = facts.sourceIp;
    this.userAgent = facts.userAgent;
    this.tlsVersion = facts.tlsVersion;
    this.referer = facts.referer;
    this.replaces = facts.replaces;
    this.signature = facts.signature;
    this.chosenId = facts.chosenId;
    this.isInternal = facts.isInternal === true;
    this.isSimulated = facts.isSimulated === true;
    // An internal call is a step of work that was already admitted, so it is never throttled.
    this.admission = facts.isInternal ? 'authorized' : 'refused';
    this.#stream = facts.stream;
    this.#committer = committer;
  }

  /** Whether the call can run again from its beginning. */
  get repeatable(): boolean {
    return this.#stream === undefined && this.committed === undefined && !this.bound.operation.runsOnce;
  }

  /** Clears what the last run recorded. */
  restart(): void {
    this.record = emptyRecord();
    this.renewBudget();
    this.commitBegun = false;
  }

  /**
   * Resets the budget of policy evaluation steps, so that a repeated authorization gets as many as the first.
   */
  renewBudget(): void {
    this.budget = budgetOf(this.caller);
  }

  commitStep(change: RowsChange): Promise<void> {
    return this.#committer.commitStep(this, change);
  }

  async commit(change: RowsChange): Promise<void> {
    if (this.commitBegun) throw new TypeError(`${this.operation} commits twice`);
    if (this.#stream?.verified === false)
      throw new TypeError(`${this.operation} commits before it read its body`);
    this.commitBegun = true;
    try {
      this.committed = await this.#committer.commit(this, change);
      this.change = change;
    } catch (error) {
      // After a conflict nothing took effect. An operation that cannot run again may read the rows and commit
      // again.
      if (isConflict(error)) this.commitBegun = false;
      throw error;
    }
  }
}
