/**
 * Compares the details of a copied object version that listings do not show, and that can change after the
 * copy: its encryption, its tags, its Object Lock settings and its ACL.
 *
 * Encryption, tags and locks are updated at the destination, but a retention period is never shortened, and a
 * legal hold is never removed. After the bucket's cutover, when applications use it, differences are only
 * reported.
 */
import { hash } from 'node:crypto';
import {
  parseXml,
  writeXml,
  type XmlElement,
  type XmlNode,
} from '../../../server/platform/api/rest-xml/xml.ts';
import type { IsSameKey } from '../contract.ts';
import { pairsOf } from './compare.ts';
import type { BucketConnection, OpenJob, ReadRequest } from './connection.ts';
import { rewindMark } from './deletions.ts';
import {
  addressOf,
  head,
  lockOf,
  meansAbsent,
  tagsOf,
  type VersionAddress,
  type VersionDetails,
} from './details.ts';
import {
  type Cause,
  isDeleted,
  isTransient,
  Obstacle,
  RequestError,
  reportCause,
  throwIfFatal,
} from './errors.ts';
import { encryptionUpdateOf, hasSameEncryption } from './headers.ts';
import type { KeyPlan } from './plan.ts';

type Reader = Pick<BucketConnection, 'fetchSubresource'>;

/** Compares and updates the encryption, tags, locks and ACLs of the copies in one bucket. */
export class DetailComparison {
  readonly #job: OpenJob;
  /** Whether ACLs apply in the source's bucket. It is undefined until an object's ACL has shown that. */
  #hasAcls: boolean | undefined;

  private constructor(job: OpenJob, hasAcls: false | undefined) {
    this.#job = job;
    this.#hasAcls = hasAcls;
  }

  static async open(job: OpenJob): Promise<DetailComparison> {
    if (job.isSourceLockholm) return new DetailComparison(job, false);
    const controls = await readDocument(job.origin, {}, 'ownershipControls', 'OwnershipControls').catch(
      (error: unknown) => {
        if (!isRefusal(error)) throw error;
      },
    );
    const ownership = controls?.one('Rule')?.one('ObjectOwnership')?.token;
    return new DetailComparison(job, ownership === 'BucketOwnerEnforced' ? false : undefined);
  }

  /** Compares the details that the job names, for the versions of a key that earlier runs have copied. */
  async updateCopies(plan: KeyPlan, details: VersionDetails): Promise<void> {
    const { tags, locks, acls, encryption } = this.#job.details ?? {};
    const { key, there, here } = plan;
    for (const { version, copy } of pairsOf(plan)) {
      if (version.size === undefined) continue;
      const theirs = addressOf(key, version, version === there[0]);
      const ours = addressOf(key, copy, copy === here[0]);
      if (acls) await this.checkAcl(theirs);
      if (tags) await this.#updateTags(theirs, ours);
      const obstacle = encryption && (await this.#updateEncryption(theirs, ours, encryption.isSameKey));
      // A locked version cannot be re-encrypted, so a new lock waits until the encryption matches.
      if (obstacle) reportCause(this.#job, obstacle, key);
      else if (locks && details.hasLocks) await this.#updateLock(theirs, ours, details);
    }
  }

  /** Re-encrypts a copy in place if its encryption differs. Returns the cause if it still differs. */
  async #updateEncryption(
    original: VersionAddress,
    copy: VersionAddress,
    isSameKey: IsSameKey,
  ): Promise<Cause | undefined> {
    const job = this.#job;
    const [theirs, ours] = await Promise.all([head(job.origin, original), head(job.destination, copy)]);
    if (hasSameEncryption(theirs, ours, isSameKey)) return undefined;
    if (job.isCutOver) return 'differs-after-cutover';
    try {
      const update = encryptionUpdateOf(job, theirs);
      await job.onKeyUsed?.(update.KMSKeyArn);
      await this.#put(copy, 'encryption', 'ObjectEncryption', { 'SSE-KMS': update });
      return undefined;
    } catch (error) {
      if (error instanceof Obstacle) return error.cause;
      if (!(error instanceof RequestError) || isTransient(error)) throw error;
      throwIfFatal(error);
      return 'encryption-differs';
    }
  }

  async #updateTags(original: VersionAddress, copy: VersionAddress): Promise<void> {
    const { origin, destination } = this.#job;
    const [theirs, ours] = await Promise.all([readTags(origin, original), readTags(destination, copy)]);
    if (theirs.join('&') === ours.join('&')) return;
    const Tag = theirs.map((pair) => {
      const [Key, Value] = pair.split('=').map(decodeURIComponent);
      return { Key, Value };
    });
    await this.#put(copy, 'tagging', 'Tagging', { TagSet: { Tag } });
  }

  async #updateLock(original: VersionAddress, copy: VersionAddress, details: VersionDetails): Promise<void> {
    const { origin, destination } = this.#job;
    const { isHeld, retention } = await details.readLock(original, await head(origin, original));
    const ours = lockOf(await head(destination, copy));
    if (isHeld && !ours.isHeld) await this.#put(copy, 'legal-hold', 'LegalHold', { Status: 'ON' });
    // Report the legal hold, but keep it. Nothing records whether it was copied, or whether a user placed it
    // at the destination.
    if (!isHeld && ours.isHeld) reportCause(this.#job, 'held-here', copy.key);
    const until = Math.max(retention?.until ?? 0, ours.retention?.until ?? 0);
    if (until > (retention?.until ?? 0)) reportCause(this.#job, 'locked-longer', copy.key);
    if (retention === undefined) return;
    const Mode = ours.retention?.mode === 'COMPLIANCE' ? 'COMPLIANCE' : retention.mode;
    if (until !== ours.retention?.until || Mode !== ours.retention.mode)
      await this.#put(copy, 'retention', 'Retention', {
        Mode,
        RetainUntilDate: new Date(until).toISOString(),
      });
  }

  async #put({ key, query }: VersionAddress, subresource: string, root: string, content: XmlElement) {
    if (this.#job.isCutOver) return reportCause(this.#job, 'differs-after-cutover', key);
    // Check first that the object is still a mirror of this source. `rewindMark` fails otherwise, whereas the
    // PUT below cannot make that check.
    await rewindMark(this.#job, key);
    const body = Buffer.from(writeXml(root, content));
    const headers = { 'content-md5': hash('md5', body, 'base64'), 'content-type': 'application/xml' };
    await this.#job.destination.fetch({
      method: 'PUT',
      key,
      query: { ...query, [subresource]: '' },
      headers,
      body,
    });
    this.#job.onUpdated?.();
  }

  /**
   * Reports a version whose ACL grants access to principals other than its owner. Lockholm has no such
   * grants.
   */
  async checkAcl(address: VersionAddress): Promise<void> {
    if (this.#hasAcls === false) return;
    const cause = await this.#evaluateAcl(address).catch((error: unknown) =>
      isRefusal(error) ? 'acl-unread' : ignoreDeleted(error),
    );
    if (cause !== undefined) reportCause(this.#job, cause, address.key);
  }

  async #evaluateAcl(address: VersionAddress): Promise<Cause | undefined> {
    const acl = await readDocument(this.#job.origin, address, 'acl', 'AccessControlPolicy');
    const owner = acl?.one('Owner')?.one('ID')?.token;
    // MinIO has no ACLs, and answers with a placeholder that names no owner.
    this.#hasAcls ||= Boolean(owner);
    const grants = acl?.one('AccessControlList')?.all('Grant') ?? [];
    const isShared = grants.some((grant) => grant.one('Grantee')?.one('ID')?.token !== owner);
    return owner && isShared ? 'acl-grants' : undefined;
  }
}

async function readTags(connection: Reader, address: VersionAddress): Promise<readonly string[]> {
  const tagging = await readDocument(connection, address, 'tagging', 'Tagging');
  return tagging === undefined ? [] : tagsOf(tagging).toSorted();
}

/**
 * Returns the XML document of a subresource, or undefined if it is not set or the store does not support it.
 */
async function readDocument(
  connection: Reader,
  { key, query }: Pick<ReadRequest, 'key' | 'query'>,
  subresource: string,
  root: string,
): Promise<XmlNode | undefined> {
  const request = { method: 'GET', ...(key && { key }), query: { ...query, [subresource]: '' } } as const;
  const body = await connection.fetchSubresource(request).catch((error: unknown) => {
    if (isDeleted(error) || !meansAbsent(error)) throw error;
  });
  try {
    return body ? parseXml(body, root) : undefined;
  } catch {
    return undefined;
  }
}

function isRefusal(error: unknown): boolean {
  if (error instanceof RequestError) throwIfFatal(error);
  return error instanceof RequestError && error.status === 403;
}

/** Rethrows any error except a missing version, which the later comparison of the buckets reports. */
function ignoreDeleted(error: unknown): undefined {
  if (!isDeleted(error)) throw error;
}
