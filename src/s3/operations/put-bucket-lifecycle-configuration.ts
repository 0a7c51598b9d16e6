import type { HttpHead } from '@lockholm/base/net/http-head';
import { parseLongXml } from '@lockholm/platform/api/rest-xml/xml';
import { invalidRequest } from '../errors.ts';
import { checkDocument, checksumHeaders } from '../model/body-checksums.ts';
import { changeBucket } from '../model/buckets/change-bucket.ts';
import {
  type LifecycleRule,
  MINIMUM_SIZE,
  type MinimumSize,
  minimumSizes,
  parseLifecycle,
} from '../model/lifecycle/lifecycle.ts';
import { operation } from '../operation.ts';

interface Input {
  readonly head: HttpHead;
  readonly body: Buffer;
  readonly rules: readonly LifecycleRule[];
  readonly minimumSize: MinimumSize;
}

/** S3 API reference, "PutBucketLifecycleConfiguration". */
export const putBucketLifecycleConfiguration = operation<Input>('PutBucketLifecycleConfiguration', {
  method: 'PUT',
  on: 'bucket',
  marker: ['lifecycle'],
  action: 's3:PutLifecycleConfiguration',
  readOnly: false,
  body: 'document',
  bodyLimit: 512 * 1024,
  headers: { ...checksumHeaders, [MINIMUM_SIZE]: 'any' },
  decode: async ({ head, body }) => ({
    head,
    body,
    rules: parseLifecycle(await parseLongXml(body, 'LifecycleConfiguration')),
    minimumSize: parseMinimumSize(head.get(MINIMUM_SIZE)),
  }),
  audit: ({ rules }) => ({ lifecycleConfiguration: { rules: rules.length } }),
  async run({ head, body, rules, minimumSize }, target, call) {
    checkDocument(head, body, 'required');
    await changeBucket(target, { lifecycle: { rules, minimumSize } }, call);
    return { headers: [MINIMUM_SIZE, minimumSize] };
  },
});

/**
 * Parses the minimum object size for transitions. Like transitions, it is stored and returned, but has no
 * effect.
 */
function parseMinimumSize(text: string = minimumSizes[0]): MinimumSize {
  const known = minimumSizes.find((size) => size === text);
  if (known === undefined) throw invalidRequest(`Invalid TransitionDefaultMinimumObjectSize found: ${text}`);
  return known;
}
