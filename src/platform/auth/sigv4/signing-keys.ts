/**
 * Caches the daily signing keys of Signature Version 4, which the engine process derives from access key
 * secrets. A key enters the main cache only after it has verified a signature, so unauthenticated clients
 * cannot evict keys in use. It is dropped at the end of the day, or when the access key's database row
 * changes.
 *
 * An attacker who knows an access key id can invent Regions, and each needs its own key. Derivation is
 * therefore rate-limited for scopes (combinations of access key, Region and service) that have not had a
 * valid signature.
 */

import { createSecretKey, type KeyObject } from 'node:crypto';
import type { SessionClaims } from '@lockholm/base/aws/call';
import { DAY_MS } from '@lockholm/base/clock';
import { ServiceError } from '@lockholm/base/errors';
import { LruCache, MIB, smallValue } from '@lockholm/base/lru-cache';
import { TokenBucket } from '@lockholm/base/scheduling/token-bucket';
import { type Binding, encodeBinding } from '@lockholm/keys/engine/protocol/binding';
import type { Engine } from '@lockholm/keys/engine/protocol/messages';
import type { Rows, Stored } from '../../database/rows-contract.ts';
import type { Table } from '../../database/table.ts';
import { type AccessKey, accessKeyBinding, accessKeyTable } from '../access-keys.ts';
import { accountTable } from '../accounts.ts';
import { userOrRoleTable, userTable } from '../directory/entity.ts';
import { personTable } from '../people.ts';
import { claimsBytes } from '../session.ts';
import { findKeySigner, findRemovedKeySigner, findSessionSigner, type Signer } from '../signer.ts';
import type { Credential } from './authorization.ts';
import { SKEW_MS } from './time.ts';

export interface SigningKey extends Signer {
  /** The MAC of the access key's row; empty for a session. */
  readonly rowMac: string;
  readonly key: KeyObject;
}

/** A stored credential. `token` is its encrypted secret, which only the engine can decrypt. */
export type CredentialRow = Pick<AccessKey, 'token' | 'user'> & Partial<Pick<AccessKey, 'status'>>;

/**
 * The long-term credentials that a verifier accepts, by access key id. A verifier accepts only one kind, such
 * as IAM's access keys.
 */
export interface CredentialKind<Row extends CredentialRow = CredentialRow> {
  readonly table: Table<Row>;
  /** Returns the context without which the credential's secret cannot be decrypted. */
  binding(accessKeyId: string, row: Row): Binding;
  /** Finds the credential's owner. Resolves with undefined if the credential may not sign. */
  findSigner(row: Stored<Row>, rows: Rows): Promise<Signer | undefined>;
  /** Finds the owner only if the credential has ended because its single sign-on (SSO) user was removed. */
  findRemovedSigner?(row: Stored<Row>, rows: Rows): Promise<Signer | undefined>;
}

const accessKeys: CredentialKind<AccessKey> = {
  table: accessKeyTable,
  binding: accessKeyBinding,
  findSigner: findKeySigner,
  findRemovedSigner: findRemovedKeySigner,
};

/**
 * Estimates the bytes of a cache entry. The estimate grows with `caller`, the signer's identity, because a
 * session's claims can be large. That identity is cached in two more forms: as a principal, and as text for
 * audit events.
 */
const sizeOf = ({ caller }: SigningKey): number => 1024 + 8 * JSON.stringify(caller).length;
/** The rate limit for new scopes, per access key. The burst covers every AWS Region for a few services. */
const NEW_SCOPES = { burst: 100, perSecond: 2 } as const;

/**
 * Loads and caches signing keys. Callers try `cached`, fall back to `load`, and call `cache` once the key has
 * verified a signature.
 */
export class SigningKeys {
  readonly #rows: Rows;
  readonly #engine: Engine;
  readonly #kind: CredentialKind;
  readonly #keys = new LruCache<SigningKey>({ bytes: 12 * MIB, sizeOf });
  /** Derived keys that have not verified a signature yet. */
  readonly #unverified = new LruCache<SigningKey>({ bytes: 2 * MIB, sizeOf });
  /** Keys of sessions that have verified a signature, by credential scope and session token. */
  readonly #sessions = new LruCache<SigningKey>({ bytes: 24 * MIB, sizeOf });
  readonly #deriving = new Map<string, Promise<SigningKey | undefined>>();
  /** The scopes (access key, Region and service) that have had a valid signature on any day. */
  readonly #scopes = new LruCache<true>({ bytes: MIB, sizeOf: smallValue });
  /** Rate limiters for new scopes, by access key id. */
  readonly #limiters = new LruCache<TokenBucket>({ bytes: MIB, sizeOf: smallValue });
  /** The end of the day for which the keys are valid. All are dropped then. */
  #expiry = 0;

  constructor(rows: Rows, engine: Engine, kind: CredentialKind = accessKeys) {
    this.#kind = kind;
    this.#rows = rows;
    this.#engine = engine;
  }

  /** Returns the cached key, or undefined if it is missing or stale. */
  cached(credential: Credential, now: number): SigningKey | undefined {
    if (now > this.#expiry) this.#expireAll(now);
    const known = this.#keys.get(credential.text);
    if (known === undefined) return undefined;
    const row = this.#rows.peek(this.#kind.table, credential.accessKeyId);
    if (row?.mac === known.rowMac && this.#userIsSame(row.value, known)) return known;
    this.#keys.delete(credential.text);
    return undefined;
  }

  /** The cached caller is stale if its user was renamed, which changes the ARN, or deleted. */
  #userIsSame({ user }: CredentialRow, { userMac }: SigningKey): boolean {
    return user === undefined || this.#rows.peek(userTable, user)?.mac === userMac;
  }

  #expireAll(now: number): void {
    this.#keys.clear();
    this.#unverified.clear();
    this.#sessions.clear();
    this.#expiry = endOfDay(now);
  }

  /**
   * Returns the signing key, or undefined if no active access key has this id. Rejects with
   * ThrottlingException if the access key exceeds the rate limit for new scopes.
   */
  async load(credential: Credential, now: number): Promise<SigningKey | undefined> {
    const { accessKeyId, text } = credential;
    const row = await this.#rows.get(this.#kind.table, accessKeyId);
    if (row === undefined || row.value.status === 'Inactive') return undefined;
    const unverified = this.#unverified.get(text);
    if (unverified?.rowMac === row.mac && this.#userIsSame(row.value, unverified)) return unverified;
    const name = `${text} ${row.mac}`;
    const running = this.#deriving.get(name);
    if (running !== undefined) return running;
    if (!this.#mayDerive(credential, now)) throw tooManyScopes();
    const deriving = this.#derive(credential, row).finally(() => this.#deriving.delete(name));
    this.#deriving.set(name, deriving);
    return deriving;
  }

  /** Moves a key to the main cache. The key MUST have verified a signature. */
  cache(credential: Credential, key: SigningKey): void {
    this.#keys.set(credential.text, key);
    this.#unverified.delete(credential.text);
    this.#scopes.set(scopeOf(credential), true);
  }

  /** Derives a signing key. Resolves with undefined if the access key's user was deleted. */
  async #derive(credential: Credential, row: Stored<CredentialRow>): Promise<SigningKey | undefined> {
    const signer = await this.#kind.findSigner(row, this.#rows);
    if (signer === undefined) return undefined;
    const made = await this.#keyOf(credential, row, signer);
    this.#unverified.set(credential.text, made);
    return made;
  }

  /**
   * Returns the signing key for an inactive access key of a removed SSO user. The request MUST be refused.
   * The key is never cached, and serves only to verify that the removed user signed the request.
   */
  async loadRemoved(credential: Credential, now: number): Promise<SigningKey | undefined> {
    const row = await this.#rows.get(this.#kind.table, credential.accessKeyId);
    const signer = row && (await this.#kind.findRemovedSigner?.(row, this.#rows));
    if (row === undefined || signer === undefined || !this.#mayDerive(credential, now)) return undefined;
    return this.#keyOf(credential, row, signer);
  }

  async #keyOf(credential: Credential, row: Stored<CredentialRow>, signer: Signer): Promise<SigningKey> {
    const { accessKeyId, date, regionText: region, service } = credential;
    const binding = encodeBinding(this.#kind.binding(accessKeyId, row.value));
    const token = Buffer.from(row.value.token, 'base64');
    const reply = await this.#engine.call('signingKey', { binding, token, date, region, service });
    const key = createSecretKey(reply.key);
    reply.key.fill(0);
    return { rowMac: row.mac, key, ...signer };
  }

  /**
   * Returns the cached key of a session, unless its account, SSO user (person), IAM role or IAM user has
   * changed.
   */
  cachedSession(credential: Credential, token: string): SigningKey | undefined {
    const known = this.#sessions.get(`${credential.text} ${token}`);
    if (known === undefined || this.#rows.peek(accountTable, known.caller.account)?.mac !== known.accountMac)
      return undefined;
    const { personRow } = known;
    if (personRow && this.#rows.peek(personTable, personRow.id)?.mac !== personRow.mac) return undefined;
    const source = known.caller.session?.source ?? '';
    const isSame = source === '' || this.#rows.peek(userOrRoleTable, source)?.mac === known.userMac;
    return isSame ? known : undefined;
  }

  cacheSession(credential: Credential, token: string, key: SigningKey): void {
    this.#sessions.set(`${credential.text} ${token}`, key);
  }

  /**
   * Derives a session's signing key from its token, which has these claims. Resolves with undefined if the
   * token belongs to another access key, or if its role or user was deleted. If `wanted` is `removed`, it
   * finds only the sessions of removed SSO users.
   */
  async loadSession(
    credential: Credential,
    token: string,
    claims: SessionClaims,
    wanted: 'valid' | 'removed' = 'valid',
  ): Promise<SigningKey | undefined> {
    const signer = await findSessionSigner(credential.accessKeyId, claims, this.#rows, wanted);
    if (signer === undefined) return undefined;
    const { date, regionText: region, service } = credential;
    const reply = await this.#engine.call('sessionSigningKey', {
      keyId: claims.key,
      claims: claimsBytes(token),
      date,
      region,
      service,
    });
    const key = createSecretKey(reply.key);
    reply.key.fill(0);
    return { rowMac: '', key, ...signer };
  }

  /**
   * Applies the rate limit for new scopes. Scopes that have had a valid signature are always allowed, even if
   * an attacker has used up the limit.
   */
  #mayDerive(credential: Credential, now: number): boolean {
    if (this.#scopes.get(scopeOf(credential)) !== undefined) return true;
    return this.#limiters.getOrCreate(credential.accessKeyId, () => new TokenBucket(NEW_SCOPES)).take(now);
  }
}

/** Returns when signatures of the current day can no longer be valid. */
const endOfDay = (now: number): number => now - ((now - SKEW_MS) % DAY_MS) + DAY_MS;

const scopeOf = ({ accessKeyId, regionText, service }: Credential): string =>
  `${accessKeyId}/${regionText}/${service}`;

const tooManyScopes = (): ServiceError =>
  new ServiceError('ThrottlingException', 'Too many Regions are being used for the first time. Try again.');
