/**
 * Collects what the operator has done since a tenant's last check, so that the tenant learns of it in time.
 *
 * Every event of the type LockholmEvent counts, unless it is listed here as routine. A new kind of action is
 * therefore reported without a change to this file, also by a client that is older than the server.
 */
import type { JsonObject } from '../../base/text/json.ts';
import type { ApprovedAction, Review } from '../approvals/actions.ts';
import type { ParsedEvent } from '../log/entry.ts';

/** These events only summarise the account's own calls. Version 0.4.0 was the last to write the second. */
const ROUTINE = ['CallsThrottled', 'CounterSessionClosed'];

/** An order has these events for each object that it discloses. */
const PER_ITEM = ['OrderItemDisclosed', 'OrderKeyUsed'];

/**
 * A check lists this many actions of each name, and counts the others. Approved actions have a count of their
 * own, so that one operator cannot hide them behind actions that need no approval.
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
  /** The review of `approval`. A delayed notice of an order shows both for the first time. */
  readonly review?: Review;
}

export class OperatorActions {
  /** Oldest first. */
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
    // The replay of approvals has checked the form of both.
    const signed = (approval ? { approval, review } : {}) as Pick<OperatorAction, 'approval' | 'review'>;
    if (count <= LISTED_MAX[PER_ITEM.includes(name) ? 'perItem' : 'other'])
      this.listed.push({ time, name, resources: body?.resources ?? resources, details, ...signed });
    else this.unlisted.set(name, (this.unlisted.get(name) ?? 0) + 1);
  }
}
