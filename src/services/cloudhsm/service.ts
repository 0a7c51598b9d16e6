/**
 * Builds the service for the request pipeline from the service model and the operation table. The server refuses to
 * start if the two disagree.
 */
import type { Operation, Service } from '../../core/call.ts';
import type { Json } from '../../core/json.ts';
import { requestParameters } from '../../core/request-parameters.ts';
import { serviceOperations } from '../../core/service-operations.ts';
import { operations as model, type Tag } from '../../core/shapes/cloudhsmv2.ts';
import type { OperationModel } from '../../core/shapes/operation-model.ts';
import { tagCondition } from '../../platform/auth/tag-conditions.ts';
import type { RowsChange } from '../../platform/database/rows-contract.ts';
import { requireBackup } from './backups.ts';
import type { CloudHsm, CloudHsmCall } from './cloudhsm.ts';
import { tagsOf } from './cluster/describe.ts';
import { requireCluster } from './clusters.ts';
import { notSupported } from './errors.ts';
import type { OperationRow, Tagged } from './handler.ts';
import { backupArn, clusterArn } from './ids.ts';
import { operationTable } from './operations/index.ts';

type Input = Readonly<Record<string, Json>>;
type Built<Resolved> = Operation<Input, unknown, Resolved, RowsChange>;

/** Returns the service. Throws if the operation table names an operation or input member that the model lacks. */
export const cloudHsmService = (parts: CloudHsm): Service => ({
  name: 'cloudhsm',
  eventSource: 'cloudhsm.amazonaws.com',
  operations: serviceOperations({
    model,
    table: new Map(Object.entries(operationTable)),
    build: (shapes, row) => build(shapes, row, parts) as Operation,
    unsupported: notSupported,
  }),
});

function build({ name, input, output }: OperationModel, row: OperationRow, parts: CloudHsm) {
  for (const member of row.audit)
    if (!Object.hasOwn(input.members, member))
      throw new Error(`operation ${name} names member ${member}, which its input shape lacks`);
  const { action, readOnly } = row;
  const wire = { name, input, output, readOnly, audit: requestParameters(input, row.audit) };
  const on = <Resolved>(
    find: (input: Input, call: CloudHsmCall) => Promise<Found<Resolved>>,
    run: Built<Resolved>['run'],
  ): Built<Found<Resolved>> => ({
    ...wire,
    async resolve(given, call) {
      const found = await find(given, call);
      const { resource } = found;
      if (resource !== '*') call.record.resources.push(resource);
      const tags = {
        resource: found.tags,
        added: given.TagList as readonly Tag[] | undefined,
        removed: given.TagKeyList as readonly string[] | undefined,
      };
      const conditions = (key: string) => tagCondition(key, tags);
      return { resolved: found, targets: [{ action, resource, account: call.account, conditions }] };
    },
    run: (given, call, found) => run(given, call, found.require()),
  });
  switch (row.kind) {
    case 'account':
      return on<unknown>(
        async (given, call) => {
          const id = row.sourceBackup?.(given);
          return id === undefined ? NO_RESOURCE : findBackup(id, call, parts);
        },
        (given, call) => row.run(given, call, parts),
      );
    case 'cluster':
      return on(
        (given, call) => findCluster(String(given.ClusterId), call, parts),
        (given, call, cluster) => row.run(given, call, cluster, parts),
      );
    case 'backup':
      return on(
        (given, call) => findBackup(String(given.BackupId), call, parts),
        (given, call, backup) => row.run(given, call, backup, parts),
      );
    case 'tags':
      return on(
        (given, call) => findTagged(String(given.ResourceId), call, parts),
        (given, call, resource) => row.run(given, call, resource, parts),
      );
  }
}

interface Found<Resolved> {
  /** The ARN, whether or not the resource exists. */
  readonly resource: string;
  readonly tags: readonly Tag[] | undefined;
  /** Returns the resource, or throws CloudHsmResourceNotFoundException. Call it only after authorisation. */
  require(): Resolved;
}

const NO_RESOURCE: Found<null> = { resource: '*', tags: undefined, require: () => null };

/** Resources of other accounts are not found, as on AWS. */
async function findCluster(id: string, call: CloudHsmCall, { clusters }: CloudHsm) {
  const stored = await clusters.get(call, id);
  return {
    resource: clusterArn(call, id),
    tags: stored && tagsOf(stored.value),
    require: () => requireCluster(stored, id),
  };
}

async function findBackup(id: string, call: CloudHsmCall, { backups }: CloudHsm) {
  const stored = await backups.get(call, id);
  return {
    resource: backupArn(call, id),
    tags: stored?.value.tags,
    require: () => requireBackup(stored, id),
  };
}

async function findTagged(id: string, call: CloudHsmCall, parts: CloudHsm): Promise<Found<Tagged>> {
  if (id.startsWith('cluster-')) {
    const found = await findCluster(id, call, parts);
    return { ...found, require: () => ({ kind: 'cluster', stored: found.require() }) };
  }
  const found = await findBackup(id, call, parts);
  return { ...found, require: () => ({ kind: 'backup', stored: found.require() }) };
}
