/**
 * Types and helpers for the writers, which apply migrated items (resources and settings) to the destination.
 */

import { escapeWideCharacters } from '../../../policy/normalise.ts';
import type { ItemOf, Kind, Values } from '../items.ts';
import type { Inventory } from '../read/inventory.ts';
import type { Records } from '../records.ts';
import type { Sides } from '../sides.ts';

/** The clients and the state of the run that every writer receives. */
export interface WriteContext extends Sides {
  readonly source: Inventory;
  /** The items that the destination had when the plan was made. */
  readonly here: Inventory;
  /** What earlier runs have recorded about each item. */
  readonly records: Records;
  /** The ARN that the item's resource has at the source. */
  readonly sourceArn: string;
  /** Whether the user has supplied the item's policy. */
  readonly isSupplied: boolean;
  /** The name or id of the key store for new encryption keys. */
  readonly keyStore: string | undefined;
}

/**
 * One writer for each kind of item. A writer sets the item's value at the destination, or removes the item if
 * the value is undefined. `present` is the current value. A writer MUST be safe to rerun after an
 * interruption at any point.
 */
export type Writers<Kinds extends Kind> = {
  readonly [K in Kinds]: (
    item: ItemOf<K>,
    present: Values[K] | undefined,
    context: WriteContext,
  ) => Promise<unknown>;
};

/** Thrown if the destination's key lacks the source's key material, which the user must import. */
export class MaterialMissing extends Error {
  override readonly name = 'MaterialMissing';
}

/** Returns the members of the first list that the second lacks. */
export const without = (all: readonly string[] = [], others: readonly string[] = []): string[] =>
  all.filter((each) => !others.includes(each));

export const policyText = (policy: unknown): string => escapeWideCharacters(JSON.stringify(policy));
