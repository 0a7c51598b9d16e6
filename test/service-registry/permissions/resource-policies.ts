/** Changes the policies of the KMS keys and buckets that the rows of the permission table use. */

import { policyOf, succeeded } from '../../support/any-service.ts';
import type { Site } from './site.ts';

/** Adds a statement to a resource policy, until the result is disposed. */
export type AddStatement = (statement: object) => Promise<AsyncDisposable>;

/** Returns the policy of the key or bucket that `arn` is in, or undefined if there is no such resource. */
export async function findResourcePolicy(site: Site, arn: string): Promise<AddStatement | undefined> {
  const [, , service, region = '', , resource = ''] = arn.split(':');
  if (service === 's3') return findBucketPolicy(site, resource.split('/')[0] ?? '');
  return service === 'kms' && /^key\/[\w-]+$/.test(resource) ? findKeyPolicy(site, arn, region) : undefined;
}

async function findKeyPolicy(site: Site, KeyId: string, region: string): Promise<AddStatement | undefined> {
  const reply = await site.call('kms:GetKeyPolicy', { KeyId }, { region });
  if (reply.text.includes('NotFoundException')) return undefined;
  const before: string = JSON.parse(succeeded(reply)).Policy;
  const put = async (Policy: string) =>
    void (await site.must('kms:PutKeyPolicy', { KeyId, Policy }, { region }));
  return async (statement) => {
    await put(policyOf(...JSON.parse(before).Statement, statement));
    return { [Symbol.asyncDispose]: () => put(before) };
  };
}

async function findBucketPolicy(site: Site, bucket: string): Promise<AddStatement | undefined> {
  const { status } = await site.s3('HEAD', `/${bucket}`);
  if (status === 404) return undefined;
  const { s3 } = status === 403 ? site.other : site;
  const path = `/${bucket}?policy`;
  const put = async (body: string | undefined) =>
    void succeeded(await (body === undefined ? s3('DELETE', path) : s3('PUT', path, { body })));
  return async (statement) => {
    const reply = await s3('GET', path);
    const before = reply.code === 'NoSuchBucketPolicy' ? undefined : succeeded(reply);
    await put(policyOf(...(before === undefined ? [] : JSON.parse(before).Statement), statement));
    return { [Symbol.asyncDispose]: () => put(before) };
  };
}
