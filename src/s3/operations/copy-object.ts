import { assertDefined } from '@lockholm/base/ids';
import { type Algorithm, isAlgorithm } from '../content/digests.ts';
import type { S3Target } from '../dependencies.ts';
import type { Wrap } from '../envelope/key-wrapping.ts';
import { accessDenied, invalidArgument, invalidRequest } from '../errors.ts';
import { checksumXml } from '../model/body-checksums.ts';
import { conditionActions, type WriteConditions, writeConditions } from '../model/conditions.ts';
import { customerKeyReply } from '../model/customer-key.ts';
import {
  contextReply,
  encryptionHeaders,
  encryptionReply,
  type RequestedEncryption,
  requestedEncryption,
} from '../model/encryption.ts';
import { expirationReply } from '../model/lifecycle/expiry.ts';
import { checkLockable, lockActions, lockHeaders, requestedLock } from '../model/lock.ts';
import { existsBefore, putRow } from '../model/objects/put-row.ts';
import type { ObjectLock } from '../model/rows.ts';
import type { ObjectWithMetadata } from '../model/stored-object.ts';
import { parseTagHeader, TAGGING, type Tags, tagActions } from '../model/tags.ts';
import { predictVersion } from '../model/versions/predict-version.ts';
import { bodyOf, etagOf, writeObject } from '../model/writing/write.ts';
import { operation } from '../operation.ts';
import {
  type CopySource,
  copiedFrom,
  copySource,
  copySourceHeaders,
  openSource,
  sourceVersionReply,
} from './shared/copy-source.ts';
import { type KeptHeaders, keptHeaders, keptStorageClass, storageClasses } from './shared/headers.ts';
import { xmlTime } from './shared/list-reply.ts';
import { versionReply } from './shared/object-read.ts';

interface Input {
  readonly source: CopySource;
  /** The encryption that the request asks for. */
  readonly asked: RequestedEncryption;
  /** The headers and metadata to store with the copy. If undefined, the copy gets those of the source. */
  readonly kept: KeptHeaders | undefined;
  readonly tags: Tags | undefined;
  readonly storageClass: string | undefined;
  readonly checksum: Algorithm | undefined;
  readonly conditions: WriteConditions;
  readonly lock: ObjectLock | undefined;
}

const DIRECTIVE = 'x-amz-metadata-directive';
const TAG_DIRECTIVE = 'x-amz-tagging-directive';
/**
 * The maximum size of the source, which is the same as for PutObject. Larger objects must be copied in parts.
 */
const SOURCE_MAX = 5 * 1024 ** 3;

/**
 * S3 API reference, "CopyObject". The copy is re-encrypted, and shares neither file nor key with its source.
 */
export const copyObject = operation<Input>('CopyObject', {
  method: 'PUT',
  on: 'object',
  copies: true,
  action: 's3:PutObject',
  readOnly: false,
  isLong: true,
  headers: {
    ...copySourceHeaders,
    ...encryptionHeaders,
    ...lockHeaders,
    [DIRECTIVE]: 'any',
    [TAGGING]: 'any',
    [TAG_DIRECTIVE]: ['COPY', 'REPLACE'],
    'x-amz-checksum-algorithm': ['CRC32', 'CRC32C', 'CRC64NVME', 'SHA1', 'SHA256'],
    'x-amz-meta-': 'any',
    'x-amz-acl': ['private', 'bucket-owner-full-control'],
    'x-amz-storage-class': storageClasses,
    'if-match': 'any',
    'if-none-match': 'any',
  },
  decode({ head }) {
    const directive = head.get(DIRECTIVE) ?? 'COPY';
    if (!/^(?:copy|replace)$/i.test(directive))
      throw invalidArgument('Unknown metadata directive.', DIRECTIVE, directive);
    const checksum = head.get('x-amz-checksum-algorithm')?.toLowerCase();
    return {
      source: copySource(head),
      asked: requestedEncryption(head),
      kept: directive.toUpperCase() === 'REPLACE' ? keptHeaders(head) : undefined,
      storageClass: head.get('x-amz-storage-class'),
      checksum: isAlgorithm(checksum) ? checksum : undefined,
      conditions: writeConditions(head),
      lock: requestedLock(head),
      tags:
        head.get(TAG_DIRECTIVE)?.toUpperCase() === 'REPLACE'
          ? (parseTagHeader(head.get(TAGGING)) ?? {})
          : undefined,
    };
  },
  source: ({ source }) => source,
  audit: ({ source, asked: { encryption } }) => ({
    'x-amz-copy-source': `${source.bucket}/${source.key}`,
    ...(encryption && { 'x-amz-server-side-encryption': encryption.algorithm }),
  }),
  asked: ({ asked }) => asked,
  lock: ({ lock }) => lock,
  alsoNeeds: ({ lock, tags, conditions }) => [
    ...lockActions(lock),
    ...tagActions(tags),
    ...conditionActions(conditions),
  ],
  tags: ({ tags }) => tags,
  async run(input, target, call, s3) {
    const { asked, conditions, lock } = input;
    const bucket = assertDefined(target.bucket, 'bucket');
    checkLockable(bucket.value.lock, lock, call.time);
    const choice = assertDefined(target.choice, 'encryption');
    const { encryption } = choice;
    const { source, content } = await openSource(input.source, target.from, call, s3);
    try {
      const { size, wrap } = source.row.value;
      if (bucket.value.hasDefaultEncryption && wrap.by === 's3-root' && encryption.algorithm === 'AES256')
        checkChanges(input, target);
      if (size > SOURCE_MAX)
        throw invalidRequest(
          `The specified copy source is larger than the maximum allowable size for a copy source: ${SOURCE_MAX}`,
        );
      const copiedTags =
        input.tags === undefined ? await tagsToCopy(source, input.source, target) : undefined;
      const checksum = input.checksum ?? content.manifest.checksum?.algorithm;
      const payload = bodyOf(content, { start: 0, end: size });
      const existed = await existsBefore(conditions, target, s3);
      const tags = input.tags ?? copiedTags;
      const replyFor = async (newWrap: Wrap) => [
        ...encryptionReply({ wrap: newWrap }),
        ...contextReply(asked),
        ...(await expirationReply(bucket, target.key, { size, modified: call.time }, tags)),
        ...sourceVersionReply(target.from, source.row.value),
      ];
      const written = await writeObject(
        {
          payload,
          checks: {},
          ...(isAlgorithm(checksum) && { checksum }),
          ...choice,
          // A large copy is slow, so allow the response headers to be sent in advance.
          beforeLargeBody: async (newWrap) =>
            target.early?.offer(
              [
                ...(await replyFor(newWrap)),
                ...customerKeyReply(call),
                ...(bucket.value.versioning === 'Suspended' ? versionReply(bucket, {}) : []),
              ],
              await predictVersion(bucket, target.key, s3.rows),
            ),
        },
        target.key,
        bucket,
        call,
        s3,
      );
      const { headers, metadata } = input.kept ?? source.head;
      const etag = etagOf(encryption.algorithm, written.manifest);
      const head = {
        etag,
        headers,
        metadata,
        ...keptStorageClass(input.storageClass),
        ...(asked.context && { context: asked.context }),
        ...(tags && { tags }),
      };
      const copied = copiedFrom(source.row, target, call);
      const row = await putRow({ written, copied, head, conditions, existed, lock }, target, call, s3);
      const sum = written.manifest.checksum;
      return {
        headers: [...(await replyFor(row.wrap)), ...versionReply(bucket, row)],
        xml: [
          'CopyObjectResult',
          {
            LastModified: xmlTime(row.modified),
            ETag: `"${etag}"`,
            ...(sum && checksumXml(sum)),
          },
        ],
      };
    } finally {
      await content.close();
    }
  },
});

/**
 * Returns the source's tags. Throws AccessDenied unless the caller may read them and set them on the copy.
 */
async function tagsToCopy(
  { head: { tags } }: ObjectWithMetadata,
  { version }: CopySource,
  target: S3Target,
): Promise<Tags | undefined> {
  if (tags === undefined || Object.keys(tags).length === 0) return undefined;
  const copy = { key: target.key, newTags: tags };
  const isAllowed =
    (await target.mayFrom?.(version === undefined ? 's3:GetObjectTagging' : 's3:GetObjectVersionTagging')) &&
    (await target.may('s3:PutObject', copy)) &&
    (await target.may('s3:PutObjectTagging', copy));
  if (!isAllowed) throw accessDenied('Access Denied');
  return tags;
}

/**
 * Refuses a copy of an object onto itself that changes nothing. S3 accepts such a copy if the request
 * specifies a storage class, even the same one. It also accepts a source version, because that is how older
 * versions are restored. S3 makes this check only if the bucket has no encryption configuration of its own
 * (`hasDefaultEncryption`).
 */
function checkChanges({ source, asked, kept, storageClass, tags }: Input, { name, key }: S3Target): void {
  const changes = kept ?? asked.encryption ?? storageClass ?? source.version ?? tags;
  if (source.bucket !== name || source.key !== key || changes !== undefined) return;
  throw invalidRequest(
    "This copy request is illegal because it is trying to copy an object to itself without changing the object's " +
      'metadata, storage class, website redirect location or encryption attributes.',
  );
}
