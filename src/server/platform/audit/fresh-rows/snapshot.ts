/**
 * Stores the states of rows, so that a start reads only the journal's end:
 * docs/internals/formats/fresh-rows.md.
 */
import { yieldIfDue } from '../../../../base/scheduling/time-slice.ts';
import type { Store } from '../../database/contract.ts';
import type { RowAuthenticator } from '../../database/rows-contract.ts';
import { DamagedPageError } from '../follower/pages.ts';
import { emptied, type Position, type Snapshot, Snapshots } from '../follower/snapshots.ts';
import { ABSENT, type KeyAndState, StateMap } from './state-map.ts';

/** A start reads all pages, so they are large. */
const rowSnapshots = (store: Store, authenticator: RowAuthenticator): Snapshots =>
  new Snapshots({ store, authenticator, name: 'states', pageBytes: 64 * 1024 });

const KEYS_PER_STEP = 500;

type StatesAt = Position & { readonly states: StateMap };

export class SavedStates {
  readonly #snapshots: Snapshots;
  /** The snapshot that the changed keys of the map refer to, unless a save has failed since. */
  #base: Snapshot | undefined;

  constructor(store: Store, authenticator: RowAuthenticator) {
    this.#snapshots = rowSnapshots(store, authenticator);
  }

  /** Returns empty states at index 0 unless the snapshot is complete and authentic. */
  async load(): Promise<StatesAt> {
    for (let base = await this.#snapshots.load(), failed: Snapshot | undefined; ; ) {
      try {
        this.#base = base === failed ? emptied(base) : base;
        const states = new StateMap();
        for await (const leaf of this.#snapshots.leaves(this.#base)) states.append(leaf as KeyAndState[]);
        return { ...(base === failed ? { index: 0 } : base), states };
      } catch (error) {
        if (!(error instanceof DamagedPageError)) throw error;
        // The leader may have replaced the snapshot meanwhile.
        [failed, base] = [base, await this.#snapshots.load(base)];
      }
    }
  }

  /**
   * Stores the states as they are when it calls `current`, unless that returns undefined. Rejects with
   * StoreError, also if another node stores a snapshot, or with RowError for a damaged page. The next save
   * then replaces all pages. With `isChecked` it reads every page first, and replaces them all if one is
   * damaged.
   */
  async save(current: () => StatesAt | undefined, isChecked = false): Promise<void> {
    const known = this.#base;
    const base = await this.#snapshots.load(known);
    const isIntact = base === known && (!isChecked || (await this.#snapshots.findDamage(base)).length === 0);
    const found = current();
    if (found === undefined) return;
    const { states, ...position } = found;
    const changed = states.takeChanged();
    const isPartial = isIntact && base.top !== '' && changed !== undefined;
    const copy = states.copy();
    const changes: KeyAndState[] = [];
    for (const key of isPartial ? [...changed].sort() : copy.keysFrom(''))
      if (changes.push([key, copy.get(key)]) % KEYS_PER_STEP === 0) await yieldIfDue();
    const apply = (_: unknown, state: string) => (state === ABSENT ? undefined : state);
    this.#base = undefined;
    this.#base = await this.#snapshots.save(isPartial ? base : emptied(base), position, { changes, apply });
    await this.#snapshots.sweep();
  }
}
