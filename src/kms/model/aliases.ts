/**
 * Stores and reads KMS aliases.
 *
 * An alias is a row of the database table `alias`, with the id `<account>/<region>/<alias name>`. Each alias
 * also has an index row in the table `alias-by-key`, `<account>/<region>/<key id>/<alias name>`, so that one
 * scan finds the aliases of a key.
 */

import type { AccountRegion, AliasName, KeyId } from '@lockholm/base/ids';
import { accountRegionPrefix } from '@lockholm/base/ids';
import type { MaybePromise } from '@lockholm/base/scheduling/maybe-promise';
import { toAccountOfId } from '@lockholm/platform/database/charges';
import type { Rows, RowsChange, Stored } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { defineIndex, defineTable, indexSource, joinChanges } from '@lockholm/platform/database/table';

export interface AliasRecord {
  readonly name: AliasName;
  readonly target: KeyId;
  /** Milliseconds since the epoch. */
  readonly created: number;
  readonly updated: number;
}

export const aliasTable = defineTable<AliasRecord>({
  name: 'alias',
  sinceSchema: 16,
  secret: 'none',
  backup: 'sync',
  isDeciding: true,
  onReset: 'clear',
  token: 'none',
  files: 'none',
  charges: toAccountOfId,
});
export type StoredAlias = Stored<AliasRecord>;

const aliasRowId = (accountRegion: AccountRegion, name: string): string =>
  accountRegionPrefix(accountRegion) + name;
const aliasByKeyRowId = (accountRegion: AccountRegion, key: KeyId, name: string): string =>
  keyPrefix(accountRegion, key) + name;
const keyPrefix = (accountRegion: AccountRegion, key: KeyId): string =>
  `${accountRegionPrefix(accountRegion)}${key}/`;
type NamedAlias = Pick<AliasRecord, 'name'>;

/** Aliases by key: `<account>/<region>/<key id>/<alias name>`. */
export const aliasesByKey = defineIndex<NamedAlias>({
  name: 'alias-by-key',
  sources: [
    indexSource(aliasTable, ({ id, value: { name, target } }) => [
      [`${id.slice(0, -name.length)}${target}/${name}`, { name }],
    ]),
  ],
  sinceSchema: 16,
  secret: 'none',
  backup: 'sync',
  isDeciding: true,
  onReset: 'clear',
  token: 'none',
  files: 'none',
  charges: 'none',
});

/** Reads aliases by name or by target key. */
export class Aliases {
  readonly #rows: Rows;
  constructor(rows: Rows) {
    this.#rows = rows;
  }

  find(accountRegion: AccountRegion, name: AliasName): MaybePromise<StoredAlias | undefined> {
    const rowId = aliasRowId(accountRegion, name);
    return this.#rows.peek(aliasTable, rowId) ?? this.#rows.get(aliasTable, rowId);
  }

  /** Lists aliases in byte order of their names, starting after `after`. */
  list(
    accountRegion: AccountRegion,
    after: string | undefined,
    limit: number,
  ): Promise<readonly StoredAlias[]> {
    const prefix = accountRegionPrefix(accountRegion);
    return this.#rows.scan(aliasTable, prefix, {
      ...(after === undefined ? {} : { after: prefix + after }),
      limit,
    });
  }

  async listOfKey(
    accountRegion: AccountRegion,
    key: KeyId,
    after: string | undefined,
    limit: number,
  ): Promise<readonly StoredAlias[]> {
    const aliases: StoredAlias[] = [];
    const prefix = keyPrefix(accountRegion, key);
    for (let from = after === undefined ? undefined : prefix + after; ; ) {
      const wanted = limit - aliases.length;
      const page = await this.#rows.scan(aliasesByKey, prefix, {
        ...(from === undefined ? {} : { after: from }),
        limit: wanted,
      });
      aliases.push(...(await this.#ofKey(accountRegion, key, page)));
      // If aliases were deleted or moved since the index was read, keep reading to fill the page.
      if (page.length < wanted || aliases.length === limit) return aliases;
      from = page.at(-1)?.id;
    }
  }

  async allOfKey(accountRegion: AccountRegion, key: KeyId): Promise<readonly StoredAlias[]> {
    const rows = scanAll(this.#rows, aliasesByKey, keyPrefix(accountRegion, key));
    return this.#ofKey(accountRegion, key, await Array.fromAsync(rows));
  }

  async #ofKey(
    accountRegion: AccountRegion,
    key: KeyId,
    named: readonly Stored<NamedAlias>[],
  ): Promise<readonly StoredAlias[]> {
    const cached = await Promise.all(named.map(({ value }) => this.find(accountRegion, value.name)));
    const isOfKey = (alias: StoredAlias | undefined): alias is StoredAlias => alias?.value.target === key;
    if (cached.every(isOfKey)) return cached;
    // Bypass the cache. It is older than the index if another node has just pointed an alias at this key.
    const refs = named.map(({ value }) => [aliasTable, aliasRowId(accountRegion, value.name)] as const);
    return (await this.#rows.getTogether(refs)).filter(isOfKey);
  }
}

/** Returns the change that inserts an alias and its index row. It conflicts if the name is taken. */
export const putNewAlias = (accountRegion: AccountRegion, value: AliasRecord): RowsChange =>
  joinChanges(
    aliasTable.insert(aliasRowId(accountRegion, value.name), value),
    aliasesByKey.insert(aliasByKeyRowId(accountRegion, value.target, value.name), { name: value.name }),
  );

/**
 * Returns the change that deletes an alias and its index row. Index rows are never updated, so their version
 * is always 1.
 */
export function dropAlias(accountRegion: AccountRegion, alias: StoredAlias): RowsChange {
  const { target, name } = alias.value;
  return aliasesByKey.deleteWith(aliasTable.delete(alias), aliasByKeyRowId(accountRegion, target, name));
}

/** Returns the change that points an alias at `target` and updates the index. */
export function moveAlias(
  accountRegion: AccountRegion,
  alias: StoredAlias,
  target: KeyId,
  time: number,
): RowsChange {
  const { name, target: previous } = alias.value;
  const update = aliasTable.update(alias, { ...alias.value, target, updated: time });
  if (target === previous) return update;
  return joinChanges(
    aliasesByKey.deleteWith(update, aliasByKeyRowId(accountRegion, previous, name)),
    aliasesByKey.insert(aliasByKeyRowId(accountRegion, target, name), { name }),
  );
}
