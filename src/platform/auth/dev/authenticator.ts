/**
 * Authenticates requests on a `--dev` server: any signature is accepted, and the access key id alone
 * identifies the caller. Policies, the expiry of sessions and presigned URLs, and payload hashes are still
 * enforced.
 */

import type { Caller, Signature } from '@lockholm/base/aws/call';
import type { Clock } from '@lockholm/base/clock';
import { type AccountId, FIRST_ACCOUNT, parseAccountId, type Region, rootArn } from '@lockholm/base/ids';
import { LruCache, MIB, smallValue } from '@lockholm/base/lru-cache';
import type { HttpHead } from '@lockholm/base/net/http-head';
import type { ApiProcessRows } from '../../database/rows-contract.ts';
import { accessKeyTable, SESSION_ID_PREFIX } from '../access-keys.ts';
import type {
  Authenticated,
  Authenticator,
  FormAuthenticator,
  SignedForm,
  SignedV2,
} from '../authenticator.ts';
import { wasDeleted } from '../deleted-access-keys.ts';
import { decodeSession, requireLiveSession, type SessionKeys } from '../session.ts';
import { unrecognized } from '../signature-errors.ts';
import { findKeySigner, findSessionSigner } from '../signer.ts';
import { type Credential, parseAuthorization } from '../sigv4/authorization.ts';
import { ANY_SIGNATURE, SIGNED_CHUNKS } from '../sigv4/chunk-signatures.ts';
import { isPresigned, parsePresigned } from '../sigv4/presigned.ts';
import { parseSignedForm } from '../sigv4/signed-form.ts';
import { signatureTime } from '../sigv4/time.ts';
import {
  authorizationHeader,
  checkPayloadHash,
  type SigV4Policy,
  servedRegion,
  standardPolicy,
  UnservedRegion,
} from '../sigv4/verifier.ts';

export interface DevParts {
  readonly rows: ApiProcessRows;
  readonly clock: Clock;
  readonly sessionKeys: () => SessionKeys;
  /** The Regions that are served. If this is absent, all Regions are served. */
  readonly regions?: ReadonlySet<string>;
  /** Creates an account that does not exist yet. */
  readonly ensureAccount: (id: AccountId) => Promise<void>;
}

/** Matches the access key ids that may be written to the audit log. */
const ACCESS_KEY_ID = /^\w{1,128}$/;

/** Resolves an access key id to a session, a stored access key or an account's root, in that order. */
export class DevAuthenticator implements Authenticator, FormAuthenticator {
  readonly #parts: DevParts;
  readonly #policies: ReadonlyMap<string, SigV4Policy>;
  /**
   * Ids such as `test` that were never issued, each with the generation of the table of access keys at that
   * time. The row cache holds no missing rows, so each call with such an id would otherwise read the database
   * twice. Issuing the id changes the table, which invalidates the entry.
   */
  readonly #neverIssued = new LruCache<number>({ bytes: MIB, sizeOf: smallValue });

  /** `policies` overrides `standardPolicy`, by service name. */
  constructor(parts: DevParts, policies: ReadonlyMap<string, SigV4Policy>) {
    this.#parts = parts;
    this.#policies = policies;
  }

  async authenticate(head: HttpHead, service: string, payloadHash: string): Promise<Authenticated> {
    const policy = this.#policies.get(service) ?? standardPolicy;
    const { credential, token, signature } = this.#claimed(head, policy, payloadHash);
    const region = servedRegion(credential, policy, this.#parts.regions);
    if (region === undefined) throw new UnservedRegion(credential.regionText);
    const caller = await this.#callerOf(credential.accessKeyId, token);
    return {
      caller,
      region,
      hasPlaceholderRegion: credential.region === undefined,
      signature,
      ...(payloadHash.startsWith(SIGNED_CHUNKS) && { chunkSeed: ANY_SIGNATURE }),
    };
  }

  async authenticateForm(_head: HttpHead, form: SignedForm, service: string): Promise<Authenticated> {
    const { terms, time } = parseSignedForm(form);
    const { credential } = terms;
    const signature: Signature = { type: 'POST', time: time.ms, payloadHash: 'UNSIGNED-PAYLOAD' };
    const region = servedRegion(
      credential,
      this.#policies.get(service) ?? standardPolicy,
      this.#parts.regions,
    );
    if (region === undefined) throw new UnservedRegion(credential.regionText);
    const caller = await this.#callerOf(credential.accessKeyId, form.token);
    return { caller, region, hasPlaceholderRegion: credential.region === undefined, signature };
  }

  async authenticateV2(_head: HttpHead, { accessKeyId, token }: SignedV2, region: Region): Promise<Caller> {
    if (this.#parts.regions?.has(region) === false) throw new UnservedRegion(region);
    return this.#callerOf(accessKeyId, token);
  }

  /**
   * Returns the credential, session token and signature from the request's headers or query, without
   * verifying them.
   */
  #claimed(
    head: HttpHead,
    policy: SigV4Policy,
    payloadHash: string,
  ): { readonly credential: Credential; readonly token: string | undefined; readonly signature: Signature } {
    if (policy.presigned && isPresigned(head)) {
      const { terms, time, sessionToken } = parsePresigned(head, this.#parts.clock.now());
      const signature: Signature = { type: 'REST-QUERY-STRING', time: time.ms, payloadHash };
      return { credential: terms.credential, signature, token: sessionToken };
    }
    const { terms } = parseAuthorization(authorizationHeader(head), true);
    checkPayloadHash(head, payloadHash);
    const time = signatureTime(head)?.ms ?? this.#parts.clock.now();
    const signature: Signature = { type: 'REST-HEADER', time, payloadHash };
    return { credential: terms.credential, signature, token: head.get('x-amz-security-token') };
  }

  async #callerOf(accessKeyId: string, token: string | undefined): Promise<Caller> {
    return (
      (token === undefined ? undefined : await this.#sessionOf(accessKeyId, token)) ??
      (await this.#ownerOf(accessKeyId)) ??
      this.#rootOf(accessKeyId)
    );
  }

  /**
   * Returns the caller of a session. Returns undefined for a session token in another format, because clients
   * that are configured for other emulators send `test`.
   */
  async #sessionOf(accessKeyId: string, token: string): Promise<Caller | undefined> {
    const claims = decodeSession(token);
    if (claims?.accessKeyId !== accessKeyId) return undefined;
    const signer = await findSessionSigner(accessKeyId, claims, this.#parts.rows);
    if (signer === undefined) throw unrecognized();
    requireLiveSession(claims, this.#parts.sessionKeys(), this.#parts.clock.now());
    return signer.caller;
  }

  /** Returns undefined for an id that this server has never issued. */
  async #ownerOf(accessKeyId: string): Promise<Caller | undefined> {
    const { rows } = this.#parts;
    if (!ACCESS_KEY_ID.test(accessKeyId)) return undefined;
    const generation = rows.generationOf(accessKeyTable);
    if (this.#neverIssued.get(accessKeyId) === generation) return undefined;
    const key = await rows.get(accessKeyTable, accessKeyId);
    const wasIssued =
      key !== undefined || accessKeyId.startsWith(SESSION_ID_PREFIX) || (await wasDeleted(rows, accessKeyId));
    if (!wasIssued) {
      this.#neverIssued.set(accessKeyId, generation);
      return undefined;
    }
    const signer = key && (await findKeySigner(key, rows));
    if (signer === undefined) throw unrecognized();
    return signer.caller;
  }

  /**
   * A twelve-digit id selects the root of that account. Any other id, such as `test`, selects the first
   * account.
   */
  async #rootOf(accessKeyId: string): Promise<Caller> {
    const account = parseAccountId(accessKeyId) ?? FIRST_ACCOUNT;
    await this.#parts.ensureAccount(account);
    const id = ACCESS_KEY_ID.test(accessKeyId) ? { accessKeyId } : {};
    return { type: 'Root', account, arn: rootArn(account), principalId: account, ...id };
  }
}
