/**
 * Runs the permission table (table.ts). For each row, the request must be denied without any one of its
 * permissions, and also if the policy of a key or bucket denies one. It must then succeed with exactly these
 * permissions, which shows that each denial was due to the withheld one, and that each check has the resource
 * and the context of the row.
 */

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { FIRST_ACCOUNT } from '../../../src/base/ids.ts';
import type { S3Reply } from '../../s3/s3-raw.ts';
import { requirePrograms } from '../../support/programs.ts';
import { findResourcePolicy } from './resource-policies.ts';
import type { Permission, Request } from './row.ts';
import { OTHER_ACCOUNT, startSite, USER } from './site.ts';
import { table } from './table.ts';

// Subjects: src/platform/service/
await requirePrograms('openssl');
const site = await startSite();
after(() => site.stop());

const statementOf = ({ action, resource, context, unless }: Permission) => ({
  Effect: 'Allow',
  Action: action,
  Resource: resource,
  ...(Object.keys(context).length > 0 && { Condition: { StringEquals: context } }),
  ...(unless && { Condition: { StringNotEquals: unless } }),
});

const callerOf = ({ isFromOtherAccount }: Request): string =>
  `arn:aws:iam::${isFromOtherAccount ? OTHER_ACCOUNT : FIRST_ACCOUNT}:user/${USER}`;

/** Returns the statement of a resource policy that allows or denies exactly this permission to the caller. */
const resourceStatementOf = (Effect: 'Allow' | 'Deny', request: Request, permission: Permission) => ({
  ...statementOf(permission.givenBy === 'grant' ? { ...permission, context: {} } : permission),
  Effect,
  Principal: { AWS: callerOf(request) },
});

/** Sends the request as a user who has only these permissions. */
async function sendWith(request: Request, permissions: readonly Permission[]): Promise<S3Reply> {
  const givenBy = (way: Permission['givenBy']) => permissions.filter((each) => each.givenBy === way);
  await using given = new AsyncDisposableStack();
  for (const { action, resource: KeyId, context } of givenBy('grant')) {
    const { GrantId } = await site.json('kms:CreateGrant', {
      KeyId,
      GranteePrincipal: callerOf(request),
      Operations: [action.slice('kms:'.length)],
      Constraints: { EncryptionContextEquals: context },
    });
    given.defer(async () => void (await site.must('kms:RevokeGrant', { KeyId, GrantId })));
  }
  for (const permission of givenBy('bucket policy')) {
    const addStatement = (await findResourcePolicy(site, permission.resource)) ?? assert.fail('no bucket');
    given.use(await addStatement(resourceStatementOf('Allow', request, permission)));
  }
  // A policy needs a statement. Every caller has this permission anyway.
  const statements = [
    { action: 'sts:GetCallerIdentity', resource: '*', context: {} },
    ...givenBy(undefined),
  ].map(statementOf);
  return await request.send(await (request.isFromOtherAccount ? site.other : site).userWith(statements));
}

/**
 * A batch operation has the code of a denial in a successful response, and a response to HEAD has no body.
 */
const isDenied = (request: Request, reply: S3Reply): boolean =>
  reply.status === 403 ||
  /AccessDenied|UnauthorizedOperation/.test(reply.text + reply.headers['x-amzn-errortype']) ||
  (reply.status < 300 && request.isDenied?.(reply) === true);

for (const { operation, when, prepare } of table)
  test(`${operation} ${when}`, async () => {
    const request = await prepare(site);
    assert.ok(request.needs.length > 1, 'A row needs more than one permission.');
    for (const withheld of request.needs) {
      const reply = await sendWith(
        request,
        request.needs.filter((each) => each !== withheld),
      );
      assert.ok(
        isDenied(request, reply),
        `Not denied without ${JSON.stringify(withheld)}: ${reply.status} ${reply.text}`,
      );
      // A bucket policy cannot name this action, and is left out of its check (`sourceVersionTargets`).
      if (withheld.action === 'lockholm:StateObjectDate') continue;
      // The key policy is left out of this check, so that whoever can edit it cannot grant the action.
      if (withheld.action === 'lockholm:AcknowledgeKeyLoss') continue;
      const addStatement = await findResourcePolicy(site, withheld.resource);
      if (addStatement === undefined) continue;
      await using _deny = await addStatement(resourceStatementOf('Deny', request, withheld));
      const denied = await sendWith(request, request.needs);
      assert.ok(
        isDenied(request, denied),
        `Not denied by the resource policy: ${JSON.stringify(withheld)}: ${denied.status} ${denied.text}`,
      );
    }
    const reply = await sendWith(request, request.needs);
    const isAnswered = request.error === undefined ? reply.status < 300 : reply.code === request.error;
    assert.ok(
      isAnswered && !isDenied(request, reply),
      `Failed with all permissions: ${reply.status} ${reply.text}`,
    );
  });
