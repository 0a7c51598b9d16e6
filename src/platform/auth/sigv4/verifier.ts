/**
 * Verifies AWS Signature Version 4, which proves who sent a request and that it was not changed on the way.
 *
 * `authenticate` checks, in this order, the form of the header, the scope, the time, the signed headers, the
 * body's hash and the credential. It then recomputes the signature, and compares it in constant time. Each
 * check fails with the same error as on AWS. The engine, a separate process, derives the signing key from the
 * caller's secret. The API process caches only that key, so most requests need no call to the engine.
 */

import { createHmac, timingSafeEqual } from 'node:crypto';
import type { Caller, Signature } from '@lockholm/base/aws/call';
import { DAY_MS } from '@lockholm/base/clock';
import { accessDenied, ServiceError } from '@lockholm/base/errors';
import { HOME_REGION, parseRegion, type Region } from '@lockholm/base/ids';
import { LruCache, MIB } from '@lockholm/base/lru-cache';
import type { HttpHead } from '@lockholm/base/net/http-head';
import type {
  Authenticated,
  Authenticator,
  FormAuthenticator,
  SignedForm,
  SignedV2,
} from '../authenticator.ts';
import type { ConsoleSessions } from '../console-sessions.ts';
import { refusalOf } from '../removed-person.ts';
import { decodeSession, requireLiveSession } from '../session.ts';
import {
  InvalidSignature,
  MalformedSessionToken,
  mismatch,
  notSigned,
  SignatureMismatch,
} from '../signature-errors.ts';
import type { SignatureParts } from '../signer.ts';
import { verifyV2 } from '../sigv2.ts';
import {
  type Credential,
  incomplete,
  type ParsedAuthorization,
  parseAuthorization,
  SIGNATURE_LENGTH,
  type SignatureTerms,
  termsPrefix,
} from './authorization.ts';
import { type Collapsed, canonicalRequest, type PathStyle, stringToSign } from './canonical.ts';
import { SIGNED_CHUNKS } from './chunk-signatures.ts';
import { consoleSigningKey } from './console-keys.ts';
import { isPresigned, parsePresigned } from './presigned.ts';
import { EMPTY_HEAD, parseSignedForm } from './signed-form.ts';
import { type CredentialKind, type SigningKey, SigningKeys } from './signing-keys.ts';
import { checkSkew, type SignatureTime, signatureTime } from './time.ts';

export interface SigV4Parts extends SignatureParts {
  /** The Regions that are served. If this is absent, all Regions are served. */
  readonly regions?: ReadonlySet<string>;
  /** The accepted host names, without port. If absent, any name is accepted. */
  readonly hosts?: ReadonlySet<string>;
  /**
   * If present, a request with a session token must be signed with a session of the web console, not with an
   * STS session.
   */
  readonly consoleSessions?: ConsoleSessions;
  /** The kind of long-term credential to accept. The default is IAM's access keys. */
  readonly credentials?: CredentialKind;
}

/** The signing rules of a service. Without `presigned`, signatures in the query are refused. */
export interface SigV4Policy {
  readonly path: PathStyle;
  readonly presigned?: true;
  /** Names such as `auto`, with which a client leaves the choice of the Region to the server. */
  readonly placeholderRegions?: readonly string[];
}
export const standardPolicy: SigV4Policy = { path: 'normalised' };

/** The maximum age of a POST form's signature: seven days, as for a presigned URL. */
const MAX_FORM_AGE = 7 * DAY_MS;
const TERMINATOR = 'aws4_request';
const DATE_LENGTH = 8;
/**
 * The assumed size of a cached header. Its parts are substrings of the request head, and may keep all of it
 * in memory.
 */
const TERMS_BYTES = 24 * 1024;
/** Headers with more characters than this are not cached, so that one client cannot exhaust memory. */
const MAX_PREFIX = 1024;

/** Authenticates access keys and sessions. It holds only derived signing keys; secrets stay in the engine. */
export class SigV4Verifier implements Authenticator, FormAuthenticator {
  readonly #parts: SigV4Parts;
  readonly #policies: ReadonlyMap<string, SigV4Policy>;
  readonly #keys: SigningKeys;
  /** Parsed Authorization headers, keyed by their text before the signature. */
  readonly #terms = new LruCache<SignatureTerms>({ bytes: 64 * MIB, sizeOf: () => TERMS_BYTES });

  /** `policies` overrides `standardPolicy`, by service name. */
  constructor(parts: SigV4Parts, policies: ReadonlyMap<string, SigV4Policy> = new Map()) {
    this.#parts = parts;
    this.#policies = policies;
    this.#keys = new SigningKeys(parts.rows, parts.engine, parts.credentials);
  }

  authenticate(
    head: HttpHead,
    service: string,
    payloadHash: string,
    signedAt?: number,
  ): Authenticated | Promise<Authenticated> {
    const now = this.#parts.clock.now();
    const policy = this.#policyOf(service);
    if (policy.presigned && isPresigned(head))
      return this.#authenticateQuery(head, service, payloadHash, now, policy);
    const header = authorizationHeader(head);
    const time = signatureTime(head);
    const { terms, signature } = this.#parse(header, time !== undefined);
    if (time === undefined) throw incomplete('the signature has no time');
    const region = this.#checkScope(terms.credential, service, time, policy);
    checkSkew(time, signedAt ?? now);
    this.#checkSignedHeaders(head, terms, 'REST-HEADER');
    checkPayloadHash(head, payloadHash);
    const chunks = payloadHash.startsWith(SIGNED_CHUNKS);
    const signed: SignedRequest = {
      type: 'REST-HEADER',
      head,
      terms,
      signature,
      time,
      payloadHash,
      path: policy.path,
      chunks,
    };
    const token = head.get('x-amz-security-token');
    if (token !== undefined) return this.#authenticateSession(signed, token, region, now);
    const key = this.#keys.cached(terms.credential, now);
    if (key === undefined) return this.#load(signed, region, now);
    const sender = verifySignature(signed, key, region);
    this.#remember(terms);
    return sender;
  }

  /**
   * Authenticates an S3 POST form, whose signature may be up to seven days old. The caller must check the
   * expiration in the signed policy.
   */
  async authenticateForm(_head: HttpHead, form: SignedForm, service: string): Promise<Authenticated> {
    const now = this.#parts.clock.now();
    const { terms, signature, time } = parseSignedForm(form);
    const region = this.#checkScope(terms.credential, service, time, this.#policyOf(service));
    if (Math.abs(now - time.ms) > MAX_FORM_AGE) throw accessDenied('Request has expired');
    const signed: SignedRequest = {
      type: 'POST',
      head: EMPTY_HEAD,
      terms,
      signature,
      time,
      payloadHash: 'UNSIGNED-PAYLOAD',
      path: 'encoded-once',
      chunks: false,
      text: form.text,
    };
    if (form.token !== undefined) return this.#authenticateSession(signed, form.token, region, now);
    const key = this.#keys.cached(terms.credential, now);
    return key === undefined ? this.#load(signed, region, now) : verifySignature(signed, key, region);
  }

  async authenticateV2(head: HttpHead, signed: SignedV2, region: Region): Promise<Caller> {
    if (this.#parts.regions?.has(region) === false) throw new UnservedRegion(region);
    this.#checkHost(head);
    return verifyV2(signed, this.#parts);
  }

  #policyOf(service: string): SigV4Policy {
    return this.#policies.get(service) ?? standardPolicy;
  }

  /** Like `authenticate`, for a presigned URL. */
  #authenticateQuery(
    request: HttpHead,
    service: string,
    payloadHash: string,
    now: number,
    policy: SigV4Policy,
  ): Authenticated | Promise<Authenticated> {
    const { sessionToken, ...presigned } = parsePresigned(request, now);
    const { head, terms, time } = presigned;
    const region = this.#checkScope(terms.credential, service, time, policy);
    this.#checkSignedHeaders(head, terms, 'REST-QUERY-STRING');
    const signed: SignedRequest = {
      ...presigned,
      type: 'REST-QUERY-STRING',
      payloadHash: payloadHash || 'UNSIGNED-PAYLOAD',
      path: 'encoded-once',
      chunks: false,
    };
    if (sessionToken !== undefined) return this.#authenticateSession(signed, sessionToken, region, now);
    const key = this.#keys.cached(terms.credential, now);
    if (key === undefined) return this.#load(signed, region, now);
    return verifySignature(signed, key, region);
  }

  /** Authenticates a session. The key is derived from the claims, so a valid signature proves them too. */
  async #authenticateSession(
    signed: SignedRequest,
    token: string,
    region: Region,
    now: number,
  ): Promise<Authenticated> {
    const { credential } = signed.terms;
    const { consoleSessions } = this.#parts;
    if (consoleSessions !== undefined)
      return verifySignature(
        signed,
        await consoleSigningKey(consoleSessions, credential, signed.head),
        region,
      );
    const cached = this.#keys.cachedSession(credential, token);
    const claims = cached?.caller.session ?? decodeSession(token);
    if (claims === undefined) throw new MalformedSessionToken();
    requireLiveSession(claims, this.#parts.sessionKeys(), now);
    const key = cached ?? (await this.#keys.loadSession(credential, token, claims));
    const verify = (key: SigningKey) => verifySignature(signed, key, region);
    if (key === undefined)
      throw await refusalOf(this.#keys.loadSession(credential, token, claims, 'removed'), verify);
    const sender = verify(key);
    if (cached === undefined) this.#keys.cacheSession(credential, token, key);
    this.#remember(signed.terms);
    return sender;
  }

  /**
   * Loads a signing key that is not cached, and verifies the request. An unknown access key is rejected
   * before anything is canonicalised.
   */
  async #load(signed: SignedRequest, region: Region, now: number): Promise<Authenticated> {
    const { terms } = signed;
    const key = await this.#keys.load(terms.credential, now);
    const verify = (key: SigningKey) => verifySignature(signed, key, region);
    if (key === undefined) throw await refusalOf(this.#keys.loadRemoved(terms.credential, now), verify);
    const sender = verify(key);
    this.#keys.cache(terms.credential, key);
    this.#remember(terms);
    return sender;
  }

  /** Caches only headers with a valid signature, so that attackers cannot evict them. */
  #remember(terms: SignatureTerms): void {
    const { prefix } = terms;
    if (prefix !== undefined && prefix.length <= MAX_PREFIX && !this.#terms.has(prefix))
      this.#terms.set(prefix, terms);
  }

  #parse(header: string, dated: boolean): ParsedAuthorization {
    const prefix = termsPrefix(header);
    const terms = prefix === undefined || !dated ? undefined : this.#terms.get(prefix);
    if (terms !== undefined) return { terms, signature: header.slice(-SIGNATURE_LENGTH) };
    return parseAuthorization(header, dated);
  }

  #checkScope(credential: Credential, service: string, time: SignatureTime, policy: SigV4Policy): Region {
    const { date } = credential;
    const region = servedRegion(credential, policy, this.#parts.regions);
    const right = credential.service === service && credential.terminator === TERMINATOR;
    if (!right || !time.text.startsWith(date) || date.length !== DATE_LENGTH) {
      throw new InvalidSignature('scope', wrongScope(credential, region !== undefined, service, time));
    }
    if (region === undefined) throw new UnservedRegion(credential.regionText);
    return region;
  }

  /** Refuses unsigned headers that change a request's meaning, because a proxy may have added them. */
  #checkSignedHeaders(head: HttpHead, terms: SignatureTerms, type: Signature['type']): void {
    const signed = terms.signedHeaders;
    if (!signed.has('host')) throw notSigned("Host' or ':authority");
    for (const name of head.names) {
      if (!name.startsWith('x-amz-') || signed.has(name)) continue;
      // Allow one unsigned header in a presigned URL's request, because it only repeats what a presigned URL
      // implies.
      const isImplied = name === 'x-amz-content-sha256' && head.get(name) === 'UNSIGNED-PAYLOAD';
      if (!isImplied || type !== 'REST-QUERY-STRING') throw notSigned(name);
    }
    this.#checkHost(head);
  }

  #checkHost(head: HttpHead): void {
    if (head.repeats('host') || !this.#isAllowedHost(head.get('host') ?? '')) throw mismatch();
  }

  #isAllowedHost(host: string): boolean {
    const { hosts } = this.#parts;
    return hosts === undefined || hosts.has(host.replace(/:\d+$/, '').toLowerCase());
  }
}

/**
 * Returns the credential's Region, or undefined if it is not served. Without `regions`, all Regions are
 * served. A placeholder yields the server's default Region.
 */
export function servedRegion(
  { region, regionText }: Credential,
  { placeholderRegions }: SigV4Policy,
  regions: SigV4Parts['regions'],
): Region | undefined {
  if (region !== undefined) return regions?.has(region) === false ? undefined : region;
  const [first = HOME_REGION] = regions ?? [];
  return placeholderRegions?.includes(regionText) ? parseRegion(first) : undefined;
}

/** A request with its parsed, still unverified signature. */
interface SignedRequest {
  readonly type: Signature['type'];
  readonly head: HttpHead;
  readonly terms: SignatureTerms;
  readonly signature: string;
  readonly time: SignatureTime;
  readonly payloadHash: string;
  readonly path: PathStyle;
  /** The chunks of the body are signed too. */
  readonly chunks: boolean;
  /** The text that was signed instead of the request. */
  readonly text?: string;
}

function senderOf(signed: SignedRequest, { key, caller }: SigningKey, region: Region): Authenticated {
  const { type, terms, signature, time, payloadHash, chunks } = signed;
  const hasPlaceholderRegion = terms.credential.region === undefined;
  const sender = {
    caller,
    region,
    ...(hasPlaceholderRegion && { hasPlaceholderRegion }),
    signature: { type, time: time.ms, payloadHash },
  };
  if (!chunks) return sender;
  return { ...sender, chunkSeed: { key, signature, time: time.text, scope: terms.credential.scope } };
}

/** Returns the sender if the signature is valid, and throws InvalidSignatureException otherwise. */
function verifySignature(signed: SignedRequest, key: SigningKey, region: Region): Authenticated {
  const matches = (collapsed?: Collapsed): boolean =>
    signatureMatches(key, textToSign(signed, collapsed), signed.signature);
  // SDKs differ in whether they collapse tabs in header values, so try both forms.
  if (matches() || (signed.head.values.some(hasTab) && matches('spaces')))
    return senderOf(signed, key, region);
  const { head, terms, path, payloadHash, text } = signed;
  if (text !== undefined) throw new SignatureMismatch({ stringToSign: text });
  const request = Buffer.from(canonicalRequest(head, terms, path, payloadHash), 'latin1').toString();
  throw new SignatureMismatch({ stringToSign: textToSign(signed), canonicalRequest: request });
}

const hasTab = (value: string): boolean => value.includes('\t');

function textToSign(signed: SignedRequest, collapsed?: Collapsed): string {
  const { head, terms, time, payloadHash, path, text } = signed;
  if (text !== undefined) return text;
  const request = canonicalRequest(head, terms, path, payloadHash, collapsed);
  return stringToSign(time.text, terms.credential.scope, request);
}

const invalidRegion = (regionText: string): string =>
  `Credential should be scoped to a valid region, not '${regionText}'.`;

/** Thrown if only the scope's Region is wrong. S3 clients retry if the response names the right one. */
export class UnservedRegion extends InvalidSignature {
  readonly requestedRegion: string;
  constructor(requestedRegion: string) {
    super('scope', invalidRegion(requestedRegion));
    this.requestedRegion = requestedRegion;
  }
}

/** Lists all problems with a scope in one message, as AWS does. */
function wrongScope(credential: Credential, served: boolean, service: string, time: SignatureTime): string {
  const { regionText, terminator, date } = credential;
  const day = time.text.slice(0, DATE_LENGTH);
  const wrong: string[] = [];
  if (!served) wrong.push(`${invalidRegion(regionText)} `);
  if (credential.service !== service) {
    wrong.push(`Credential should be scoped to correct service: '${service}'. `);
  }
  if (terminator !== TERMINATOR) {
    wrong.push(`Credential should be scoped with a valid terminator: '${TERMINATOR}', not '${terminator}'. `);
  }
  if (date !== day) {
    wrong.push(
      'Date in Credential scope does not match YYYYMMDD from ISO-8601 version of date from HTTP: ' +
        `'${date}' != '${day}', from '${time.text}'. `,
    );
  }
  return wrong.join('').trimEnd();
}

/**
 * Returns the Authorization header. Throws ServiceError if it is missing or repeated, or the query is signed
 * too.
 */
export function authorizationHeader(head: HttpHead): string {
  const header = head.get('authorization');
  if (header === undefined || !header.startsWith('AWS4-')) {
    throw new ServiceError('MissingAuthenticationTokenException', 'Missing Authentication Token');
  }
  if (head.repeats('authorization')) throw incomplete('The request has more than one Authorization header.');
  if (head.query !== '' && /(?:^|&)X-Amz-Algorithm=/.test(head.query)) {
    throw new InvalidSignature(
      'ambiguous',
      "Found both 'X-Amz-Algorithm' as a query-string param and 'Authorization' as HTTP header.",
    );
  }
  return header;
}

/**
 * Throws InvalidSignatureException if `x-amz-content-sha256` is present and differs from `payloadHash`. For a
 * body that was hashed, this also refuses UNSIGNED-PAYLOAD and STREAMING-...
 */
export function checkPayloadHash(head: HttpHead, payloadHash: string): void {
  const declared = head.get('x-amz-content-sha256');
  if (declared !== undefined && declared !== payloadHash) throw mismatch();
}

const expected = Buffer.alloc(SIGNATURE_LENGTH);
const given = Buffer.alloc(SIGNATURE_LENGTH);

function signatureMatches({ key }: SigningKey, text: string, signature: string): boolean {
  const isWhole = signature.length === SIGNATURE_LENGTH;
  expected.write(createHmac('sha256', key).update(text).digest('hex'), 'latin1');
  given.write(isWhole ? signature : '', 'latin1');
  return timingSafeEqual(expected, given) && isWhole;
}
