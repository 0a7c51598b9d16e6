/** Determines which permissions each IAM operation needs. */

import type { Caller } from '../../core/call.ts';
import { ServiceError } from '../../core/errors.ts';
import { assertDefined, parseRegion } from '../../core/ids.ts';
import { operations as model } from '../../core/shapes/iam.ts';
import { CallDirectory } from '../../platform/auth/directory/directory.ts';
import type { Behaviour, OperationRow } from '../../platform/service/operation.ts';
import { type Conditional, iamConditions } from './conditions.ts';
import type { IamRow } from './handler.ts';
import type { Iam, IamCall } from './iam.ts';
import { operationTable } from './operation-table.ts';
import { protectLinkedRole } from './service-links.ts';

/**
 * IAM is global, so policies see this Region whichever one a request is signed for (IAM user guide,
 * "aws:RequestedRegion").
 */
const IAM_REGION = assertDefined(parseRegion('us-east-1'), 'Region');

/** The journal shows every input member, so an operation with a sensitive one stops the start. */
export const operations = [...operationTable].map(
  ([name, row]): OperationRow<Iam> => ({
    name,
    readOnly: row.readOnly,
    accepts: 'all',
    audit: Object.keys(model[name as keyof typeof model].input.members),
    bind: (iam) => behaviourOf(name, row, iam),
  }),
);

function behaviourOf(name: string, row: IamRow, shared: Iam): Behaviour {
  return {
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
    async run(given, call, iam: Iam) {
      if (!row.readOnly) await protectLinkedRole(name, given as object, call.account, iam.directory);
      return row.run(given as never, call as IamCall, iam);
    },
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
