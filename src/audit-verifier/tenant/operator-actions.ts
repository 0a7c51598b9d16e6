/**
 * Collects what the operator has done since a tenant's last check, so that the tenant learns of it in time.
 *
 * Every event of the type LockholmEvent (an event with no equivalent on AWS) counts, unless it is listed here
 * as routine. A new kind of action is therefore reported without a change to this file, also by a client that
 * is older than the server.
 */
import type { JsonObject } from '@lockholm/base/text/json';
import type { ApprovedAction, Review } from '../approvals/actions.ts';
import type { ParsedEvent } from '../log/entry.ts';

/** The events that only summarise the account's own calls. */
const ROUTINE = ['CallsThrottled'];

/** The events that a legal order produces for each object that it discloses. */
const PER_ITEM = ['OrderItemDisclosed', 'OrderKeyUsed'];

/**
 * How many actions of each name a check lists. The rest are only counted. Approved actions have a separate
 * allowance, so that an operator cannot hide them behind actions that need no approval.
 */
const LISTED_MAX = { perItem: 10, other: 1000 };

export interface OperatorAction {
  /** In ISO 8601. */
  readonly time: string;
  readonly name: string;
  readonly resources: readonly string[];
  /** The event's input, output and further data. Empty if its body was left out. */
  readonly details: JsonObject;
  readonly approval?: Pick<ApprovedAction, 'statement' | 'approvers'>;
  /**
   * The review of `approval`. If a tenant is notified of a legal order only after a delay, that event has
   * both the approval and the review.
   */
  readonly review?: Review;
}

/** Collects the operator's actions from the events of a log. */
export class OperatorActions {
  /** The listed actions, oldest first. */
  readonly listed: OperatorAction[] = [];
  /** For each name, the number of actions that are not listed. */
  readonly unlisted = new Map<string, number>();
  readonly #counts = new Map<string, number>();

  add({ envelope, body }: ParsedEvent): void {
    const { type, name, time, resources, errorCode } = envelope;
    if (type !== 'LockholmEvent' || errorCode !== undefined || ROUTINE.includes(name)) return;
    const { approval, review, ...data } = body?.additionalEventData ?? {};
    const details = { ...body?.requestParameters, ...body?.responseElements, ...data };
    const kind = `${approval ? 'approved' : 'alone'} ${name}`;
    const count = (this.#counts.get(kind) ?? 0) + 1;
    this.#counts.set(kind, count);
    // The cast is safe, because ../approvals/replay.ts has validated the approval and the review.
    const signed = (approval ? { approval, review } : {}) as Pick<OperatorAction, 'approval' | 'review'>;
    if (count <= LISTED_MAX[PER_ITEM.includes(name) ? 'perItem' : 'other'])
      this.listed.push({ time, name, resources: body?.resources ?? resources, details, ...signed });
    else this.unlisted.set(name, (this.unlisted.get(name) ?? 0) + 1);
  }
}
