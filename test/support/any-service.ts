/**
 * Calls the operations of the JSON and query services by their action names, and returns the undecoded
 * replies.
 */

import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import type { Shape } from '../../src/base/aws/shape.ts';
import type { ServiceDefinition } from '../../src/platform/service/definition.ts';
import { type Callee, type S3Options, type S3Reply, s3Caller } from '../s3/s3-raw.ts';

const SHAPES = new URL('../../src/base/aws/shapes/', import.meta.url);
/** The models that are not named after their service. */
const MODEL_NAMES: Readonly<Record<string, string>> = {
  cloudhsm: 'cloudhsmv2',
  tagging: 'resourcegroupstaggingapi',
};
/** The models by file name. The server's list of services has them too, but loads most of the server. */
const models = new Map<string, ServiceDefinition['model']>();
for (const file of readdirSync(SHAPES).filter((name) => /^[\w-]+\.ts$/.test(name)))
  models.set(file, await import(new URL(file, SHAPES).href));

/** `action` is the service and the operation, such as `iam:GetUser`. */
export type AnyCall = (action: string, input?: object, options?: S3Options) => Promise<S3Reply>;

export function anyCaller(server: Callee): AnyCall {
  const send = s3Caller(server);
  return (action, input = {}, options = {}) => {
    const [service = '', Action] = action.split(':');
    const model = models.get(`${MODEL_NAMES[service] ?? service}.ts`);
    const { targetPrefix, apiVersion } = model?.metadata ?? {};
    const members = service === 'ec2' ? ec2Members(input, model?.operations[Action ?? '']?.input) : input;
    const Version = targetPrefix === undefined ? apiVersion : undefined;
    const body = Version
      ? new URLSearchParams(fields({ Action, Version, ...members })).toString()
      : JSON.stringify(input);
    const headers = Version
      ? { 'Content-Type': 'application/x-www-form-urlencoded' }
      : { 'Content-Type': 'application/x-amz-json-1.1', 'X-Amz-Target': `${targetPrefix}.${Action}` };
    return send('POST', '/', { ...options, service, body, headers: { ...headers, ...options.headers } });
  };
}

/** Gives members their names on the wire, and numbers the items of lists. */
const ec2Members = (input: object, shape?: Shape): object =>
  Object.fromEntries(
    Object.entries(input).map(([key, value]) => {
      const { wireNames, members } = shape?.type === 'structure' ? shape : {};
      const [name, inner] =
        shape?.type === 'list' ? [Number(key) + 1, shape.member] : [wireNames?.[key] ?? key, members?.[key]];
      return [name, typeof value === 'object' ? ec2Members(value, inner) : value];
    }),
  );

const fields = (input: object, prefix = ''): [string, string][] =>
  Object.entries(input).flatMap(([key, value]): [string, string][] => {
    const name = prefix + (Array.isArray(input) ? `member.${Number(key) + 1}` : key);
    if (value === undefined) return [];
    return typeof value === 'object' ? fields(value, `${name}.`) : [[name, String(value)]];
  });

/** Returns the text of a reply that must be a success. */
export function succeeded({ status, text }: S3Reply): string {
  assert.ok(status < 300, text);
  return text;
}

export const element = (text: string, name: string): string =>
  new RegExp(`<${name}>(.*?)</${name}>`).exec(text)?.[1] ?? '';

/** Returns the credentials in a response of IAM or STS. */
export const credentialsIn = (text: string) => ({
  accessKeyId: element(text, 'AccessKeyId'),
  secretAccessKey: element(text, 'SecretAccessKey'),
  sessionToken: element(text, 'SessionToken'),
});

export const policyOf = (...Statement: readonly object[]): string =>
  JSON.stringify({ Version: '2012-10-17', Statement });
