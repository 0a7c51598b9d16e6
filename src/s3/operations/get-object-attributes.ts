import { assertDefined } from '@lockholm/base/ids';
import type { XmlElement } from '@lockholm/platform/api/rest-xml/xml';
import type { Checksum } from '../envelope/manifest.ts';
import type { PartList } from '../envelope/part-list.ts';
import { invalidArgument } from '../errors.ts';
import { checksumXml } from '../model/body-checksums.ts';
import { parseSize } from '../model/conditions.ts';
import { customerKeyHeaders } from '../model/customer-key.ts';
import { lastModifiedOf } from '../model/rows.ts';
import { readStoredChecksums, type StoredChecksums } from '../model/stored-checksums.ts';
import { checkCustomerKey, useObject } from '../model/stored-object.ts';
import { operation } from '../operation.ts';
import { storageClassOf } from './shared/headers.ts';
import { requestedVersion, versionReply } from './shared/object-read.ts';

const ATTRIBUTES = 'x-amz-object-attributes';
const MAX_PARTS = 'x-amz-max-parts';
const MARKER = 'x-amz-part-number-marker';
const known = ['ETag', 'Checksum', 'ObjectParts', 'StorageClass', 'ObjectSize'];
const MAX_PAGE_SIZE = 1000;

interface Input {
  readonly wanted: readonly string[];
  readonly max: number;
  readonly marker: number;
  readonly version: string | undefined;
}

/** S3 API reference, "GetObjectAttributes". */
export const getObjectAttributes = operation<Input>('GetObjectAttributes', {
  method: 'GET',
  on: 'object',
  marker: ['attributes'],
  versionAction: 's3:GetObjectVersionAttributes',
  alsoNeeds: ({ version }) => [version === undefined ? 's3:GetObject' : 's3:GetObjectVersion'],
  readOnly: true,
  headers: { [ATTRIBUTES]: 'any', [MAX_PARTS]: 'any', [MARKER]: 'any', ...customerKeyHeaders },
  query: ['versionId'],
  decode(request) {
    const { head } = request;
    const wanted = head.all(ATTRIBUTES).flatMap((line) => line.split(',').map((name) => name.trim()));
    if (wanted.length === 0 || !wanted.every((name) => known.includes(name)))
      throw invalidArgument('Invalid attribute name specified.', ATTRIBUTES, wanted.join(','));
    const max = Math.min(
      parseSize(head.get(MAX_PARTS) || undefined, MAX_PARTS) ?? MAX_PAGE_SIZE,
      MAX_PAGE_SIZE,
    );
    const marker = parseSize(head.get(MARKER) || undefined, MARKER) ?? 0;
    return { wanted, max, marker, version: requestedVersion(request) };
  },
  run(input, target, call, s3) {
    const bucket = assertDefined(target.bucket, 'bucket');
    return useObject(bucket, { key: target.key, version: input.version }, s3, async (described) => {
      await checkCustomerKey(bucket, target.key, described, call, s3);
      const { row, head } = described;
      const wants = (name: string) => input.wanted.includes(name);
      const sums =
        wants('Checksum') || (wants('ObjectParts') && row.value.parts !== undefined)
          ? await readStoredChecksums(described, bucket, target, call, s3)
          : {};
      return {
        headers: [
          'Last-Modified',
          new Date(lastModifiedOf(row.value)).toUTCString(),
          ...versionReply(bucket, row.value),
        ],
        xml: [
          'GetObjectAttributesResponse',
          {
            ...(wants('ETag') && { ETag: head.etag }),
            ...(wants('Checksum') && sums.checksum && { Checksum: checksumXml(withoutCount(sums.checksum)) }),
            ...(wants('ObjectParts') && sums.list && { ObjectParts: partsXml(input, sums.list, sums) }),
            ...(wants('StorageClass') && { StorageClass: storageClassOf(head) }),
            ...(wants('ObjectSize') && { ObjectSize: String(row.value.size) }),
          },
        ],
      };
    });
  },
});

/** Strips the part count from a composite checksum, as S3 does in this operation only. */
const withoutCount = (checksum: Checksum): Checksum => ({
  ...checksum,
  value: checksum.value.replace(/-[0-9]+$/, ''),
});

/**
 * Returns the `ObjectParts` element. As on AWS, it lists the parts only if the object has a composite
 * checksum.
 */
function partsXml(
  { max, marker }: Input,
  { parts }: PartList,
  { parts: sums, checksum }: StoredChecksums,
): XmlElement {
  const count = { PartsCount: String(parts.length) };
  if (sums === undefined || checksum?.type !== 'COMPOSITE') return count;
  const { algorithm } = checksum;
  const rest = parts
    .map((part, i) => ({ ...part, sum: sums[i] ?? '' }))
    .filter(({ number }) => number > marker);
  const shown = rest.slice(0, max);
  return {
    ...count,
    PartNumberMarker: String(marker),
    // As on AWS, the marker after the last part is 0.
    NextPartNumberMarker: String(shown.at(-1)?.number ?? (rest.length > 0 ? marker : 0)),
    MaxParts: String(max),
    IsTruncated: String(rest.length > max),
    Part: shown.map(({ number, size, sum }) => ({
      PartNumber: String(number),
      Size: String(size),
      [`Checksum${algorithm.toUpperCase()}`]: sum,
    })),
  };
}
