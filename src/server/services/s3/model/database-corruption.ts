/**
 * Keeps S3 from concluding anything from a missing row while the database is known to be corrupt.
 *
 * A damaged index hides rows without an error (server/platform/database/sqlite/integrity.ts). A row that is
 * found has a valid MAC, and is still served. But a listing, NoSuchKey or a satisfied `If-None-Match` may be
 * wrong, and a client such as `aws s3 sync --delete` would then erase its own intact copies. A write may also
 * take the place of a hidden version that is locked. Such requests fail with status 503, which clients treat
 * as neither success nor absence.
 *
 * The other services need no such guard for their resources. Their rows are compared with the audit log, so a
 * read that misses one of them fails (docs/internals/decisions/fresh-rows.md).
 */
import type { Caller } from '../../../../base/aws/call.ts';
import { ServiceError } from '../../../../base/errors.ts';
import { RestXmlError } from '../../../platform/api/rest-xml/error.ts';

/** The errors that a hidden row can cause. */
const ABSENCE_CODES: ReadonlySet<string> = new Set([
  'NoSuchKey',
  'NoSuchVersion',
  'NoSuchUpload',
  'InvalidPart',
]);

/** Whether the error tells the client that an object, a version, an upload or a part does not exist. */
export const reportsAbsence = (error: unknown): boolean =>
  error instanceof ServiceError && ABSENCE_CODES.has(error.code);

/** Decides which requests may rely on the absence of rows. */
export class DatabaseCorruption {
  /** Returns whether a check or a query has found the database to be corrupt. */
  readonly isKnown: () => boolean;
  /** The access keys that get incomplete answers. They are not stored, so a restart ends the exception. */
  readonly #accepting = new Set<string>();

  constructor(isKnown: () => boolean) {
    this.isKnown = isKnown;
  }

  /** Lets the read-only requests of one access key treat hidden rows as absent. */
  allowIncompleteListings(accessKeyId: string): void {
    this.#accepting.add(accessKeyId);
  }

  /** Throws ServiceUnavailable if the database is corrupt. Call it before a change that relies on absence. */
  checkWrite(): void {
    if (this.isKnown()) throw unavailable('The operator must restore it.');
  }

  /**
   * Like `checkWrite`, for an operation that may be read-only, and may then have the operator's exception.
   */
  check({ readOnly }: { readonly readOnly: boolean }, { accessKeyId }: Caller): void {
    if (!this.isKnown()) {
      // The exception was made for a corruption that has ended, and must not apply to a later one.
      if (this.#accepting.size > 0) this.#accepting.clear();
    } else if (!readOnly || accessKeyId === undefined) this.checkWrite();
    else if (!this.#accepting.has(accessKeyId))
      throw unavailable(
        'The operator must restore it, or can allow incomplete results for copying out what is readable: ' +
          `lockholm admin storage allow-incomplete-listings ${accessKeyId}`,
      );
  }
}

const unavailable = (advice: string): RestXmlError =>
  new RestXmlError(
    503,
    'ServiceUnavailable',
    `The server's database is corrupt, so the server cannot determine which objects exist. ${advice}`,
  );
