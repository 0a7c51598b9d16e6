/**
 * Reads the Object Lock settings and the tags of an object version at the source of a migration.
 *
 * S3 silently omits their headers if the caller lacks the permission to read them. So a missing header counts
 * as "not set" only after a separate request has shown that the caller has that permission.
 */
import type { IncomingHttpHeaders } from 'node:http';
import { parseXml, type XmlNode } from '../../../server/platform/api/rest-xml/xml.ts';
import type { BucketConnection, ReadRequest } from './connection.ts';
import { isTransient, RequestError, throwIfFatal } from './errors.ts';
import { type ListedVersion, NULL_VERSION } from './page.ts';

export const LOCK_MODE = 'x-amz-object-lock-mode';
export const LOCK_UNTIL = 'x-amz-object-lock-retain-until-date';
export const LEGAL_HOLD = 'x-amz-object-lock-legal-hold';

export interface VersionLock {
  /** The retention, unless it has ended. `until` is in milliseconds since the epoch. */
  readonly retention: { readonly mode: string; readonly until: number } | undefined;
  readonly isHeld: boolean;
}

/** The part of a request that selects one version. */
export type VersionAddress = Required<Omit<ReadRequest, 'method'>>;

/**
 * Returns the request fields that select a version. If the current version has the ID `null`, the request
 * omits the ID, because stores without versioning reject version IDs. If-Match ensures that it is still the
 * version that was listed.
 */
export function addressOf(key: string, { id, etag }: ListedVersion, isCurrent: boolean): VersionAddress {
  const query = id === NULL_VERSION && isCurrent ? {} : { versionId: id };
  return { key, query, headers: etag === undefined ? {} : { 'if-match': etag } };
}

/** Returns the headers of a version. Rejects with RequestError. */
export async function head(
  connection: Pick<BucketConnection, 'retry' | 'open'>,
  address: Omit<ReadRequest, 'method'>,
): Promise<IncomingHttpHeaders> {
  const reply = await connection.retry(() => connection.open({ method: 'HEAD', ...address }));
  return reply.resume().headers;
}

/** Returns the lock that the headers of a version state. */
export function lockOf(headers: IncomingHttpHeaders): VersionLock {
  const mode = headers[LOCK_MODE];
  const until = Date.parse(String(headers[LOCK_UNTIL]));
  if (mode !== undefined && Number.isNaN(until)) throw new RequestError('source', 200, 'InvalidRetention');
  const isRetained = typeof mode === 'string' && until > Date.now();
  return { retention: isRetained ? { mode, until } : undefined, isHeld: headers[LEGAL_HOLD] === 'ON' };
}

/** Returns each tag of a `Tagging` document as `key=value`, URI-encoded. */
export const tagsOf = (tagging: XmlNode): readonly string[] =>
  (tagging.one('TagSet')?.all('Tag') ?? []).map((tag) =>
    ['Key', 'Value'].map((name) => encodeURIComponent(tag.one(name)?.text ?? '')).join('='),
  );

/** Whether a store's error means that something is not configured, or that the store has no such feature. */
export function meansAbsent(error: unknown): boolean {
  if (!(error instanceof RequestError) || isTransient(error)) return false;
  throwIfFatal(error);
  return [400, 404, 405, 501].includes(error.status);
}

/** Reads locks and tags from one source bucket. */
export class VersionDetails {
  readonly #source: BucketConnection;
  /** Whether the bucket has Object Lock. */
  readonly hasLocks: boolean;
  /**
   * Whether the permission to read tags is confirmed. Current objects and versions need different
   * permissions.
   */
  readonly #mayReadTags = { current: false, version: false };

  private constructor(source: BucketConnection, hasLocks: boolean) {
    this.#source = source;
    this.hasLocks = hasLocks;
  }

  static async open(source: BucketConnection): Promise<VersionDetails> {
    try {
      const configuration = await source.fetch({ method: 'GET', query: { 'object-lock': '' } });
      return new VersionDetails(source, configuration.includes('>Enabled<'));
    } catch (error) {
      if (meansAbsent(error)) return new VersionDetails(source, false);
      throw error;
    }
  }

  /** Returns the lock of a version with these headers. Rejects if the caller may not read it. */
  async readLock(address: VersionAddress, headers: IncomingHttpHeaders): Promise<VersionLock> {
    if (this.hasLocks && headers[LOCK_MODE] === undefined)
      await this.#requirePermission(address, 'retention');
    if (this.hasLocks && headers[LEGAL_HOLD] === undefined)
      await this.#requirePermission(address, 'legal-hold');
    return lockOf(headers);
  }

  /**
   * Returns the tags of a version in the form of `x-amz-tagging`. Rejects if the caller may not read them.
   */
  async readTags(address: VersionAddress, headers: IncomingHttpHeaders): Promise<string | undefined> {
    const { key, query } = address;
    if (!(Number(headers['x-amz-tagging-count']) > 0)) {
      const kind = query.versionId === undefined ? 'current' : 'version';
      if (!this.#mayReadTags[kind]) await this.#requirePermission(address, 'tagging');
      this.#mayReadTags[kind] = true;
      return undefined;
    }
    const body = await this.#source.fetch({ method: 'GET', key, query: { ...query, tagging: '' } });
    try {
      return tagsOf(parseXml(body, 'Tagging')).join('&');
    } catch {
      throw new RequestError('source', 200, 'MalformedTags');
    }
  }

  async #requirePermission({ key, query }: VersionAddress, subresource: string): Promise<void> {
    try {
      await this.#source.fetchSubresource({ method: 'GET', key, query: { ...query, [subresource]: '' } });
    } catch (error) {
      if (!meansAbsent(error)) throw error;
    }
  }
}
