/** Compares the operation table with the service model of S3 that the `aws` command ships. */
import assert from 'node:assert/strict';
import { globSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { test } from 'node:test';
import { ServiceError } from '../../src/base/errors.ts';
import { HttpHead } from '../../src/base/net/http-head.ts';
import type { S3Operation } from '../../src/s3/operation.ts';
import { operationTable } from '../../src/s3/operations/index.ts';
import { parseRequestTarget } from '../../src/s3/operations/shared/request.ts';
import { checkSupported, findOperation } from '../../src/s3/requests/find-operation.ts';
import { readParameters } from '../../src/s3/requests/ignored-headers.ts';
import { requirePrograms } from '../support/programs.ts';

await requirePrograms('python-clients');

interface ModelOperation {
  readonly name: string;
  readonly http: { readonly method: string; readonly requestUri: string };
  readonly input?: { readonly shape: string };
}
interface ModelShape {
  readonly enum?: readonly string[];
  readonly member?: { readonly shape: string };
  readonly required?: readonly string[];
  readonly members: Record<
    string,
    { readonly shape: string; readonly location?: string; readonly locationName: string }
  >;
}

const MODEL = '../.cache/venv/lib/*/site-packages/awscli/botocore/data/s3/2006-03-01/service-2.json';
const [path = ''] = globSync(join(import.meta.dirname, MODEL));
const model: { operations: Record<string, ModelOperation>; shapes: Record<string, ModelShape> } = JSON.parse(
  readFileSync(path, 'utf8'),
);
const operations = Object.values(model.operations);

function sampleValues(shape: string): readonly string[] {
  const { member, enum: values = ['true'] } = model.shapes[shape] ?? {};
  return member === undefined ? values : sampleValues(member.shape);
}

/** Returns the input members that are sent in `location`, by their names on the wire. */
function membersIn(location: 'header' | 'querystring', { input }: ModelOperation) {
  const { members = {}, required = [] } = model.shapes[input?.shape ?? ''] ?? {};
  return Object.entries(members)
    .filter(([, member]) => member.location === location)
    .map(([key, { locationName, shape }]) => ({
      name: locationName,
      values: sampleValues(shape),
      isRequired: required.includes(key),
    }));
}

/** Returns the declaration that serves an operation's smallest request, or undefined if that is refused. */
function route(operation: ModelOperation): S3Operation | undefined {
  const { method, requestUri } = operation.http;
  const url = new URL(requestUri.replace('{Bucket}', 'bucket').replace('{Key+}', 'key'), 'http://localhost');
  for (const { name, isRequired } of membersIn('querystring', operation))
    if (isRequired) url.searchParams.set(name, '1');
  const target = parseRequestTarget(new HttpHead(method, url.pathname + url.search, [], '127.0.0.1'));
  const copies = membersIn('header', operation).some(({ name }) => name === 'x-amz-copy-source');
  try {
    return findOperation(operationTable, method, target, copies);
  } catch (error) {
    assert.ok(error instanceof ServiceError && error.code === 'NotImplemented', operation.name);
    if (!(operation.name in synonyms)) assert.ok(error.message.includes(operation.name), error.message);
    return undefined;
  }
}

/**
 * Operations whose requests equal those of another: deprecated names, and those that AWS serves at another
 * host.
 */
const synonyms: Readonly<Record<string, string>> = {
  GetBucketLifecycle: 'GetBucketLifecycleConfiguration',
  GetBucketNotification: 'GetBucketNotificationConfiguration',
  PutBucketLifecycle: 'PutBucketLifecycleConfiguration',
  PutBucketNotification: 'PutBucketNotificationConfiguration',
  ListDirectoryBuckets: 'ListBuckets',
  WriteGetObjectResponse: 'PostObject',
};

test('every operation of the model is routed to its own handler or refused', () => {
  assert.ok(operations.length > 100);
  const names = new Set(operationTable.map(({ name }) => name));
  assert.deepEqual(
    operations.map((operation) => `${operation.name}: ${route(operation)?.name}`),
    operations.map(({ name }) => `${name}: ${names.has(name) ? name : synonyms[name]}`),
  );
});

test('no modelled parameter of a read is ignored as unknown', () => {
  const reads = operations.filter(({ http }) => http.method === 'GET' || http.method === 'HEAD');
  const names = reads.flatMap((operation) => membersIn('querystring', operation).map(({ name }) => name));
  assert.deepEqual(new Set(names).difference(readParameters), new Set());
});

/** Headers that would change the outcome and are not supported. */
const refusedHeaders = [
  'x-amz-bucket-object-lock-token',
  'x-amz-checksum-md5',
  'x-amz-checksum-sha512',
  'x-amz-checksum-xxhash128',
  'x-amz-checksum-xxhash3',
  'x-amz-checksum-xxhash64',
  'x-amz-if-match-initiated-time',
  'x-amz-mfa',
  'x-amz-website-redirect-location',
  'x-amz-write-offset-bytes',
];

test('operations accept every parameter of the model, and every header that is not refused on purpose', () => {
  const refused = new Set<string>();
  for (const operation of operations) {
    const declaration = route(operation);
    if (declaration?.name !== operation.name) continue;
    for (const { name } of membersIn('querystring', operation))
      assert.ok(
        declaration.query?.includes(name) || declaration.marker?.[0] === name,
        `${declaration.name}: ${name}`,
      );
    for (const { name, values } of membersIn('header', operation))
      if (!values.some((value) => isAccepted(declaration, name, value))) refused.add(name);
  }
  assert.deepEqual([...refused].sort(), refusedHeaders);
});

function isAccepted(declaration: S3Operation, header: string, value: string): boolean {
  try {
    checkSupported(declaration, {
      head: new HttpHead(declaration.method, '/', [header, value], '127.0.0.1'),
    });
    return true;
  } catch {
    return false;
  }
}
