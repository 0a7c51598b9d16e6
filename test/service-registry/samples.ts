/** Creates tagged resources of a service, and returns a valid request for each of its operations. */

import type { Shape } from '../../src/base/aws/shape.ts';
import type { ServiceDefinition } from '../../src/platform/service/definition.ts';
import type { OperationDeclaration } from '../../src/platform/service/operation.ts';
import { parseResourceArn } from '../../src/platform/service/resource.ts';
import { ec2Samples } from '../ebs/samples.ts';
import {
  cloudHsmSamples,
  IAM,
  iamSamples,
  inputOf,
  kmsSamples,
  type Sample,
  SECRET,
  s3Samples,
  samplesOf,
  stsSamples,
  Tags,
} from '../platform/auth/sample-requests.ts';
import { s3Caller } from '../s3/s3-raw.ts';
import type { AnyCall } from '../support/any-service.ts';
import { succeeded } from '../support/any-service.ts';
import type { TestHypervisor } from '../support/attestation.ts';
import { ebsClient, putInput } from '../support/ebs.ts';
import type { Reachable } from '../system/clients/environment.ts';

export interface SampleParts {
  readonly call: AnyCall;
  readonly server: Reachable;
  readonly hypervisor: TestHypervisor;
}

/** Add a service here if `derivedSamples` cannot build its requests. */
const written: Readonly<Record<string, (parts: SampleParts) => Promise<Sample[]>>> = {
  iam: ({ call }) => iamSamples(call),
  ec2: ({ call }) => ec2Samples(call),
  async ebs({ server }) {
    const ebs = ebsClient(s3Caller(server));
    const SnapshotId = await ebs.upload({ 0: SECRET }, { Encrypted: true, Tags });
    const inputs = {
      StartSnapshot: { VolumeSize: 1, Tags },
      PutSnapshotBlock: putInput(SnapshotId, 0, Buffer.from(SECRET)),
      CompleteSnapshot: { SnapshotId, ChangedBlocksCount: 1 },
      ListSnapshotBlocks: { SnapshotId },
      ListChangedBlocks: { FirstSnapshotId: SnapshotId, SecondSnapshotId: SnapshotId },
      GetSnapshotBlock: { SnapshotId, ...(await ebs.json('ListSnapshotBlocks', { SnapshotId })).Blocks[0] },
    };
    return Object.entries(inputs).map(([operation, input]) => ({
      operation,
      action: `ebs:${operation}`,
      input,
      send: (options) => ebs.send(operation as keyof typeof inputs, input, options),
    }));
  },
  sts: async ({ call }) => stsSamples(call),
  kms: ({ call, hypervisor }) => kmsSamples(call, hypervisor, `${IAM}:role/sample`),
  cloudhsm: ({ call, server }) => cloudHsmSamples(call, server),
  async s3({ server }) {
    const s3 = s3Caller(server);
    const more = (operation: string, method: string, path: string): Sample => ({
      operation,
      action: `s3:${operation}`,
      send: (options) => s3(method, path, options),
    });
    return [
      ...(await s3Samples(server)),
      more('HeadBucket', 'HEAD', '/sample'),
      more('HeadObject', 'HEAD', '/sample/a'),
    ];
  },
};

export const hasDerivedSamples = ({ name }: ServiceDefinition): boolean => !(name in written);

export const samplesFor = (service: ServiceDefinition, parts: SampleParts): Promise<Sample[]> =>
  written[service.name]?.(parts) ?? derivedSamples(service, parts.call);

/** Returns the ARNs of the resources that have a tag, of one type or service. */
export async function taggedArns(call: AnyCall, type: string, Key = 'env'): Promise<string[]> {
  const reply = await call('tagging:GetResources', { ResourceTypeFilters: [type], TagFilters: [{ Key }] });
  return JSON.parse(succeeded(reply)).ResourceTagMappingList.map(
    ({ ResourceARN }: { ResourceARN: string }) => ResourceARN,
  );
}

/**
 * Calls each Create operation, then names the first resource in every required member that is a name, id or
 * ARN.
 */
async function derivedSamples(
  { name: service, model, operations, resources }: ServiceDefinition,
  call: AnyCall,
): Promise<Sample[]> {
  const key = JSON.parse(succeeded(await call('kms:CreateKey'))).KeyMetadata.Arn;
  const apiOf = ({ name, accepts }: OperationDeclaration<unknown>, resource: string, arn = resource) => {
    const { members = {}, required = [] } = model.operations[name]?.input ?? {};
    const value = (member: string, shape: Shape): unknown => {
      if (accepts !== 'all' && !accepts.includes(member)) return undefined;
      if (/^Tag(?:s|List)$/.test(member)) return shape.type === 'map' ? { env: 'prod' } : Tags;
      if (shape.type === 'blob') return Buffer.from(SECRET);
      if (shape.type !== 'string') return undefined;
      if (shape.sensitive) return SECRET.length < (shape.min ?? 0) ? 'a'.repeat(shape.min ?? 0) : SECRET;
      if (/Key(?:Id|Arn)$/.test(member)) return key;
      if (!required.includes(member)) return undefined;
      if (/Arn$/i.test(member)) return arn;
      // An id of another form, such as that of another service's resource, is derived from its pattern.
      const fits = new RegExp(shape.pattern ?? '').test(resource);
      return /(?:Name|Id)$/.test(member) && fits ? resource : undefined;
    };
    return {
      service,
      model: model.operations,
      built: [name],
      members: Object.fromEntries(
        Object.entries(members).map(([member, shape]) => [member, value(member, shape)]),
      ),
    };
  };
  // CreateRecoveryKey succeeds only after a theft.
  const creations = operations.filter(
    ({ name }) => name.startsWith('Create') && name !== 'CreateRecoveryKey',
  );
  for (const operation of creations)
    succeeded(
      await call(`${service}:${operation.name}`, inputOf(apiOf(operation, 'sample'), operation.name)),
    );
  const [type] = resources;
  const [arn = 'sample'] = type ? await taggedArns(call, type.type) : [];
  const name = (type && parseResourceArn(type, arn)?.name) ?? arn;
  return operations.flatMap((operation) =>
    samplesOf(call, creations.includes(operation) ? apiOf(operation, 'new') : apiOf(operation, name, arn)),
  );
}
