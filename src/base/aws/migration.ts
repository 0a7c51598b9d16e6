/**
 * The names on the wire that `lockholm migrate` and the server share:
 * docs/internals/decisions/migration.md.
 */

/** The name of AWS as a source. Any other source is named by the host and port of its endpoint. */
export const AWS_SOURCE = 'aws';

/** Returns whether the text can name a source. */
export const isSourceName = (text: string): boolean => /^[a-z0-9.:_[\]-]{1,128}$/.test(text);

/** The tags of CreateKey that choose the id of a key, and name its source. They are not stored. */
export const KEY_ID_TAG = 'lockholm:key-id';
export const KEY_SOURCE_TAG = 'lockholm:source';

/** The headers by which a write of S3 states that it copies a version of a source. */
export const statedHeaders = {
  source: 'x-amz-lockholm-source',
  /** The id of the version at the source, URI-encoded. */
  version: 'x-amz-lockholm-source-version',
  /** The date of the version at the source, in ISO 8601. */
  date: 'x-amz-lockholm-source-date',
  /** The id of the version that was copied last, URI-encoded. It is absent for the first one of a key. */
  after: 'x-amz-lockholm-after',
  /** The sources that have had the content: `<source>=<milliseconds since the epoch>`, with commas. */
  exposures: 'x-amz-lockholm-exposures',
  /** The token of a retrieval, in place of `source`: docs/internals/decisions/retrieval.md. */
  retrieval: 'x-amz-lockholm-retrieval',
  /** With `retrieval`, the keys that the version has been under. The restored copy supplies the value. */
  history: 'x-amz-lockholm-history',
} as const;

/** The query parameter with which a restored copy returns further headers for the write of a version. */
export const HISTORY_PARAMETER = 'lockholm-history';

/** The query parameter of ListObjectVersions that adds `SourceVersionId`, `CopyPosition` and `Exposure`. */
export const SOURCE_PARAMETER = 'lockholm-source';

/** The most sources that a version lists. */
export const MAX_EXPOSURES = 4;

/** A source has had some data in clear, or its key. */
export interface Exposure {
  readonly source: string;
  /** When the data was copied from there, in milliseconds since the epoch. */
  readonly time: number;
}

/**
 * The value of a resource's cutover record. `opening` is written before the resource opens, and returns to
 * `mirror` if the resource stays closed. `open` is final. The server accepts mirror writes only in the state
 * `mirror`, or if there is no record.
 */
export type CutoverState = 'mirror' | 'opening' | 'open';

/** A cutover record is a migration record whose name is this prefix, followed by the ARN of the resource. */
export const CUTOVER_PREFIX = 'cutover ';
