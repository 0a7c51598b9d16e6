/**
 * The interface that each file in operations/ implements. An operation declares the requests that select it,
 * the headers and parameters that it supports, and the permissions that it needs. requests/protocol.ts routes
 * a request and calls `decode`. requests/authorization.ts then authorizes the request and calls `run`.
 */

import type { ConditionValues } from '@lockholm/base/aws/call';
import type { JsonObject } from '@lockholm/base/text/json';
import type { ReplyStream } from '@lockholm/platform/api/protocol';
import type { XmlElement } from '@lockholm/platform/api/rest-xml/xml';
import type { S3, S3Call, S3Target, SupportedHeaders } from './dependencies.ts';
import type { effects, S3Action } from './model/access-by-action.ts';
import type { RequestedEncryption } from './model/encryption.ts';
import type { ObjectName } from './model/names.ts';
import type { ObjectLock } from './model/rows.ts';
import type { Tags } from './model/tags.ts';
import type { CopySource } from './operations/shared/copy-source.ts';
import type { S3Request } from './operations/shared/request.ts';

/** An operation's response. The default status is 200, and `headers` alternates names and values. */
export interface S3Answer {
  readonly status?: number;
  readonly headers?: readonly string[];
  /** An XML body: the name of the root element, and its members. */
  readonly xml?: readonly [root: string, members: XmlElement];
  /** A JSON body, such as a bucket policy. */
  readonly json?: string;
  readonly stream?: ReplyStream;
}

export interface S3Operation<Input = unknown> {
  readonly name: string;
  readonly method: 'GET' | 'HEAD' | 'PUT' | 'POST' | 'DELETE';
  /** What the request addresses. `account` is for the S3 Control API. */
  readonly on: 'service' | 'account' | 'bucket' | 'object';
  /** The query parameter that selects the operation, and its value if that matters. */
  readonly marker?: readonly [name: string, value?: string];
  /**
   * A second required parameter. In the operation table, such an operation must precede the operation that
   * has only the same `marker`.
   */
  readonly requires?: string;
  /** Set if the operation is selected by the presence of `x-amz-copy-source`. */
  readonly copies?: true;
  readonly action: S3Action;
  /** Replaces `action` for authorization if the request specifies a version. */
  readonly versionAction?: S3Action;
  /** Returns further actions for which the caller needs permission. */
  alsoNeeds?(input: Input): readonly S3Action[];
  readonly readOnly: boolean;
  /**
   * Set if the result is correct only if a scan finds every row, as for a listing. The operation is refused
   * while the database is corrupt (model/database-corruption.ts).
   */
  readonly needsAllRows?: true;
  /**
   * Set if the operation reads a version in the backup, and not the object that the request addresses. It
   * then needs the permissions for that version (requests/stated-targets.ts) instead of `action`. `decode`
   * MUST refuse a request without a retrieval token.
   */
  readonly readsBackup?: true;
  /** Set if the operation creates the bucket, which therefore need not exist. */
  readonly createsBucket?: true;
  /** Set if the request may be signed for a Region other than the bucket's. */
  readonly anyRegion?: true;
  /** The supported headers `x-amz-...`, in addition to those that every operation supports. */
  readonly headers?: SupportedHeaders;
  /** The supported query parameters. */
  readonly query?: readonly string[];
  /** The kind of request body: a buffered document, streamed object content, or an HTML form upload. */
  readonly body?: 'document' | 'object' | 'form';
  /** The size limit in bytes of a document that is read with `parseLongXml`. */
  readonly bodyLimit?: number;
  /**
   * Set if the response may start before the operation ends. A later failure is then reported with status 200
   * (S3 API reference, "CopyObject").
   */
  readonly isLong?: true;
  /** Set if the pipeline must not run the operation again after a commit conflict. */
  readonly runsOnce?: true;
  decode(request: S3Request): Input | Promise<Input>;
  /** The source of a copy, which the caller needs permission to read. */
  source?(input: Input): CopySource;
  /** The objects of a batch operation. Each is authorized separately, instead of the bucket. */
  objects?(input: Input): readonly ObjectName[];
  /** The Object Lock settings that the request sets. */
  lock?(input: Input): ObjectLock | undefined;
  /** The values of `s3:LocationConstraint`. */
  location?(input: Input, call: S3Call): ConditionValues;
  /**
   * The requested encryption, if the request creates an object or an upload. It is combined with the bucket's
   * default, and passed to `run` as `target.choice`.
   */
  asked?(input: Input): RequestedEncryption | undefined;
  /** The encryption requested in the body, expressed as the equivalent upload headers. */
  encryption?(input: Input): Readonly<Record<string, string>>;
  /** The tags that the request puts on an object. */
  tags?(input: Input): Tags | undefined;
  /** The tags that the request puts on a bucket. */
  bucketTags?(input: Input): Tags | undefined;
  /** The keys of the tags that the request removes from a bucket. */
  removedBucketTags?(input: Input): readonly string[];
  /** Request parameters for the audit log, in addition to bucket and key. */
  audit?(input: Input): JsonObject;
  /**
   * `target.bucket` is defined unless the operation is on the service or an account, or creates the bucket.
   */
  run(input: Input, target: S3Target, call: S3Call, s3: S3): Promise<S3Answer> | S3Answer;
}

/**
 * Defines an operation, and erases its input type so that it fits the table of all operations. The default
 * action is `s3:<name>`.
 */
export function operation<Input>(name: string, declaration: Omit<S3Operation<Input>, 'name'>): S3Operation;
export function operation<Input>(
  name: keyof typeof effects,
  declaration: Omit<S3Operation<Input>, 'name' | 'action'>,
): S3Operation;
export function operation(name: string, declaration: object): S3Operation {
  return { name, action: `s3:${name}`, ...declaration } as S3Operation;
}
