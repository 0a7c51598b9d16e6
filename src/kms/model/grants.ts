/**
 * Stores and reads KMS grants.
 *
 * A grant is a row of the database table `grant`, with the id `<account>/<region>/<key id>/<grant id>`. There
 * are two indexes. A row of `grant-by-grantee` holds the ids of one principal's grants on one key, so that
 * authorization can use the cache and never scans. Rows of `grant-by-retirer` list the grants that a
 * principal can retire.
 */

import type { GrantConstraints, GrantOperation } from '@lockholm/base/aws/shapes/kms';
import {
  type AccountId,
  type AccountRegion,
  accountRegionPrefix,
  type KeyId,
  type Region,
} from '@lockholm/base/ids';
import { cacheKeyOf, LruCache, MIB, smallValue } from '@lockholm/base/lru-cache';
import type { MaybePromise } from '@lockholm/base/scheduling/maybe-promise';
import { toAccountOfId } from '@lockholm/platform/database/charges';
import type { Rows, RowsChange, Stored } from '@lockholm/platform/database/rows-contract';
import { scanAll } from '@lockholm/platform/database/scan-all';
import { defineIndex, defineTable, indexSource, joinChanges } from '@lockholm/platform/database/table';
import { limitExceeded } from '../errors.ts';
import { arnOf, type KeyRecord } from './key.ts';
import type { StoredKey } from './key-lookup.ts';
import { putKey } from './key-writes.ts';

export interface GrantRecord {
  /** 64 hexadecimal digits. */
  readonly id: string;
  readonly account: AccountId;
  readonly region: Region;
  readonly keyId: KeyId;
  /** The grant's name, or an empty string. */
  readonly name: string;
  /** Milliseconds since the epoch. */
  readonly created: number;
  /**
   * The unique id of a principal (platform/auth/directory/principal-ids.ts), or the name of a service.
   */
  readonly grantee: string;
  /** The retiring principal, in the same form as `grantee`. */
  readonly retirer?: string;
  /**
   * Set if a service was given as GranteePrincipal or RetiringPrincipal, so that listings return it in that
   * member.
   */
  readonly granteeAsPrincipal?: true;
  readonly retirerAsPrincipal?: true;
  readonly operations: readonly GrantOperation[];
  readonly constraints?: GrantConstraints;
  /** The account that created the grant. */
  readonly issuer: AccountId;
  /**
   * Set on a named grant that was revoked or retired. Its row is kept, because the same grant can be created
   * again under the same id.
   */
  readonly revoked?: true;
}

/** Grants of keys: `<account>/<region>/<key id>/<grant id>`. */
export const grantTable = defineTable<GrantRecord>({
  name: 'grant',
  sinceSchema: 16,
  secret: 'none',
  backup: 'sync',
  isDeciding: true,
  onReset: 'clear',
  token: 'none',
  files: 'none',
  charges: toAccountOfId,
});
type StoredGrant = Stored<GrantRecord>;

interface GranteeRecord {
  readonly grants: readonly string[];
}

/** The grants that a principal has on a key: `<account>/<region>/<key id>/<principal>`. */
export const granteeTable = defineTable<GranteeRecord>({
  name: 'grant-by-grantee',
  sinceSchema: 16,
  secret: 'none',
  backup: 'sync',
  isDeciding: true,
  onReset: 'clear',
  token: 'none',
  files: 'none',
  charges: toAccountOfId,
});

/** Service quota "Grants per KMS key". */
const MAX_PER_KEY = 50_000;
/**
 * The maximum number of grants of one principal on one key. It is limited because authorization checks all of
 * the caller's grants, and one row holds their ids.
 */
const MAX_PER_GRANTEE = 1000;
/**
 * The bounds on the number of rows per scan in `list`. There is a minimum because the caller's filter may
 * discard most rows.
 */
const MIN_PAGE = 100;
const MAX_PAGE = 500;

const keyPrefix = ({ account, region }: AccountRegion, key: KeyId): string =>
  `${accountRegionPrefix({ account, region })}${key}/`;
const grantRowId = (key: AccountRegion, keyId: KeyId, id: string): string => keyPrefix(key, keyId) + id;
const granteeRowId = (key: KeyRecord, grantee: string): string => keyPrefix(key, key.id) + grantee;

/** Grants by retiring principal: `<region>/<principal>/<account>/<key id>/<grant id>`. */
export const grantsByRetirer = defineIndex<Record<string, never>>({
  name: 'grant-by-retirer',
  sources: [
    indexSource(grantTable, ({ value }) =>
      value.retirer === undefined || value.revoked ? [] : [[retirerRowId(value, value.retirer), {}]],
    ),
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
/** Adds the deletion of a grant's index entry, if it has one, to the change that ends the grant. */
const withoutRetirer = (change: RowsChange, grant: GrantRecord): RowsChange =>
  grant.retirer === undefined || grant.revoked
    ? change
    : grantsByRetirer.deleteWith(change, retirerRowId(grant, grant.retirer));
const retirerRowId = ({ account, region, keyId, id }: GrantRecord, retirer: string): string =>
  `${region}/${retirer}/${account}/${keyId}/${id}`;

/** Reads grants, and builds the changes that keep grants and their indexes consistent. */
export class Grants {
  readonly #rows: Rows;
  /**
   * Caches the principals that have no grant on a key, by key record and principal. Every change to a grant
   * replaces the key record, which invalidates the entry.
   */
  readonly #principalsWithoutGrants = new LruCache<true>({ bytes: 16 * MIB, sizeOf: smallValue });

  constructor(rows: Rows) {
    this.#rows = rows;
  }

  async find(key: AccountRegion, keyId: KeyId, id: string): Promise<StoredGrant | undefined> {
    const stored = await this.#get(key, keyId, id);
    return stored?.value.revoked ? undefined : stored;
  }

  /** Returns the grants of one principal on one key, synchronously if all rows are cached. */
  ofGrantee(key: KeyRecord, grantee: string): MaybePromise<readonly GrantRecord[]> {
    if (this.#principalsWithoutGrants.get(`${cacheKeyOf(key)} ${grantee}`)) return [];
    const known = this.#rows.peek(granteeTable, granteeRowId(key, grantee));
    if (known === undefined) return this.#loadGrantee(key, grantee);
    const grants: GrantRecord[] = [];
    for (const id of known.value.grants) {
      const grant = this.#rows.peek(grantTable, grantRowId(key, key.id, id));
      if (grant === undefined) return this.#loadGrantee(key, grantee);
      if (!grant.value.revoked) grants.push(grant.value);
    }
    return grants;
  }

  async #loadGrantee(key: KeyRecord, grantee: string): Promise<readonly GrantRecord[]> {
    const rowId = granteeRowId(key, grantee);
    // Confirm an absence with a fresh read before it is cached. `get` may share the result of a read that
    // began before `key` was read.
    const stored =
      (await this.#rows.get(granteeTable, rowId)) ??
      (await this.#rows.getTogether([[granteeTable, rowId]]))[0];
    if (stored === undefined) {
      this.#cacheNoGrants(key, grantee);
      return [];
    }
    const grants = await Promise.all(stored.value.grants.map((id) => this.find(key, key.id, id)));
    return grants.flatMap((grant) => (grant === undefined ? [] : [grant.value]));
  }

  #cacheNoGrants(key: KeyRecord, grantee: string): void {
    this.#principalsWithoutGrants.set(`${cacheKeyOf(key)} ${grantee}`, true);
  }

  #get(key: AccountRegion, keyId: KeyId, id: string): Promise<StoredGrant | undefined> {
    return this.#rows.get(grantTable, grantRowId(key, keyId, id));
  }

  /** Lists grants in the order of their ids, starting after `after`. */
  async list(
    key: KeyRecord,
    after: string | undefined,
    limit: number,
    isWanted: (grant: GrantRecord) => boolean,
  ): Promise<readonly GrantRecord[]> {
    const prefix = keyPrefix(key, key.id);
    const size = Math.min(Math.max(limit, MIN_PAGE), MAX_PAGE);
    const found: GrantRecord[] = [];
    for (let from = after === undefined ? undefined : prefix + after; ; ) {
      const page = await this.#rows.scan(grantTable, prefix, {
        ...(from !== undefined && { after: from }),
        limit: size,
      });
      found.push(...page.map(({ value }) => value).filter((grant) => !grant.revoked && isWanted(grant)));
      if (page.length < size || found.length >= limit) return found.slice(0, limit);
      from = page.at(-1)?.id;
    }
  }

  /**
   * Lists the grants that a principal can retire, by `retirableOrder`. `owner` limits them to one account's
   * keys.
   */
  async listRetirable(
    region: Region,
    retirer: string,
    owner: AccountId | undefined,
    after: string | undefined,
    limit: number,
  ): Promise<readonly GrantRecord[]> {
    const all = `${region}/${retirer}/`;
    const rows = await this.#rows.scan(grantsByRetirer, owner === undefined ? all : `${all}${owner}/`, {
      ...(after !== undefined && { after: all + after }),
      limit,
    });
    const found = await Promise.all(
      rows.map(({ id }) => {
        const [account, keyId, grant] = id.slice(all.length).split('/') as [AccountId, KeyId, string];
        return this.find({ account, region }, keyId, grant);
      }),
    );
    return found.flatMap((grant) => (grant === undefined ? [] : [grant.value]));
  }

  /**
   * Returns the change that adds a grant. It also writes the key's row, which serialises changes to the key's
   * grants. Throws LimitExceededException.
   */
  async create(key: StoredKey, value: GrantRecord): Promise<RowsChange> {
    const { grants: count = 0 } = key.value;
    const grantee = granteeRowId(key.value, value.grantee);
    const [before, listed] = await Promise.all([
      this.#get(value, value.keyId, value.id),
      this.#rows.get(granteeTable, grantee),
    ]);
    const grants = listed?.value.grants ?? [];
    if (count >= MAX_PER_KEY)
      throw limitExceeded(`The key ${arnOf(key.value)} has ${MAX_PER_KEY} grants, which is the limit.`);
    if (grants.length >= MAX_PER_GRANTEE)
      throw limitExceeded(`The principal has ${MAX_PER_GRANTEE} grants of this key, which is the limit.`);
    return joinChanges(
      grantTable.upsert(grantRowId(value, value.keyId, value.id), before, value),
      granteeTable.upsert(grantee, listed, { grants: [...grants, value.id] }),
      value.retirer === undefined ? {} : grantsByRetirer.insert(retirerRowId(value, value.retirer), {}),
      putKey(key, { grants: count + 1 }),
    );
  }

  /** Returns the change that removes a revoked or retired grant. */
  async drop(key: StoredKey, grant: StoredGrant): Promise<RowsChange> {
    const { value } = grant;
    const grantee = granteeRowId(key.value, value.grantee);
    const listed = await this.#rows.get(granteeTable, grantee);
    const grants = (listed?.value.grants ?? []).filter((id) => id !== value.id);
    const gone =
      value.name === '' ? grantTable.delete(grant) : grantTable.update(grant, { ...value, revoked: true });
    return joinChanges(
      withoutRetirer(gone, value),
      granteeTable.upsert(grantee, listed, { grants }),
      putKey(key, { grants: (key.value.grants ?? 1) - 1 }),
    );
  }

  /** Returns the change that deletes all grants of a key and their index rows, when the key is destroyed. */
  async dropAll(key: KeyRecord): Promise<RowsChange> {
    const prefix = keyPrefix(key, key.id);
    return joinChanges(
      await Array.fromAsync(scanAll(this.#rows, grantTable, prefix), (grant) =>
        withoutRetirer(grantTable.delete(grant), grant.value),
      ),
      await Array.fromAsync(scanAll(this.#rows, granteeTable, prefix), granteeTable.delete),
    );
  }
}

/** Returns the sort key of a grant in ListRetirableGrants. */
export const retirableOrder = ({ account, keyId, id }: GrantRecord): string => `${account}/${keyId}/${id}`;
