import { assertDefined } from '@lockholm/base/ids';
import { commonPrefix, listObjects as list } from '../model/listing.ts';
import { operation } from '../operation.ts';
import {
  encoderOf,
  type ListParameters,
  listParameters,
  listReply,
  parseList,
  textParameter,
} from './shared/list-reply.ts';

interface Input extends ListParameters {
  readonly marker: string;
}

/** S3 API reference, "ListObjects". */
export const listObjects = operation<Input>('ListObjects', {
  method: 'GET',
  on: 'bucket',
  action: 's3:ListBucket',
  readOnly: true,
  needsAllRows: true,
  query: [...listParameters, 'marker'],
  decode: (request) => ({ ...parseList(request), marker: textParameter(request, 'marker') }),
  audit: ({ prefix }) => ({ prefix }),
  async run(input, target, _, s3) {
    const bucket = assertDefined(target.bucket, 'bucket');
    const { marker, encoding, prefix, delimiter } = input;
    // If the marker is inside a common prefix, that prefix has already been listed.
    const after = commonPrefix(marker, prefix, delimiter) ?? marker;
    const listing = await list(s3.rows, bucket.id, { ...input, after });
    const encode = encoderOf(encoding);
    const last = listing.entries.at(-1)?.key;
    const next =
      listing.truncated && delimiter !== '' && last !== undefined ? { NextMarker: encode(last) } : {};
    const reply = await listReply(input, listing, bucket, true, s3);
    return {
      headers: ['x-amz-bucket-region', bucket.value.region],
      xml: ['ListBucketResult', { ...reply, Marker: encode(marker), ...next }],
    };
  },
});
