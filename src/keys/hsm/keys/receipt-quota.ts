/**
 * Quotas for export receipts, the signed records that an HSM stores when a key is exported. Their number is
 * limited, because a cluster must fit into a backup.
 *
 * The capacity is divided in advance, so that users cannot take it from each other. Every stored key has
 * reserved space for the receipts of its first two recipients (the keys under which it is wrapped), and the
 * rest is split equally among the crypto users. A user frees quota by deleting keys. No evidence is lost by
 * that: a receipt is removed only after the server has recorded it for the custody report, and its statement
 * is copied to the audit log.
 */
import type { HsmObject } from '../objects/object.ts';
import { HsmError } from '../protocol/errors.ts';
import { decodeReceipt, type ExportStatement } from '../protocol/receipts.ts';
import {
  MAX_EXPORTS,
  MAX_EXPORTS_OF_KEY,
  MAX_EXPORTS_OF_USER,
  MAX_ROUTINE_EXPORTS_OF_KEY,
  MAX_UNRESERVED_EXPORTS,
  RESERVED_EXPORTS_OF_KEY,
  ROUTINE_PART_OF_QUOTA,
  userRoles,
} from '../protocol/values.ts';
import type { UnlockedHsm } from '../unlocked-hsm.ts';
import { type Keys, receiptPrefix } from './keys.ts';

type Recipient = Pick<ExportStatement, 'wrappingHandle' | 'wrappingKey'>;

const recipientOf = ({ wrappingKey, wrappingHandle }: Recipient): string => wrappingKey ?? wrappingHandle;
const prefixOf = (id: string): string => id.slice(0, id.indexOf('/') + 1);

interface Summary {
  readonly user: string;
  readonly recipient: string;
}

/**
 * The number of receipts that count against quotas, for each user and in total. Reserved receipts do not
 * count.
 */
interface Usage {
  readonly ofUser: ReadonlyMap<string, number>;
  readonly total: number;
}

/** Decides which receipts are stored, and which may be removed. */
export class ReceiptQuota {
  readonly #hsm: UnlockedHsm;
  readonly #keys: Keys;
  readonly #summaries = new WeakMap<Uint8Array, Summary>();

  constructor(hsm: UnlockedHsm, keys: Keys) {
    this.#hsm = hsm;
    this.#keys = keys;
  }

  /**
   * Whether to store the receipt of an export. Applications may wrap session keys, or the same key for the
   * same recipient, any number of times. Such receipts do not change the custody report, so only the first
   * few are stored. The audit log records every export.
   */
  isToStore(key: HsmObject, to: Recipient): boolean {
    const earlier = this.#keys.exports(receiptPrefix(key));
    const { ofUser, total } = this.#usage();
    const hasRoom =
      (ofUser.get(key.owner) ?? 0) < this.#quota() * ROUTINE_PART_OF_QUOTA &&
      total < MAX_UNRESERVED_EXPORTS / 2;
    if (hasRoom && earlier.length < MAX_ROUTINE_EXPORTS_OF_KEY && !this.#isFull()) return true;
    const isRepeated = earlier.some((receipt) => this.#summaryOf(receipt).recipient === recipientOf(to));
    return !isRepeated && !this.#keys.isTransient(key);
  }

  /**
   * Throws `full` unless there is space for another receipt of this key. The cluster's totals are checked
   * too, because users can be over their quotas: quotas shrink when an administrator adds users, and the
   * reserved receipts of a deleted key count until they are removed.
   */
  requireRoom(key: HsmObject): void {
    const earlier = this.#keys.exports(receiptPrefix(key));
    const recipients = new Set(earlier.map((receipt) => this.#summaryOf(receipt).recipient));
    const { ofUser, total } = this.#usage();
    const used = ofUser.get(key.owner) ?? 0;
    const hasRoom =
      recipients.size < RESERVED_EXPORTS_OF_KEY
        ? used <= MAX_EXPORTS_OF_USER
        : used < this.#quota() && total < MAX_UNRESERVED_EXPORTS;
    if (!hasRoom || earlier.length >= MAX_EXPORTS_OF_KEY || this.#isFull())
      throw new HsmError(
        'full',
        `a key has at most 100 stored receipts, and a user ${this.#quota()} besides those of each key's first two recipients: wrap it under a key that it was wrapped under before, or delete keys that have left`,
      );
  }

  /**
   * Returns the ids of the receipts of deleted keys, if their user or the cluster has used half of its quota.
   * A key counts as deleted even if a copy exists in a session. Otherwise its user could exceed the quota
   * indefinitely.
   */
  removable(): ReadonlySet<string> {
    const { vault } = this.#hsm;
    const half = this.#quota() / 2;
    if (vault.count('export') <= half) return new Set();
    const { ofUser, total } = this.#usage();
    const present = new Set(this.#keys.allStored().map(receiptPrefix));
    const isShort = (user: string) => total >= MAX_UNRESERVED_EXPORTS / 2 || (ofUser.get(user) ?? 0) > half;
    return new Set(
      [...vault.entries('export')]
        .filter(([id, { receipt }]) => !present.has(prefixOf(id)) && isShort(this.#summaryOf(receipt).user))
        .map(([id]) => id),
    );
  }

  /** Removes the receipts that the server has recorded, if they are `removable`. */
  async release(recorded: readonly string[]): Promise<void> {
    const removable = this.removable();
    const ids = [...new Set(recorded)].filter((id) => removable.has(id));
    if (ids.length === 0) return;
    const { vault, audit } = this.#hsm;
    vault.store.requireSpace();
    for (const id of ids) {
      const { statement } = decodeReceipt(vault.get('export', id)?.receipt ?? new Uint8Array());
      audit.write('REMOVE_RECEIPT', { details: { statement } });
    }
    await this.#hsm.commit(() => {
      for (const id of ids) vault.remove('export', id);
    });
  }

  #isFull(): boolean {
    return this.#hsm.vault.count('export') >= MAX_EXPORTS;
  }

  /** The quota of each user. It depends only on the number of crypto users, which administrators decide. */
  #quota(): number {
    const users = [...this.#hsm.vault.entries('user')].filter(
      ([, { role }]) => userRoles[role] === 'crypto-user',
    );
    return Math.min(MAX_EXPORTS_OF_USER, Math.floor(MAX_UNRESERVED_EXPORTS / users.length));
  }

  #usage(): Usage {
    const reserved = new Map(this.#keys.allStored().map((key) => [receiptPrefix(key), [] as string[]]));
    const ofUser = new Map<string, number>();
    for (const [id, { receipt }] of this.#hsm.vault.entries('export')) {
      const { user, recipient } = this.#summaryOf(receipt);
      const recipients = reserved.get(prefixOf(id));
      if (recipients && recipients.length < RESERVED_EXPORTS_OF_KEY && !recipients.includes(recipient))
        recipients.push(recipient);
      else ofUser.set(user, (ofUser.get(user) ?? 0) + 1);
    }
    return { ofUser, total: [...ofUser.values()].reduce((sum, count) => sum + count, 0) };
  }

  #summaryOf(receipt: Uint8Array): Summary {
    const known = this.#summaries.get(receipt);
    if (known !== undefined) return known;
    const statement: ExportStatement = JSON.parse(decodeReceipt(receipt).statement);
    const summary = { user: statement.user, recipient: recipientOf(statement) };
    this.#summaries.set(receipt, summary);
    return summary;
  }
}
