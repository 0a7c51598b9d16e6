/** Makes calls in one Region of one account, and records what could not be examined. */
import { type CallInput, type CallName, type CallResult, callRow, type Topic } from './calls.ts';
import type { AwsAccount, Recording } from './recording.ts';

/** Something that could not be examined. The answers that depend on its topic are not known. */
export interface Gap {
  readonly topic: Topic;
  readonly account: string;
  readonly region: string;
  /** A phrase such as `kms:DescribeKey failed with AccessDeniedException`. */
  readonly reason: string;
  /** The ARN of the affected key or resource. Without it, some of them may be missing from the report. */
  readonly arn?: string;
}

export class Scope {
  readonly account: AwsAccount;
  readonly region: string;
  readonly #recording: Recording;
  readonly #gaps: Gap[];
  readonly #arn: string | undefined;
  #isComplete = true;

  constructor(recording: Recording, gaps: Gap[], account: AwsAccount, region: string, arn?: string) {
    this.#recording = recording;
    this.#gaps = gaps;
    this.account = account;
    this.region = region;
    this.#arn = arn;
  }

  /** Whether no gap was recorded through this object. */
  get isComplete(): boolean {
    return this.#isComplete;
  }

  /** The accounts of one report count as one owner's. */
  isOwn = (account: string): boolean => this.#recording.head.accounts.some(({ id }) => id === account);

  examines = (region: string): boolean =>
    this.account.only.length === 0 || this.account.only.includes(region);

  /** Returns a scope whose gaps concern the given key or resource, and whose `isComplete` starts as true. */
  about = (arn: string | undefined, region = this.region): Scope =>
    new Scope(this.#recording, this.#gaps, this.account, region, arn);

  arn = (service: string, resource: string): string =>
    `arn:${this.account.partition}:${service}:${this.region}:${this.account.id}:${resource}`;

  /** If the call fails, it records a gap and returns the pages that arrived, or undefined. */
  async call<Name extends CallName>(
    call: Name,
    input: CallInput<Name>,
  ): Promise<CallResult<Name> | undefined> {
    const { output, error } = await this.#recording.reply({
      account: this.account.id,
      region: this.region,
      call,
      input,
    });
    if (error !== undefined) this.addGap(callRow(call).topic, `${call} failed with ${error}`);
    return output as CallResult<Name> | undefined;
  }

  /** Records a gap if a response lacks a field about access. If the scope already has a gap, it adds none. */
  require(field: unknown, what: string): void {
    if (field === undefined && this.#isComplete) this.addGap('access', `${what} is missing`);
  }

  addGap(topic: Topic, reason: string): void {
    this.#isComplete = false;
    this.#gaps.push({
      topic,
      account: this.account.id,
      region: this.region,
      reason,
      ...(this.#arn && { arn: this.#arn }),
    });
  }
}
