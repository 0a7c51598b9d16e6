/** AWS IAM: combines the service model and the operation table into a service for the pipeline. */

import type { Caller, Operation, Service } from '../../core/call.ts';
import { ServiceError } from '../../core/errors.ts';
import { assertDefined, parseRegion } from '../../core/ids.ts';
import type { JsonObject } from '../../core/json.ts';
import { serviceOperations } from '../../core/service-operations.ts';
import { operations as model } from '../../core/shapes/iam.ts';
import type { OperationModel } from '../../core/shapes/operation-model.ts';
import { CallDirectory } from '../../platform/auth/directory/directory.ts';
import { type Conditional, iamConditions } from './conditions.ts';
import type { OperationRow } from './handler.ts';
import type { Iam, IamCall } from './iam.ts';
import { operationTable } from './operation-table.ts';

/**
 * IAM is global, so policies see this Region whichever one a request is signed for (IAM user guide,
 * "aws:RequestedRegion").
 */
const IAM_REGION = assertDefined(parseRegion('us-east-1'), 'Region');

/** Creates the service. Operations that are not implemented fail with UnsupportedOperation. */
export const iamService = (iam: Iam): Service => ({
  name: 'iam',
  eventSource: 'iam.amazonaws.com',
  operations: serviceOperations({
    model,
    table: operationTable,
    build: (shapes, row) => build(shapes, row, iam),
    unsupported: (name) => new ServiceError('UnsupportedOperation', `${name} is not supported.`),
  }),
});

function build({ name, input, output }: OperationModel, row: OperationRow, shared: Iam): Operation {
  return {
    name,
    input,
    output,
    readOnly: row.readOnly,
    async resolve(given, call) {
      refuseOwnSession(call.caller);
      const iam: Iam = { ...shared, directory: new CallDirectory(shared.rows) };
      const resource = await row.resource(given as never, call as IamCall, iam);
      if (resource !== '*') call.record.resources.push(resource);
      const asked = given as Conditional;
      const conditions = iamConditions(name, asked, resource, call.account, iam.directory);
      const target = { resource, account: call.account, region: IAM_REGION, conditions };
      const targets = [{ ...target, action: `iam:${name}` }];
      // CreateUser with tags needs iam:TagUser too (IAM user guide, "Tags for IAM resources").
      if (name.startsWith('Create') && (asked.Tags ?? []).length > 0)
        targets.push({ ...target, action: `iam:Tag${name.slice('Create'.length)}` });
      const further = (await row.alsoNeeds?.(given as never, call as IamCall, iam)) ?? [];
      for (const { action, resource, entity, values = {} } of further) {
        const ofEntity = iamConditions(name, asked, entity, call.account, iam.directory);
        const own = new Map(Object.entries(values).map(([key, value]) => [key, [value]]));
        const conditions = (key: string) => own.get(key) ?? ofEntity(key);
        targets.push({ action, resource, account: call.account, region: IAM_REGION, conditions });
      }
      return { resolved: iam, targets };
    },
    run: (given, call, iam) => row.run(given as never, call as IamCall, iam as Iam),
    // No input member is secret, so all are logged. CloudTrail lower-cases the first letter of their names.
    audit: (given) => shown(given as JsonObject),
  };
}

/**
 * Refuses sessions from GetSessionToken and GetFederationToken, which could otherwise create permanent credentials.
 * They cannot call IAM without MFA (IAM user guide, "Compare AWS STS credentials"), and MFA is not supported.
 */
function refuseOwnSession({ session }: Caller): void {
  if (session !== undefined && session.type !== 'AssumedRole')
    throw new ServiceError(
      'UnrecognizedClientException',
      'Credentials of GetSessionToken and GetFederationToken cannot call IAM: use an access key or a role.',
    );
}

const shown = (input: JsonObject): JsonObject =>
  Object.fromEntries(
    Object.entries(input).map(([name, value]) => [name.charAt(0).toLowerCase() + name.slice(1), value]),
  );
