/** Decodes and validates the parameters of each operation in the service models, with their real patterns. */
import assert from 'node:assert/strict';
import type { Shape } from '../../../src/base/aws/shape.ts';
import { operations as cloudhsm } from '../../../src/base/aws/shapes/cloudhsmv2.ts';
import { operations as cloudtrail } from '../../../src/base/aws/shapes/cloudtrail.ts';
import { operations as ebs } from '../../../src/base/aws/shapes/ebs.ts';
import { operations as ec2 } from '../../../src/base/aws/shapes/ec2.ts';
import { operations as iam } from '../../../src/base/aws/shapes/iam.ts';
import { operations as kms } from '../../../src/base/aws/shapes/kms.ts';
import { operations as xksProxy } from '../../../src/base/aws/shapes/kms-xks-proxy.ts';
import { operations as lockholm } from '../../../src/base/aws/shapes/lockholm.ts';
import type { Model } from '../../../src/base/aws/shapes/operation-model.ts';
import { operations as tagging } from '../../../src/base/aws/shapes/resourcegroupstaggingapi.ts';
import { operations as sts } from '../../../src/base/aws/shapes/sts.ts';
import { operations as xks } from '../../../src/base/aws/shapes/xks.ts';
import { jsonBodyLimit } from '../../../src/platform/api/json/body-limit.ts';
import { compileDecoder, parseBody } from '../../../src/platform/api/json/decode.ts';
import { compileValidator } from '../../../src/platform/api/json/validate.ts';
import { clientError, ofBytes } from '../target.ts';

/** Returns a value that has every member. It need not be valid, since validation continues after an error. */
function sampleOf(shape: Shape): unknown {
  switch (shape.type) {
    case 'structure':
      return Object.fromEntries(Object.entries(shape.members).map(([name, each]) => [name, sampleOf(each)]));
    case 'list':
      return [sampleOf(shape.member)];
    case 'map':
      return { a: sampleOf(shape.value) };
    case 'string':
      return (
        shape.enum?.[0] ?? (shape.pattern?.includes('arn:') ? 'arn:aws:kms:us-east-1:111122223333:a/a' : 'a')
      );
    case 'blob':
      return 'AAAA';
    case 'boolean':
      return true;
    default:
      return 1;
  }
}

/** An input is the name of an operation, followed by its parameters in JSON. */
function ofOperations(operations: Model['operations']) {
  const routes = Object.values(operations).map(({ name, input }) => ({
    name,
    seed: name + JSON.stringify(sampleOf(input)),
    limit: name.length + jsonBodyLimit(input),
    decode: compileDecoder(input),
    validate: compileValidator(input),
  }));
  const routeOf = (input: Buffer) => {
    const name = input.toString('latin1', 0, input.indexOf('{'));
    return routes.find((each) => each.name === name);
  };
  const parse = (input: Buffer) => {
    const route = routeOf(input);
    if (route === undefined || input.length > route.limit) return undefined;
    const fields = route.decode(parseBody(input.subarray(route.name.length)));
    try {
      route.validate(fields);
    } catch (error) {
      assert(clientError(error), error as Error);
    }
    return fields;
  };
  return {
    ...ofBytes(parse, clientError, ...routes.map(({ seed }) => seed)),
    maxBytes: (input: Buffer) => routeOf(input)?.limit ?? input.length,
  };
}

export const models = { cloudhsm, cloudtrail, ebs, ec2, iam, kms, lockholm, sts, tagging, xks, xksProxy };

/** Returns the size in bytes of the largest body that an operation of these services accepts. */
export const largestBodyOf = (...services: readonly Model['operations'][]): number =>
  Math.max(...services.flatMap((each) => Object.values(each).map(({ input }) => jsonBodyLimit(input))));

export const operationTargets = Object.fromEntries(
  Object.entries(models).map(([name, operations]) => [`parameters of ${name}`, ofOperations(operations)]),
);
