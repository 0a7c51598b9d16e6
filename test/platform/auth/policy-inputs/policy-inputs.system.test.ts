/**
 * Tests what the server gives to the policy evaluator: the value of each condition key, and the policies of
 * each source. The evaluator's own tests cannot notice a wrong or a missing input.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import { setTimeout as delay } from 'node:timers/promises';
import type { S3Options, S3Reply } from '../../../s3/s3-raw.ts';
import { policyOf } from '../../../support/any-service.ts';
import { sources } from './policy-sources.ts';
import type { Probe } from './probes.ts';
import { ALLOW_ALL, call, createRole, createUser, provider, run, signedBy } from './site.ts';
import { suppliedKeys } from './supplied-keys.ts';
import { table } from './table/index.ts';
import type { Row } from './table/row.ts';

// Subjects: src/cloudhsm/ src/ebs/ src/kms/ src/lockholm-api/ src/s3/ src/tagging/ src/xks/

const isDenied = ({ status, text }: Pick<S3Reply, 'status' | 'text'>): boolean =>
  status === 403 || text.includes('AccessDenied');

test('every condition key that the server supplies has a row with a value', async () => {
  const tested = table
    .flatMap(([, , ...rows]) => rows)
    .filter(([, , , operator]) => operator !== 'Null')
    .map(([key]) => key.replace(provider, 'issuer').toLowerCase());
  // Some keys are followed by the name of a tag, an attribute or a register.
  const hasRow = (key: string) =>
    tested.some((each) => each === key || each.startsWith(/[:/]$/.test(key) ? key : `${key}/`));
  const supplied = await suppliedKeys();
  assert.deepEqual(
    supplied.filter((key) => !hasRow(key)),
    [],
    'Add a row to table/, or add a name that is no condition key to NOT_KEYS in supplied-keys.ts.',
  );
  // The search must also find the keys of the table, or it has stopped working.
  const isFound = (key: string) => key.startsWith('issuer:') || supplied.some((each) => key.startsWith(each));
  assert.deepEqual(
    tested.filter((key) => !isFound(key)),
    [],
  );
});

/** The most rows whose near misses fit into a user's inline policy. */
const ROWS_AT_ONCE = 8;

/**
 * Tests rows with two requests. One Deny statement that requires every match must apply, and none of the
 * statements for the near misses may. Returns a description of each wrong outcome.
 */
async function faultsOf(probe: Probe, rows: readonly Row[]): Promise<readonly string[]> {
  const matches: Record<string, object> = {};
  for (const [key, match, , operator = 'StringEquals'] of rows)
    matches[operator] = { ...matches[operator], [key]: match };
  const misses = rows.map(([key, , miss, operator = 'StringEquals']) => ({ [operator]: { [key]: miss } }));
  const [matched, missed] = [await probe([matches]), await probe(misses)];
  return [
    ...(isDenied(matched) ? [] : [`not denied by ${JSON.stringify(matches)}: ${matched.text}`]),
    ...(isDenied(missed) || missed.status >= 500
      ? [`refused with ${JSON.stringify(misses)}: ${missed.text}`]
      : []),
  ];
}

for (const [request, probe, ...rows] of table)
  test(`the values of the condition keys of ${request}`, async () => {
    for (let start = 0; start < rows.length; start += ROWS_AT_ONCE) {
      const some = rows.slice(start, start + ROWS_AT_ONCE);
      assert.equal(new Set(some.map(([key]) => key)).size, some.length, 'a key has one row in an entry');
      const faults = await faultsOf(probe, some);
      if (faults.length === 0) continue;
      // The test has failed. Find the rows that are wrong, for its message.
      const ofRows = (await Array.fromAsync(some, (row) => faultsOf(probe, [row]))).flat();
      assert.fail((ofRows.length > 0 ? ofRows : faults).join('\n'));
    }
  });

for (const { name, action, store, requests } of sources)
  test(`a Deny wins as the last statement of ${name}`, async () => {
    const unrelated = {
      Effect: 'Deny',
      Action: action,
      Condition: { StringEquals: { 'aws:userid': 'nobody' } },
    };
    const replies = () =>
      Array.fromAsync(Object.entries(requests), async ([caller, send]) => ({ caller, ...(await send()) }));
    await store([unrelated, { Effect: 'Deny', Action: action }]);
    const withDeny = await replies();
    await store([unrelated]);
    for (const { caller, status, text } of await replies()) assert.equal(status, 200, `${caller}: ${text}`);
    for (const reply of withDeny) assert.ok(isDenied(reply), `${reply.caller}: ${reply.text}`);
  });

test("the guide's policy revokes the sessions that were issued before it, and no others", async () => {
  // docs/identity/iam.md, "Revoke a leaked access key and its sessions".
  const { key } = await createUser('web-shop');
  const { arn: RoleArn } = await createRole('packing');
  const createSessions = async (): Promise<S3Options[]> =>
    [
      await run('sts:GetSessionToken', {}, key),
      await run('sts:GetFederationToken', { Name: 'name', Policy: policyOf(ALLOW_ALL) }, key),
      await run('sts:AssumeRole', { RoleArn, RoleSessionName: 'name' }, key),
    ].map(signedBy);
  const outcomes = (callers: readonly S3Options[]) =>
    Array.fromAsync(callers, async (caller) => {
      const { status, text } = await call('kms:ListKeys', {}, caller);
      return text.includes('explicit deny') ? 'denied' : status;
    });
  const older = await createSessions();
  // The guide's `date` and a session's time of issue are both in whole seconds, and can be equal.
  const revokedAt = Math.floor(Date.now() / 1000) * 1000;
  assert.deepEqual(await outcomes(older), [200, 200, 200]);

  const guide = readFileSync(new URL('../../../../docs/identity/iam.md', import.meta.url), 'utf8');
  const [, operator = ''] = /"(\w+)": \{"aws:TokenIssueTime"/.exec(guide) ?? assert.fail();
  const Condition = {
    [operator]: { 'aws:TokenIssueTime': new Date(revokedAt).toISOString().replace('.000', '') },
  };
  const policy = {
    PolicyName: 'end-sessions',
    PolicyDocument: policyOf({ ...ALLOW_ALL, Effect: 'Deny', Condition }),
  };
  await run('iam:PutUserPolicy', { UserName: 'web-shop', ...policy });
  await run('iam:PutRolePolicy', { RoleName: 'packing', ...policy });

  assert.deepEqual(await outcomes(older), ['denied', 'denied', 'denied']);
  await delay(Math.max(0, revokedAt + 1010 - Date.now()));
  assert.deepEqual(await outcomes([key, ...(await createSessions())]), [200, 200, 200, 200]);
});
