/**
 * The settings that must be equal on all nodes of a high-availability cluster, because they decide who gets
 * access or what is deleted. They are stored in one database row. A starting node adds the values that the
 * row lacks, and a reload replaces them. A node that is configured with other values logs a warning, and uses
 * the row's values.
 */

import { isDeepStrictEqual } from 'node:util';
import type { Log } from '@lockholm/base/log';
import { TaskQueue } from '@lockholm/base/scheduling/task-queue';
import type { JsonObject } from '@lockholm/base/text/json';
import { retryConflicts } from '@lockholm/platform/database/conflict';
import type { ApiProcessRows, RowsChange, Stored } from '@lockholm/platform/database/rows-contract';
import type { LiveSettings } from './live.ts';
import { SHARED_SETTINGS_ROW as ROW, sharedSettingsTable as table } from './shared-row.ts';
import { settingRows } from './table.ts';

const shared = settingRows.filter(({ isShared }) => isShared);
/** The one shared setting that names a file. The row has the file's content instead of its path. */
const ROOTS = 'attestation-roots';

/** Keeps this node's settings in line with the row that all nodes share. */
export class SharedSettings {
  readonly #live: LiveSettings;
  readonly #rows: ApiProcessRows;
  readonly #ownRoots: string | null;
  readonly #loads = new TaskQueue();
  #stored: Stored<JsonObject> | undefined;
  #atStart: JsonObject = {};

  private constructor(live: LiveSettings, rows: ApiProcessRows, ownRoots: string | undefined) {
    this.#live = live;
    this.#rows = rows;
    this.#ownRoots = ownRoots ?? null;
  }

  /**
   * Applies the row to `live` from now on. `roots` is the content of this node's file of attestation roots.
   */
  static async open(live: LiveSettings, rows: ApiProcessRows, roots: string | undefined, log: Log) {
    const settings = new SharedSettings(live, rows, roots);
    await settings.#write((stored) => ({ ...settings.#own(), ...stored }));
    rows.watch(table, () => settings.load());
    await settings.load();
    settings.#atStart = settings.#stored?.value ?? {};
    const names = settings.differing();
    if (names.length > 0)
      log.warn('settings are not applied, because the database has other values for all nodes', {
        settings: names,
        advice: 'to apply the values of this node to all, run lockholm admin reload here',
      });
    return settings;
  }

  /** The attestation roots of all nodes in PEM, or undefined for the default. */
  get attestationRoots(): string | undefined {
    return (this.#atStart[ROOTS] as string | null) ?? undefined;
  }

  /** A condition for a database commit, which fails if any node has replaced the values since `load`. */
  get unchanged(): RowsChange {
    return this.#stored === undefined ? {} : table.expect(this.#stored);
  }

  /**
   * Returns the names of the settings whose configured value on this node differs from the shared value, or
   * that need a restart of this node.
   */
  differing(): readonly string[] {
    const own = this.#own();
    const all = this.#stored?.value ?? {};
    const differs = (values: JsonObject, key: string) =>
      key in all && !isDeepStrictEqual(values[key], all[key]);
    return shared
      .filter(({ key, reloads }) => differs(own, key) || (!reloads && differs(this.#atStart, key)))
      .map(({ key }) => key);
  }

  /** Stores this node's values as the shared values of all nodes. */
  async publish(): Promise<void> {
    // Keep the stored values that this node lacks, because a node of a later release may have added settings.
    await this.#write((stored) => ({ ...stored, ...this.#own() }));
    await this.load();
  }

  load(): Promise<void> {
    return this.#loads.run(async () => {
      const [stored] = await this.#rows.getTogether([[table, ROW]]);
      if (stored === undefined) return;
      this.#stored = stored;
      const known = shared.filter(({ key }) => key !== ROOTS && key in stored.value);
      this.#live.share(Object.fromEntries(known.map(({ key, name }) => [name, stored.value[key]])));
    });
  }

  #write(merge: (stored: JsonObject | undefined) => JsonObject): Promise<void> {
    return retryConflicts(async () => {
      const [stored] = await this.#rows.getTogether([[table, ROW]]);
      const values = merge(stored?.value);
      if (!isDeepStrictEqual(values, stored?.value))
        await this.#rows.commit(table.upsert(ROW, stored, values));
    });
  }

  #own(): JsonObject {
    // A node without `store-size` must not clear the value that other nodes have set.
    const own = { ...this.#live.own, storeSize: this.#live.own.storeSize || undefined };
    const values = shared.map(({ key, name }) => [key, key === ROOTS ? this.#ownRoots : own[name]]);
    // Drop undefined members, as storing does, so that the result can be compared with the stored row.
    return JSON.parse(JSON.stringify(Object.fromEntries(values)));
  }
}
