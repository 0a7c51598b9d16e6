/** What S3 answers on the server of page-rounds.ts, while its index is known to hide some objects. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import type { Site } from '../backup/site.ts';
import type { S3Options } from '../s3/s3-raw.ts';
import { credentialsIn, element, policyOf, succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { OBJECT_PATHS } from './page-rounds.ts';

type Request = readonly [method: string, path: string, options?: S3Options];

const VERSIONED = '/bucket-first';
const withBody = (body: string): S3Options => ({
  body,
  headers: { 'Content-MD5': hash('md5', body, 'base64') },
});
const writeIf = (header: string, value: string): S3Options => ({ body: 'new', headers: { [header]: value } });

/** Returns the paths of the objects that are still served, and of the others. */
async function readAll({ s3 }: Site) {
  const [found, hidden]: [string[], string[]] = [[], []];
  for (const path of OBJECT_PATHS) ((await s3('GET', path)).status === 200 ? found : hidden).push(path);
  return { found, hidden };
}

/** Asserts that each request fails with status 503 if its outcome depends on rows that may be hidden. */
export async function requireNoClaimOfAbsence(site: Site): Promise<void> {
  const { s3 } = site;
  const { found, hidden } = await readAll(site);
  assert.equal(hidden.length, 2);
  const [[intact = '', spare = ''], [lost = '']] = [found, hidden];
  const { etag = '' } = (await s3('HEAD', intact)).headers;
  const version = (await s3('HEAD', `${VERSIONED}/small`)).headers['x-amz-version-id'];
  const upload = `/files/parts?uploadId=${element(succeeded(await s3('POST', '/files/parts?uploads')), 'UploadId')}`;
  const parts = '<Part><PartNumber>1</PartNumber><ETag>"0"</ETag></Part>';
  succeeded(await s3('PUT', '/empty'));
  const requests: readonly Request[] = [
    ['GET', '/'],
    ['GET', '/files'],
    ['GET', '/files?list-type=2'],
    ['GET', '/files?versions'],
    ['GET', '/files?uploads'],
    ['GET', upload],
    ['POST', '/files?rekey&estimate'],
    ['GET', lost],
    ['HEAD', lost],
    ['GET', `${lost}?tagging`],
    ['GET', `${lost}?versionId=null`],
    ['GET', `${VERSIONED}/deleted`],
    ['GET', `${VERSIONED}/deleted?tagging`],
    ['HEAD', '/no-such-bucket'],
    ['DELETE', upload.replace('/parts', '/other')],
    ['POST', upload, withBody(`<CompleteMultipartUpload>${parts}</CompleteMultipartUpload>`)],
    ['PUT', '/files/copy', { headers: { 'x-amz-copy-source': lost } }],
    ['PUT', lost, writeIf('If-None-Match', '*')],
    ['PUT', intact, writeIf('If-Match', etag)],
    ['PUT', lost, { headers: { 'x-amz-copy-source': intact, 'If-None-Match': '*' } }],
    ['PUT', `${VERSIONED}/maybe-hidden`, { body: 'new' }],
    ['DELETE', lost],
    ['DELETE', intact, { headers: { 'If-Match': etag } }],
    ['DELETE', `${VERSIONED}/maybe-hidden`],
    ['DELETE', `${VERSIONED}/small?versionId=${version}`],
    ['POST', '/files?delete', withBody(`<Delete><Object><Key>${lost.slice(7)}</Key></Object></Delete>`)],
    ['DELETE', '/empty'],
  ];
  const answered: string[] = [];
  for (const request of requests) {
    const { status, text } = await s3(...request);
    // A completion that takes long has sent the status 200 before it fails.
    const isLate = status === 200 && text.includes('<Code>ServiceUnavailable</Code>');
    if (status !== 503 && !isLate) answered.push(`${status} ${request[0]} ${request[1].slice(0, 40)}`);
  }
  assert.deepEqual(answered, []);

  // These requests depend only on rows that were found.
  succeeded(await s3('GET', `${VERSIONED}/small?versionId=${version}`));
  assert.equal((await s3('GET', '/files?policy')).code, 'NoSuchBucketPolicy');
  succeeded(await s3('PUT', '/files/new', { body: 'new' }));
  succeeded(await s3('DELETE', '/files/new'));
  succeeded(await s3('PUT', '/files/new', { headers: { 'x-amz-copy-source': spare } }));
  await site.kms('ListKeys');
}

/**
 * Follows the advice of a refused listing, and asserts that it applies only to the reads of one access key.
 */
export async function requireIncompleteListingsOnRequest(site: Site): Promise<void> {
  const { s3, call } = site;
  const iam = async (name: string, input = {}) =>
    succeeded(await call(`iam:${name}`, { UserName: 'rescue', ...input }));
  await iam('CreateUser');
  const PolicyDocument = policyOf({ Effect: 'Allow', Action: 's3:*', Resource: '*' });
  await iam('PutUserPolicy', { PolicyName: 's3', PolicyDocument });
  const credentials = credentialsIn(await iam('CreateAccessKey'));
  const { text } = await s3('GET', '/files', { credentials });
  const [, advice = ''] = /lockholm (admin [\w -]+)/.exec(text) ?? assert.fail(text);
  const args = [
    ...advice.replace('ACCESS_KEY_ID', credentials.accessKeyId).split(' '),
    '--data',
    site.path('data'),
  ];
  assert.match((await lockholm(args)).stderr, /may be incomplete.*Nothing was changed/s);
  assert.equal((await s3('GET', '/files', { credentials })).status, 503);
  const { code, stderr } = await lockholm([...args, '--yes']);
  assert.equal(code, 0, stderr);

  const { found, hidden } = await readAll(site);
  const listing = succeeded(await s3('GET', '/files?list-type=2', { credentials }));
  for (const path of found) assert.ok(listing.includes(path.slice('/files/'.length)), path);
  const [lost = ''] = hidden;
  assert.equal((await s3('HEAD', lost, { credentials })).status, 404);
  assert.equal((await s3('PUT', lost, { ...writeIf('If-None-Match', '*'), credentials })).status, 503);
  assert.equal((await s3('DELETE', '/empty', { credentials })).status, 503);
  assert.equal((await s3('GET', '/files')).status, 503);
}
