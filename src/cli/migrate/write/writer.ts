import { escapeWideCharacters } from '../../../policy/normalise.ts';
import type { ItemOf, Kind, Values } from '../items.ts';
import type { Inventory } from '../read/inventory.ts';
import type { Records } from '../records.ts';
import type { Sides } from '../sides.ts';

export interface WriteContext extends Sides {
  readonly source: Inventory;
  readonly here: Inventory;
  readonly records: Records;
  /** The source's ARN of the item's resource. */
  readonly sourceArn: string;
  /** Whether the user has supplied the item's policy. */
  readonly isSupplied: boolean;
  /** The name or id of the key store for new encryption keys. */
  readonly keyStore: string | undefined;
}

/**
 * Gives an item its value here, or removes it if the value is undefined. `present` is its value before. A
 * writer MUST also work after it was interrupted at any point.
 */
export type Writers<Kinds extends Kind> = {
  readonly [K in Kinds]: (
    item: ItemOf<K>,
    present: Values[K] | undefined,
    context: WriteContext,
  ) => Promise<unknown>;
};

/** A key lacks its original material. */
export class MaterialMissing extends Error {
  override readonly name = 'MaterialMissing';
}

/** Returns the members of the first list that the second lacks. */
export const without = (all: readonly string[] = [], others: readonly string[] = []): string[] =>
  all.filter((each) => !others.includes(each));

export const policyText = (policy: unknown): string => escapeWideCharacters(JSON.stringify(policy));
