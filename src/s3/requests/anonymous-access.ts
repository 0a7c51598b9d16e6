/**
 * Screens unsigned requests. A request is accepted only if the bucket policy might allow it. Other requests
 * are refused before anything is written to disk. Accepted requests are authorized like any other and written
 * to the bucket owner's audit log, which is why they are rate-limited.
 */
import type { Clock } from '@lockholm/base/clock';
import { ServiceError } from '@lockholm/base/errors';
import type { AccountId } from '@lockholm/base/ids';
import { LruCache, MIB, smallValue } from '@lockholm/base/lru-cache';
import { TokenBucket } from '@lockholm/base/scheduling/token-bucket';
import { RestXmlError } from '@lockholm/platform/api/rest-xml/error';
import { anonymous } from '@lockholm/platform/auth/anonymous';
import type { Authenticated } from '@lockholm/platform/auth/authenticator';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { accessDenied, invalidRequest, noSuchBucket } from '../errors.ts';
import { isBlocked, policyReach } from '../model/buckets/public-access.ts';
import { getBucket } from '../model/rows.ts';
import type { S3Operation } from '../operation.ts';
import { overrideParameters } from '../operations/shared/headers.ts';
import type { RequestTarget } from '../operations/shared/request.ts';

export interface AnonymousParts {
  readonly rows: Rows;
  readonly clock: Clock;
  /** The rate limit for all buckets of an account together. 0 refuses all unsigned requests. */
  readonly requestsPerSecond: () => number;
}

/** Bursts are allowed because a web page may load many objects at once. */
const BURST_SECONDS = 10;

/** Takes the place of authentication for unsigned requests. */
export class AnonymousAccess {
  readonly #parts: AnonymousParts;
  /** Keyed by account and limit. */
  readonly #allowances = new LruCache<TokenBucket>({ bytes: MIB, sizeOf: smallValue });

  constructor(parts: AnonymousParts) {
    this.#parts = parts;
  }

  /**
   * Accepts the request as anonymous, or rejects with ServiceError. An accepted request still has to be
   * authorized.
   */
  async accept(
    { createsBucket, body, action, versionAction = action }: S3Operation,
    { bucket: name, query }: RequestTarget,
  ): Promise<Authenticated> {
    if (name === '' || createsBucket) throw accessDenied('Access Denied');
    // Refuse before the bucket is read, so that the error does not reveal which buckets exist or are public.
    if (this.#parts.requestsPerSecond() === 0)
      throw accessDenied(
        'Access Denied. This server refuses unsigned requests, even for public buckets, because its setting ' +
          'anonymous-requests is 0. Sign the request, or ask the operator to raise that setting.',
      );
    // Refuse parameters that override response headers. They could make a browser run an object as a page of
    // the server's origin.
    if (overrideParameters.some((parameter) => query.has(parameter)))
      throw invalidRequest('Request specific response headers cannot be used for anonymous GET requests.');
    const { rows } = this.#parts;
    const bucket = await getBucket(rows, name);
    if (bucket === undefined) throw noSuchBucket(name);
    const { value } = bucket;
    const { isOpen, isOpenFor, isPublic } = policyReach(value);
    if (!isOpen || (isPublic && (await isBlocked('RestrictPublicBuckets', value, rows))))
      // The error includes the Region, because SDKs find the Region of a bucket by an unsigned HeadBucket.
      throw new RestXmlError(403, 'AccessDenied', 'Access Denied', {
        headers: ['x-amz-bucket-region', value.region],
      });
    // Refuse a request with an XML body now, unless the policy may allow this action. The body would be
    // parsed before authorization, which is expensive if it is large.
    if (body === 'document' && !isOpenFor(action) && !isOpenFor(versionAction))
      throw accessDenied('Access Denied');
    if (!this.#take(value.account))
      throw new ServiceError('ThrottlingException', 'Please reduce your request rate.');
    return { caller: anonymous, region: value.region, account: value.account };
  }

  #take(account: AccountId): boolean {
    const perSecond = this.#parts.requestsPerSecond();
    const now = this.#parts.clock.now();
    const key = `${account} ${perSecond}`;
    const rate = { burst: BURST_SECONDS * perSecond, perSecond };
    return this.#allowances.getOrCreate(key, () => new TokenBucket(rate)).take(now);
  }
}
