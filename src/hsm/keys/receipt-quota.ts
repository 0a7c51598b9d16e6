/**
 * Limits the stored receipts of each user, because a cluster must fit into a backup. One user cannot use up the
 * receipts of the others, and frees its own by deleting keys. The evidence is moved rather than erased: a receipt is
 * removed only after the server has recorded it for the custody report, and the audit log gets its statement.
 */
import type { ValueOf } from '../files/objects.ts';
import type { HsmObject } from '../objects/object.ts';
import { HsmError } from '../protocol/errors.ts';
import { decodeReceipt, type ExportStatement } from '../protocol/receipts.ts';
import {
  MAX_EXPORTS,
  MAX_EXPORTS_OF_KEY,
  MAX_EXPORTS_OF_USER,
  MAX_ROUTINE_EXPORTS_OF_KEY,
  MAX_ROUTINE_EXPORTS_OF_USER,
} from '../protocol/values.ts';
import type { UnlockedHsm } from '../unlocked-hsm.ts';
import { type Keys, receiptPrefix } from './keys.ts';

type Recipient = Pick<ExportStatement, 'wrappingHandle' | 'wrappingKey'>;

const recipientOf = ({ wrappingKey, wrappingHandle }: Recipient): string => wrappingKey ?? wrappingHandle;
const statementOf = (receipt: Uint8Array): ExportStatement => JSON.parse(decodeReceipt(receipt).statement);

/** Decides which receipts are stored, and which may be removed. */
export class ReceiptQuota {
  readonly #hsm: UnlockedHsm;
  readonly #keys: Keys;
  readonly #users = new WeakMap<ValueOf<'export'>, string>();

  constructor(hsm: UnlockedHsm, keys: Keys) {
    this.#hsm = hsm;
    this.#keys = keys;
  }

  /**
   * Whether to store the receipt of an export. Applications wrap session keys, or one key for one recipient, without end.
   * Such receipts change no custody report, so only the first ones are stored. The audit log has them all.
   */
  isToStore(key: HsmObject, to: Recipient): boolean {
    const earlier = this.#keys.exports(receiptPrefix(key));
    const hasRoom = this.#count(key.owner) < MAX_ROUTINE_EXPORTS_OF_USER && !this.#isHalfFull();
    if (hasRoom && earlier.length < MAX_ROUTINE_EXPORTS_OF_KEY) return true;
    const isRepeated = earlier.some((receipt) => recipientOf(statementOf(receipt)) === recipientOf(to));
    return !isRepeated && !this.#keys.isTransient(key);
  }

  /**
   * Throws `full`. Each stored object adds one to its owner's quota, so that a user can export all of its keys. That
   * ends when the cluster is half full, which keeps the other half for the remaining users.
   */
  requireRoom(key: HsmObject): void {
    const owned = this.#isHalfFull()
      ? 0
      : this.#keys.allStored().filter(({ owner }) => owner === key.owner).length;
    if (
      this.#keys.exports(receiptPrefix(key)).length >= MAX_EXPORTS_OF_KEY ||
      this.#count(key.owner) >= MAX_EXPORTS_OF_USER + owned ||
      this.#hsm.vault.count('export') >= MAX_EXPORTS
    )
      throw new HsmError(
        'full',
        'a key has at most 100 stored receipts, a user about 1,000, and a cluster 10,000: wrap it under a key that it was wrapped under before, or delete keys that have left',
      );
  }

  /** Returns the ids of the receipts of deleted keys, if their user or the cluster has used half of its quota. */
  removable(): ReadonlySet<string> {
    if (this.#hsm.vault.count('export') <= MAX_EXPORTS_OF_USER / 2) return new Set();
    const [counts, isHalfFull] = [this.#counts(), this.#isHalfFull()];
    const present = new Set(this.#keys.all().map(receiptPrefix));
    const ids = [...this.#hsm.vault.entries('export')]
      .filter(([, stored]) => isHalfFull || (counts.get(this.#userOf(stored)) ?? 0) > MAX_EXPORTS_OF_USER / 2)
      .map(([id]) => id);
    return new Set(ids.filter((id) => !present.has(id.slice(0, id.indexOf('/') + 1))));
  }

  /** Removes the `removable` ones among the receipts that the server has recorded. */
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

  #isHalfFull(): boolean {
    return this.#hsm.vault.count('export') >= MAX_EXPORTS / 2;
  }

  #count(user: string): number {
    return this.#counts().get(user) ?? 0;
  }

  #counts(): ReadonlyMap<string, number> {
    const counts = new Map<string, number>();
    for (const [, stored] of this.#hsm.vault.entries('export')) {
      const user = this.#userOf(stored);
      counts.set(user, (counts.get(user) ?? 0) + 1);
    }
    return counts;
  }

  #userOf(stored: ValueOf<'export'>): string {
    const user = this.#users.get(stored) ?? statementOf(stored.receipt).user;
    this.#users.set(stored, user);
    return user;
  }
}
