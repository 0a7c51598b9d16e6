/** Calls of IAM or STS that assert their own outcome. */
import assert from 'node:assert/strict';
import type { S3Options } from '../s3/s3-raw.ts';
import { type AnyCall, policyOf, succeeded } from '../support/any-service.ts';

export const ARN = 'arn:aws:iam::000000000000';
export const ALLOW = { Effect: 'Allow', Action: 'kms:Decrypt', Resource: '*' };
export const TRUST = { Effect: 'Allow', Action: 'sts:*', Principal: { AWS: `${ARN}:root` } };

export const roleNamed = (RoleName: string) => ({ RoleName, AssumeRolePolicyDocument: policyOf(TRUST) });
export const numbered = (prefix: string, length: number) => Array.from({ length }, (_, n) => prefix + n);
export const tagsNamed = (...keys: string[]) => keys.map((Key) => ({ Key, Value: 'v' }));

export function callsOf(send: AnyCall, service: 'iam' | 'sts', options: S3Options = {}) {
  const call = async (operation: string, input: object = {}) =>
    succeeded(await send(`${service}:${operation}`, input, options));
  return {
    call,
    /** Returns the text of each element of the response that has this name. */
    async read(name: string, operation: string, input: object = {}) {
      const parts = (await call(operation, input)).split(`<${name}>`).slice(1);
      return parts.map((part) => part.slice(0, part.indexOf('<')));
    },
    async refuses(code: string, operation: string, input: object = {}, message = /./) {
      const reply = await send(`${service}:${operation}`, input, options);
      assert.equal(reply.code, code, `${operation} ${JSON.stringify(input).slice(0, 300)}: ${reply.text}`);
      assert.match(reply.text, message);
    },
  };
}
