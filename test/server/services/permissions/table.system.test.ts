/**
 * Runs the permission table (table.ts). For each row, the request must be denied without any one of its
 * permissions. It must then succeed with exactly these permissions, which shows that each denial was due to
 * the missing one, and that each check has the resource and the context of the row.
 */

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { requirePrograms } from '../../../support/programs.ts';
import type { S3Reply } from '../s3/s3-raw.ts';
import { arnOf, type Permission, type Request } from './row.ts';
import { startSite, USER } from './site.ts';
import { table } from './table.ts';

// Subjects: src/server/services/ src/server/platform/service/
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

/** Sends the request as a user who has only these permissions. */
async function sendWith(request: Request, permissions: readonly Permission[]): Promise<S3Reply> {
  await using grants = new AsyncDisposableStack();
  for (const { action, resource: KeyId, context } of permissions.filter(({ isGrant }) => isGrant)) {
    const { GrantId } = await site.json('kms:CreateGrant', {
      KeyId,
      GranteePrincipal: arnOf('iam', `user/${USER}`),
      Operations: [action.slice('kms:'.length)],
      Constraints: { EncryptionContextEquals: context },
    });
    grants.defer(async () => void (await site.must('kms:RevokeGrant', { KeyId, GrantId })));
  }
  // A policy needs a statement. Every caller has this permission anyway.
  const statements = [
    { action: 'sts:GetCallerIdentity', resource: '*', context: {} },
    ...permissions.filter(({ isGrant }) => !isGrant),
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
    }
    const reply = await sendWith(request, request.needs);
    const isAnswered = request.error === undefined ? reply.status < 300 : reply.code === request.error;
    assert.ok(
      isAnswered && !isDenied(request, reply),
      `Failed with all permissions: ${reply.status} ${reply.text}`,
    );
  });
