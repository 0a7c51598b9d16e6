/** AWS STS: combines the service model and the operation table into a service for the pipeline. */
import type { Operation, Service } from '../../core/call.ts';
import { ServiceError } from '../../core/errors.ts';
import type { Json, JsonObject } from '../../core/json.ts';
import { requestParameters } from '../../core/request-parameters.ts';
import { serviceOperations } from '../../core/service-operations.ts';
import type { OperationModel } from '../../core/shapes/operation-model.ts';
import { type AssumeRoleResponse, operations as model } from '../../core/shapes/sts.ts';
import type { SigV4Policy } from '../../platform/auth/sigv4/verifier.ts';
import { operationTable, type StsRow } from './operations/index.ts';
import type { Sts, StsCall } from './sts.ts';

/** STS accepts presigned URLs, because Kubernetes and Vault use a presigned GetCallerIdentity as proof of identity. */
export const stsSignatures: ReadonlyMap<string, SigV4Policy> = new Map([
  ['sts', { path: 'normalised', presigned: true }],
]);

/** Creates the service. Unimplemented operations validate their input, then fail with UnsupportedOperation. */
export const stsService = (sts: Sts): Service => ({
  name: 'sts',
  eventSource: 'sts.amazonaws.com',
  operations: serviceOperations({
    model,
    table: new Map(Object.entries(operationTable) as unknown as [string, Row][]),
    build: (shapes, row) => build(shapes, row, sts),
    unsupported: (name) => new ServiceError('UnsupportedOperation', `${name} is not supported yet.`),
  }),
});

type Row = StsRow<Readonly<Record<string, Json>>, unknown, unknown>;

function build({ name, input, output }: OperationModel, row: Row, sts: Sts): Operation {
  const audit = requestParameters(input, row.audit);
  return {
    name,
    input,
    output,
    readOnly: true,
    async resolve(given, call) {
      const found = await row.resolve(given as never, call as StsCall, sts);
      const named = new Set(found.targets.map(({ resource }) => resource));
      call.record.resources.push(...[...named].filter((resource) => resource !== '*'));
      return found;
    },
    async run(given, call, resolved) {
      const answer = await row.run(given as never, call as StsCall, resolved, sts);
      call.record.responseElements = sessionElements(answer as Partial<AssumeRoleResponse>);
      return answer;
    },
    audit: (given) => (row.audit.length === 0 ? null : audit(given as Readonly<Record<string, Json>>)),
  };
}

/** Returns the ids that link this event to the new session's events. The secret and token are never journalled. */
function sessionElements({
  Credentials: made,
  AssumedRoleUser: user,
}: Partial<AssumeRoleResponse>): JsonObject | null {
  if (made === undefined) return null;
  const credentials = { accessKeyId: made.AccessKeyId, expiration: new Date(made.Expiration).toISOString() };
  if (user === undefined) return { credentials };
  return { credentials, assumedRoleUser: { assumedRoleId: user.AssumedRoleId, arn: user.Arn } };
}
