/**
 * Looks up and changes IAM entities, such as users, roles and policies. Names are case-insensitive, so the
 * table `iam-name` indexes them as `<account>/<kind>/<name in lower case>`. A deleted name keeps its row,
 * with a null id, so that the row's version number, by which commits detect conflicts, never restarts.
 */

import type { ServiceError } from '@lockholm/base/errors';
import type { AccountId } from '@lockholm/base/ids';
import { toAccountOfId } from '../../database/charges.ts';
import type { Rows, RowsChange, Stored } from '../../database/rows-contract.ts';
import { defineIndex, indexSource, joinChanges } from '../../database/table.ts';
import { accountTable } from '../accounts.ts';
import {
  type Entities,
  type EntityKind,
  entityTable,
  iamTable,
  idPrefixes,
  newEntityId,
  type StoredEntity,
} from './entity.ts';
import { alreadyExists, noSuchEntity } from './errors.ts';

interface NameRecord {
  /** The entity's unique id, or null after the entity was deleted. */
  readonly id: string | null;
}

/** The index of entity names: `<account>/<kind>/<name in lower case>`. A deleted name keeps its row. */
export const nameTable = defineIndex<NameRecord>({
  name: 'iam-name',
  sources: [
    indexSource(iamTable.as<Entities[EntityKind]>(), ({ id, value: { account, name } }) =>
      (Object.keys(idPrefixes) as EntityKind[])
        .filter((kind) => id.startsWith(idPrefixes[kind]))
        .map((kind) => [nameId(account, kind, name), { id }]),
    ),
    indexSource(accountTable, ({ id, value: { alias } }) => (alias ? [[`alias/${alias}`, { id }]] : [])),
  ],
  vacant: { id: null },
  sinceSchema: 16,
  secret: 'none',
  backup: 'sync',
  isDeciding: true,
  onReset: 'clear',
  token: 'none',
  files: 'none',
  charges: toAccountOfId,
});

/** The name of each kind in IAM's error messages. */
const words: Readonly<Record<EntityKind, string>> = {
  user: 'user',
  group: 'group',
  role: 'role',
  policy: 'policy',
  'instance-profile': 'instance profile',
  'oidc-provider': 'OpenID Connect provider',
};
const capitalised = (text: string): string => text.charAt(0).toUpperCase() + text.slice(1);

const PAGE = 500;

/**
 * Reads IAM entities and builds changes to them. It never commits: `create`, `change` and `delete` return a
 * change for the caller to commit.
 */
export class Directory {
  readonly #rows: Rows;

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  /** Returns the entity, synchronously if it is cached. `kind` MUST match the id; it is not checked. */
  byId<Kind extends EntityKind>(
    kind: Kind,
    id: string,
  ): StoredEntity<Kind> | undefined | Promise<StoredEntity<Kind> | undefined> {
    return this.#rows.peek(entityTable(kind), id) ?? this.#rows.get(entityTable(kind), id);
  }

  async find<Kind extends EntityKind>(
    account: AccountId,
    kind: Kind,
    name: string,
  ): Promise<StoredEntity<Kind> | undefined> {
    const found = await this.#name(account, kind, name);
    if (found === undefined || found.value.id === null) return undefined;
    const entity = await this.byId(kind, found.value.id);
    // Check the name again, because the entity may have been renamed between the two reads.
    return entity?.value.name.toLowerCase() === name.toLowerCase() ? entity : undefined;
  }

  /** Like `find`, but throws NoSuchEntity if the entity does not exist. */
  async require<Kind extends EntityKind>(
    account: AccountId,
    kind: Kind,
    name: string,
  ): Promise<StoredEntity<Kind>> {
    const found = await this.find(account, kind, name);
    if (found === undefined) throw noSuchEntity(`The ${words[kind]} with name ${name} cannot be found.`);
    return found;
  }

  /**
   * Yields the entities whose path begins with `path`, sorted by lower-case name, starting after the name
   * `after`.
   */
  async *list<Kind extends EntityKind>(
    account: AccountId,
    kind: Kind,
    { path = '/', after }: { readonly path?: string | undefined; readonly after?: string | undefined } = {},
  ): AsyncGenerator<StoredEntity<Kind>> {
    const prefix = nameId(account, kind, '');
    for (let from = after === undefined ? undefined : prefix + after.toLowerCase(); ; ) {
      const names = await this.#rows.scan(nameTable, prefix, {
        ...(from !== undefined && { after: from }),
        limit: PAGE,
      });
      for (const { value } of names) {
        const entity = value.id === null ? undefined : await this.byId(kind, value.id);
        if (entity?.value.path.startsWith(path)) yield entity;
      }
      if (names.length < PAGE) return;
      from = names.at(-1)?.id;
    }
  }

  /** Returns the entity with a new id, and the change that creates it. Throws EntityAlreadyExists. */
  async create<Kind extends EntityKind>(
    kind: Kind,
    value: Omit<Entities[Kind], 'id'>,
  ): Promise<{ readonly value: Entities[Kind]; readonly change: RowsChange }> {
    const { account, name } = value as Pick<Entities[Kind], 'account' | 'name'>;
    const id = newEntityId(kind);
    const created = { id, ...value } as unknown as Entities[Kind];
    const change = joinChanges(
      entityTable(kind).insert(id, created),
      await this.#claim(account, kind, name, id),
    );
    return { value: created, change };
  }

  /** Returns the change that updates the entity. Throws EntityAlreadyExists if its new name is taken. */
  async change<Kind extends EntityKind>(
    kind: Kind,
    stored: StoredEntity<Kind>,
    changes: Partial<Entities[Kind]>,
  ): Promise<RowsChange> {
    const before = stored.value;
    const value = { ...before, ...changes } as Entities[Kind];
    const update = entityTable(kind).update(stored, value);
    const { account } = before;
    if (value.name.toLowerCase() === before.name.toLowerCase()) return update;
    return joinChanges(
      update,
      await this.#claim(account, kind, value.name, value.id),
      await this.#release(account, kind, before.name),
    );
  }

  async delete<Kind extends EntityKind>(kind: Kind, stored: StoredEntity<Kind>): Promise<RowsChange> {
    const { account, name } = stored.value;
    return joinChanges(await this.#release(account, kind, name), entityTable(kind).delete(stored));
  }

  #name(account: AccountId, kind: EntityKind, name: string): Promise<Stored<NameRecord> | undefined> {
    return this.#rows.get(nameTable, nameId(account, kind, name));
  }

  async #claim(account: AccountId, kind: EntityKind, name: string, id: string) {
    const taken = await this.#name(account, kind, name);
    if (taken !== undefined && taken.value.id !== null && taken.value.id !== id) throw nameTaken(kind, name);
    return nameTable.upsert(nameId(account, kind, name), taken, { id });
  }

  async #release(account: AccountId, kind: EntityKind, name: string) {
    const taken = await this.#name(account, kind, name);
    return nameTable.upsert(nameId(account, kind, name), taken, { id: null });
  }
}

/**
 * The directory of one attempt of a call. It resolves each name once, so the call acts on the entity that was
 * authorized. If that entity has changed since, the commit conflicts and the call is authorized again.
 */
export class CallDirectory extends Directory {
  readonly #found = new Map<string, Promise<unknown>>();

  override find<Kind extends EntityKind>(account: AccountId, kind: Kind, name: string) {
    const found = this.#found.getOrInsertComputed(nameId(account, kind, name), () =>
      super.find(account, kind, name),
    );
    return found as Promise<StoredEntity<Kind> | undefined>;
  }
}

function nameTaken(kind: EntityKind, name: string): ServiceError {
  if (kind === 'policy')
    return alreadyExists(`A policy called ${name} already exists. Duplicate names are not allowed.`);
  if (kind === 'oidc-provider') return alreadyExists(`Provider with url https://${name} already exists.`);
  return alreadyExists(`${capitalised(words[kind])} with name ${name} already exists.`);
}

const nameId = (account: AccountId, kind: EntityKind, name: string): string =>
  `${account}/${kind}/${name.toLowerCase()}`;
