/** Connects the tagging API to KMS and S3. */
import type { Call, Caller, Service } from '../../core/call.ts';
import { FairQueue } from '../../core/fair-queue.ts';
import { HttpHead } from '../../core/http-head.ts';
import { assertDefined } from '../../core/ids.ts';
import type { Pipeline } from '../../platform/api/pipeline.ts';
import { type BoundOperation, bindOperations, type Fields } from '../../platform/api/services.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import type { Kms } from '../../services/kms/kms.ts';
import type { S3Input } from '../../services/s3/behaviour.ts';
import { bucketSource } from '../../services/tagging/buckets.ts';
import { distinctTagsCache } from '../../services/tagging/distinct-tags.ts';
import { keySource } from '../../services/tagging/keys.ts';
import { TAGGING_PRINCIPAL, taggingService } from '../../services/tagging/service.ts';

export interface TaggingParts {
  readonly pipeline: Pipeline;
  readonly rows: Rows;
  readonly kms: Kms;
  readonly kmsService: Service;
  /** Changes the tags of buckets (services/s3/behaviour.ts, `s3TagChanges`). */
  readonly bucketTags: Service;
}

const SEARCHES_AT_ONCE = 2;
const NO_REQUEST = { head: new HttpHead('PUT', '/', [], ''), query: new Map<string, string>() };

/**
 * Returns the tagging service. It changes tags through the pipeline as the original caller, whose permissions apply.
 */
export function bindTagging({ pipeline, rows, kms, kmsService, bucketTags }: TaggingParts): Service {
  const kmsOperations = new Map(bindOperations(kmsService).map((each) => [each.operation.name, each]));
  const [changeTags] = bindOperations(bucketTags);
  const invoke = (bound: BoundOperation | undefined, call: Call, input: Fields) => {
    const caller: Caller = Object.freeze({ ...call.caller, invokedBy: TAGGING_PRINCIPAL });
    return pipeline.invoke({
      bound: assertDefined(bound, 'operation'),
      caller,
      region: call.region,
      tlsVersion: call.tlsVersion,
      input,
    });
  };
  return taggingService({
    searches: new FairQueue(SEARCHES_AT_ONCE),
    distinctTags: distinctTagsCache(),
    sources: [
      keySource(kms, (operation, call, input) => invoke(kmsOperations.get(operation), call, input)),
      bucketSource(rows, (bucket, call, change) => {
        const input: S3Input = {
          bucket,
          key: '',
          owner: undefined,
          request: NO_REQUEST,
          customerKeys: {},
          input: change,
        };
        return invoke(changeTags, call, { ...input });
      }),
    ],
  });
}
