/**
 * The operations on bucket settings that concern only cost or performance on AWS: transfer acceleration,
 * analytics, Intelligent-Tiering and metrics. The settings are validated, stored and returned, but have no
 * effect. A setting that promises protection or a copy of data belongs in refused-settings.ts instead.
 */
import { assertDefined } from '@lockholm/base/ids';
import { RestXmlError } from '@lockholm/platform/api/rest-xml/error';
import { malformedXml, parseXml } from '@lockholm/platform/api/rest-xml/xml';
import type { S3Call, S3Target } from '../dependencies.ts';
import { invalidArgument, invalidRequest, noSuchConfiguration } from '../errors.ts';
import { checkDocument, checksumHeaders } from '../model/body-checksums.ts';
import { changeBucket } from '../model/buckets/change-bucket.ts';
import {
  type ConfigurationKind,
  type CostConfiguration,
  parseConfiguration,
} from '../model/buckets/cost-configurations.ts';
import type { BucketRow } from '../model/rows.ts';
import { operation, type S3Operation } from '../operation.ts';
import type { S3Request } from './shared/request.ts';

type Document = Pick<S3Request, 'head' | 'body'>;

/** AWS's limit on the number of configurations of each kind. */
const CONFIGURATIONS_MAX = 1000;
/**
 * The maximum total size of the configurations of one kind. They are stored in the bucket's database row,
 * which every call on the bucket reads.
 */
const BYTES_MAX = 128 * 1024;
const PAGE_SIZE = 100;

const rowOf = ({ bucket }: S3Target): BucketRow => assertDefined(bucket, 'bucket').value;

function parseId({ query }: S3Request): string {
  const id = query.get('id');
  if (!id) throw invalidArgument('The id of the configuration is missing.', 'id');
  return id;
}

function checkLimits(configurations: readonly CostConfiguration[]): void {
  const bytes = Buffer.byteLength(JSON.stringify(configurations));
  if (configurations.length <= CONFIGURATIONS_MAX && bytes <= BYTES_MAX) return;
  throw new RestXmlError(
    400,
    'TooManyConfigurations',
    `A bucket can have ${CONFIGURATIONS_MAX} configurations of this kind, with ${BYTES_MAX} bytes in all. Delete one first.`,
  );
}

/** Defines the Put, Delete, Get and List operations for one kind of configuration. */
function configurations(kind: ConfigurationKind, marker: string, listRoot: string): readonly S3Operation[] {
  const root = `${kind}Configuration` as const;
  const route = { on: 'bucket', marker: [marker], query: ['id'] } as const;
  const read = { ...route, method: 'GET', action: `s3:Get${root}`, readOnly: true } as const;
  const write = { ...route, action: `s3:Put${root}`, readOnly: false } as const;
  const allOf = (target: S3Target) => rowOf(target).configurations?.[kind] ?? [];
  const without = (target: S3Target, id: string) => allOf(target).filter(({ Id }) => Id !== id);
  const store = (target: S3Target, all: readonly CostConfiguration[], call: S3Call) =>
    changeBucket(target, { configurations: { ...rowOf(target).configurations, [kind]: all } }, call);
  const find = (target: S3Target, id: string) => {
    const found = allOf(target).find(({ Id }) => Id === id);
    if (found === undefined) throw noSuchConfiguration();
    return found;
  };
  return [
    operation<Document & { readonly configuration: CostConfiguration }>(`PutBucket${root}`, {
      ...write,
      method: 'PUT',
      body: 'document',
      headers: checksumHeaders,
      decode: (request) => ({
        head: request.head,
        body: request.body,
        configuration: parseConfiguration(kind, parseId(request), parseXml(request.body, root)),
      }),
      audit: ({ configuration }) => ({ id: configuration.Id }),
      async run({ head, body, configuration }, target, call) {
        checkDocument(head, body, 'optional');
        const all = [...without(target, configuration.Id), configuration];
        all.sort((a, b) => (a.Id < b.Id ? -1 : 1));
        checkLimits(all);
        await store(target, all, call);
        return { status: 204 };
      },
    }),
    operation<string>(`DeleteBucket${root}`, {
      ...write,
      method: 'DELETE',
      decode: parseId,
      audit: (id) => ({ id }),
      async run(id, target, call) {
        await store(target, without(target, find(target, id).Id), call);
        return { status: 204 };
      },
    }),
    operation<string>(`GetBucket${root}`, {
      ...read,
      requires: 'id',
      decode: parseId,
      run: (id, target) => ({ xml: [root, find(target, id)] }),
    }),
    operation<string | undefined>(`ListBucket${root}s`, {
      ...read,
      query: ['continuation-token'],
      decode: ({ query }) => query.get('continuation-token'),
      run(token, target) {
        const after = Buffer.from(token ?? '', 'base64url').toString();
        const rest = allOf(target).filter(({ Id }) => Id > after);
        const last = rest.length > PAGE_SIZE ? rest[PAGE_SIZE - 1] : undefined;
        const page = {
          IsTruncated: String(last !== undefined),
          ContinuationToken: token,
          NextContinuationToken: last && Buffer.from(last.Id).toString('base64url'),
          [root]: rest.slice(0, PAGE_SIZE),
        };
        return { xml: [listRoot, page] };
      },
    }),
  ];
}

const putAcceleration = operation<Document & Pick<BucketRow, 'acceleration'>>(
  'PutBucketAccelerateConfiguration',
  {
    method: 'PUT',
    on: 'bucket',
    marker: ['accelerate'],
    action: 's3:PutAccelerateConfiguration',
    readOnly: false,
    body: 'document',
    headers: checksumHeaders,
    decode({ head, body }) {
      const status = parseXml(body, 'AccelerateConfiguration').only('Status').one('Status')?.token;
      if (status !== 'Enabled' && status !== 'Suspended') throw malformedXml();
      return { head, body, acceleration: status };
    },
    async run({ head, body, ...setting }, target, call) {
      checkDocument(head, body, 'optional');
      if (target.name.includes('.'))
        throw invalidRequest(
          'S3 Transfer Acceleration is not supported for buckets with periods (.) in their names',
        );
      await changeBucket(target, setting, call);
      return {};
    },
  },
);

const getAcceleration = operation('GetBucketAccelerateConfiguration', {
  method: 'GET',
  on: 'bucket',
  marker: ['accelerate'],
  action: 's3:GetAccelerateConfiguration',
  readOnly: true,
  decode: () => null,
  run: (_, target) => ({ xml: ['AccelerateConfiguration', { Status: rowOf(target).acceleration }] }),
});

export const costSettings: readonly S3Operation[] = [
  putAcceleration,
  getAcceleration,
  ...configurations('Analytics', 'analytics', 'ListBucketAnalyticsConfigurationResult'),
  ...configurations(
    'IntelligentTiering',
    'intelligent-tiering',
    'ListBucketIntelligentTieringConfigurationsOutput',
  ),
  ...configurations('Metrics', 'metrics', 'ListMetricsConfigurationsResult'),
];
