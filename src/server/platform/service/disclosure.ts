/** How a resource type produces its content under a legal order (docs/audit/legal-orders.md). */

import type { Call } from '../../../base/aws/call.ts';
import type { Stored } from '../database/rows-contract.ts';
import type { DataKeys } from './data-keys.ts';

/**
 * The key without which an item cannot be read. The order decides from it whether the item can be produced.
 */
export type Protection =
  | { readonly by: 'kms'; readonly keyArn: string; readonly materialId: string }
  /** A key of the service's own, as under SSE-S3, or no key at all. */
  | { readonly by: 'service' }
  /** A key that the client sends with each request, as under SSE-C. */
  | { readonly by: 'customer' };

/** One file of an order's archive. */
export interface DisclosureItem {
  /** The name within the resource, such as an object's key. It is empty if the resource is a single item. */
  readonly name: string;
  /** It MUST change when the item is replaced by another of the same name. */
  readonly version: string;
  /** In bytes. */
  readonly size: number;
  readonly protection: Protection;
}

export interface OrderAccess {
  /** Unwraps data keys as the order, whatever the policies say. Pass it `call`. */
  readonly dataKeys: DataKeys;
  readonly call: Pick<Call, 'caller' | 'region'>;
  /** Lets `read` leave out the parts that were never written. A drill sets it. */
  readonly skipsHoles?: boolean;
}

/**
 * `Started` is the result of the service's `start`. Notice of an order may be delayed, so neither method may
 * leave a trace that the tenant can see: no row, no event and no call through the service's own `dataKeys`.
 */
export interface Disclosure<Row, Started = unknown> {
  /** Lists the items whose names begin with `prefix`. It MUST NOT use a KMS key. */
  items(
    resource: Stored<Row>,
    prefix: string,
    started: Started,
  ): AsyncIterable<DisclosureItem> | Iterable<DisclosureItem>;
  /**
   * Yields exactly `item.size` bytes of content, and never a key. A chunk MUST NOT be reused once it is
   * yielded. Throws ItemGone if that version no longer exists, or ItemDamaged. Errors of `dataKeys` MUST pass
   * unchanged.
   */
  read(
    resource: Stored<Row>,
    item: DisclosureItem,
    access: OrderAccess,
    started: Started,
  ): AsyncIterable<Uint8Array>;
}

/**
 * The statement that an authority gets instead of content. A changed program could produce what is only
 * `refused`.
 */
export type Withholding = { readonly kind: 'refused' | 'impossible'; readonly reason: string };

/** The item yields a statement. Any other error fails the order's job, which then runs again. */
export class ItemWithheld extends Error {
  readonly statement: Withholding;
  constructor(statement: Withholding) {
    super(statement.reason);
    this.statement = statement;
  }
}

export class ItemGone extends ItemWithheld {
  constructor() {
    super({ kind: 'impossible', reason: 'It was deleted or replaced after the order was opened.' });
  }
}

export class ItemDamaged extends ItemWithheld {
  constructor() {
    super({ kind: 'impossible', reason: 'Its stored content is missing or damaged.' });
  }
}
