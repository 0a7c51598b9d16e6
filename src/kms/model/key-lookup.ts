/**
 * Parses the KeyId of a request (a key id, key ARN, alias name or alias ARN), and reads keys from the
 * database.
 */

import type { Call } from '@lockholm/base/aws/call';
import { deniedOrMissing } from '@lockholm/base/errors';
import {
  type AccountRegion,
  type AliasName,
  accountRegionPrefix,
  aliasArn,
  type KeyId,
  keyArn,
  PARTITION,
  parseAccountId,
  parseAliasName,
  parseArn,
  parseKeyId,
  parseKmsArn,
} from '@lockholm/base/ids';
import type { MaybePromise } from '@lockholm/base/scheduling/maybe-promise';
import type { Rows, Stored } from '@lockholm/platform/database/rows-contract';
import { scanPages } from '@lockholm/platform/database/scan-all';
import { invalidArn, notFound } from '../errors.ts';
import type { Aliases } from './aliases.ts';
import type { AnyKeyStore } from './cloudhsm-key-store.ts';
import { type KeyRecord, keyRowId, keyTable, storeIdOf } from './key.ts';
import type { KeyStores } from './key-store-lookup.ts';

/** Keys are listed this many at a time, because a key's policy and tags can have tens of kilobytes. */
const LIST_BATCH = 50;

/** The forms of KeyId that an operation accepts. `any` includes alias names and alias ARNs. */
export type KeyForms = 'any' | 'id-or-arn';

/** A parsed KeyId. The key or alias may not exist. */
export type KeyName = { readonly accountRegion: AccountRegion; readonly arn: string } & (
  | { readonly kind: 'key'; readonly id: KeyId }
  | { readonly kind: 'alias'; readonly alias: AliasName }
);

/** A key's database row, with the current record of its custom key store if it has one. */
export type StoredKey = Stored<KeyRecord> & { readonly store?: AnyKeyStore };

/**
 * Parses a KeyId without looking it up. Throws the same errors as AWS, in the same order: for the form of the
 * ARN, its Region, its account, then its resource.
 */
export function parseKeyName(
  text: string,
  call: Pick<Call, 'account' | 'region' | 'caller' | 'operation'>,
  forms: KeyForms,
): KeyName {
  const { account, region } = call;
  if (!text.startsWith('arn:')) return parseResource(text, { account, region }, forms, `'${text}'`);
  const arn = parseArn(text);
  if (arn?.partition !== PARTITION || arn.service !== 'kms' || arn.region === '')
    throw notFound(`Invalid arn ${text}`);
  if (arn.region !== region) throw notFound(`Invalid arn ${arn.region}`);
  const owner = parseAccountId(arn.account);
  if (owner === undefined) throw deniedOrMissing(call.caller.arn, `kms:${call.operation}`, UNNAMED_KEY);
  const { resource } = arn;
  if (resource.startsWith('alias/'))
    return parseResource(resource, { account: owner, region }, forms, resource);
  if (!resource.startsWith('key/')) throw notFound(`Invalid arn ${text}`);
  const id = resource.slice('key/'.length);
  return parseResource(id, { account: owner, region }, forms, id);
}

/** Parses a key id or an alias name. `shown` is the text that the error quotes if it is malformed. */
function parseResource(
  resource: string,
  accountRegion: AccountRegion,
  forms: KeyForms,
  shown: string,
): KeyName {
  const id = parseKeyId(resource);
  if (id !== undefined) return { kind: 'key', accountRegion, id, arn: keyArn(accountRegion, id) };
  // An alias gets InvalidArnException here, because Terraform would take NotFoundException to mean that the
  // key is gone.
  if (forms === 'id-or-arn' && resource.startsWith('alias/'))
    throw invalidArn('Key Aliases are not supported for this operation.');
  const alias = parseAliasName(resource);
  if (alias !== undefined)
    return { kind: 'alias', accountRegion, alias, arn: aliasArn(accountRegion, alias) };
  throw notFound(`Invalid keyId ${shown}`);
}

/** The phrase that replaces the ARN of another account's key in an AccessDenied message. */
export const UNNAMED_KEY = 'this resource';

/** Returns the key that an ARN names, in any account and Region. */
export async function readKey(rows: Rows, arn: string): Promise<Stored<KeyRecord> | undefined> {
  const place = parseKmsArn(arn);
  const id = place && parseKeyId(place.resource.replace(/^key\//, ''));
  return place && id && rows.get(keyTable, keyRowId(place, id));
}

/** Reads keys, synchronously if their rows are cached. */
export class Keys {
  readonly #rows: Rows;
  readonly #aliases: Aliases;
  readonly #keyStores: KeyStores;

  constructor(rows: Rows, aliases: Aliases, keyStores: KeyStores) {
    this.#rows = rows;
    this.#aliases = aliases;
    this.#keyStores = keyStores;
  }

  get(accountRegion: AccountRegion, id: KeyId): MaybePromise<StoredKey | undefined> {
    const rowId = keyRowId(accountRegion, id);
    const cached = this.#rows.peek(keyTable, rowId);
    if (cached !== undefined) return this.withStore(cached);
    return this.#rows.get(keyTable, rowId).then((stored) => stored && this.withStore(stored));
  }

  /** Attaches the key's custom key store, if it has one. */
  withStore(stored: StoredKey): MaybePromise<StoredKey> {
    const key = stored.value;
    const id = storeIdOf(key);
    if (id === undefined) return stored;
    const joined = (store: { readonly value: AnyKeyStore } | undefined): StoredKey =>
      store === undefined ? stored : { ...stored, store: store.value };
    const store = key.inStore ? this.#keyStores.get(key, id) : this.#keyStores.getExternal(key, id);
    return store instanceof Promise ? store.then(joined) : joined(store);
  }

  find(name: KeyName): MaybePromise<StoredKey | undefined> {
    if (name.kind === 'key') return this.get(name.accountRegion, name.id);
    const alias = this.#aliases.find(name.accountRegion, name.alias);
    if (!(alias instanceof Promise)) return alias && this.get(name.accountRegion, alias.value.target);
    return alias.then((found) => found && this.get(name.accountRegion, found.value.target));
  }

  /** Yields keys in byte order of their ids, starting after `after`. It reads at most `batch` at a time. */
  list(accountRegion: AccountRegion, after: string | undefined, batch: number): AsyncGenerator<StoredKey> {
    const prefix = accountRegionPrefix(accountRegion);
    const start = after === undefined ? {} : { after: prefix + after };
    return scanPages(
      (options) => this.#rows.scan(keyTable, prefix, { ...start, ...options }),
      Math.min(batch, LIST_BATCH),
    );
  }
}
