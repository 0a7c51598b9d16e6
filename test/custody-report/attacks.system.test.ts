/** Properties of the graph of principals, on a running server. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import type { S3Options } from '../s3/s3-raw.ts';
import { policyOf } from '../support/any-service.ts';
import { rounds, seeded } from '../support/random.ts';
import { allow, IAM, type Partners, startPartners, trust } from './partners.ts';

let firm: Partners;
before(async () => {
  firm = await startPartners();
});
after(() => firm.stop());

const { below, pick } = seeded('attacks');
const OWNER = allow('kms:*', '*', { Principal: { AWS: `${IAM}:root` } });
const when = (key: string, value: string) => ({ Condition: { StringEquals: { [key]: value } } });
const permissions = [
  ...[
    'kms:Decrypt',
    'kms:Encrypt',
    'kms:CreateGrant',
    'kms:PutKeyPolicy',
    'iam:PutRolePolicy',
    'iam:Get*',
    's3:*',
  ].map((action) => [allow(action)]),
  [allow('sts:AssumeRole')],
  [allow('kms:Decrypt', '*', when('aws:ResourceTag/open', 'today'))],
  [allow('kms:Decrypt', '*', when('aws:ResourceTag/open', 'today')), allow('kms:TagResource')],
  [allow('kms:Decrypt'), allow('kms:*', '*', { Effect: 'Deny' })],
];

async function arrange(round: number) {
  const roles: string[] = [];
  for (const name of ['a', 'b', 'c']) {
    const condition = pick([
      {},
      {},
      when('sts:ExternalId', 'known'),
      when('aws:PrincipalAccount', '000000000000'),
    ]);
    const trusted = pick([firm.partner, `${IAM}:root`, `${IAM}:root`, '*', ...roles]);
    roles.push(await firm.role(`${name}${round}`, trust(trusted, condition), ...pick(permissions)));
  }
  const somebody = () =>
    pick([...roles, `arn:aws:iam::${firm.partner}:root`, `arn:aws:iam::${firm.partner}:user/eve`]);
  const shared = allow(pick(['kms:Decrypt', 'kms:DescribeKey']), '*', {
    Effect: pick(['Allow', 'Deny']),
    Principal: { AWS: somebody() },
  });
  const key = await firm.key({ Policy: policyOf(OWNER, shared) });
  if (below(2) === 0)
    await firm.must('kms:CreateGrant', {
      KeyId: key.arn,
      GranteePrincipal: somebody(),
      Operations: [pick(['Decrypt', 'Encrypt'])],
    });
  return { roles, ...key };
}

const nameOf = (role: string) => role.slice(role.indexOf('/') + 1);

/**
 * Assumes every role that it can, optionally tries each escalation in each, and returns the principals that
 * then decrypt.
 */
async function attack(
  { roles, arn: KeyId, decrypts }: Awaited<ReturnType<typeof arrange>>,
  escalates: boolean,
) {
  const held = new Map<string, S3Options>([[`arn:aws:iam::${firm.partner}:user/eve`, firm.eve]]);
  const readers: string[] = [];
  const escalate = async (self: string, as: S3Options) => {
    if (roles.includes(self))
      await firm.call(
        'iam:PutRolePolicy',
        { RoleName: nameOf(self), PolicyName: 'own', PolicyDocument: policyOf(allow('*')) },
        as,
      );
    await firm.call('kms:TagResource', { KeyId, Tags: [{ TagKey: 'open', TagValue: 'today' }] }, as);
    await firm.call('kms:CreateGrant', { KeyId, GranteePrincipal: self, Operations: ['Decrypt'] }, as);
    await firm.call(
      'kms:PutKeyPolicy',
      { KeyId, Policy: policyOf(OWNER, { ...OWNER, Principal: { AWS: self } }) },
      as,
    );
  };
  for (const [self, as] of held) {
    if (escalates) await escalate(self, as);
    if (await decrypts(as)) readers.push(self);
    for (const role of roles.filter((each) => !held.has(each))) {
      const session = await firm.assume(role, as);
      if (session !== undefined) held.set(role, session);
    }
  }
  return readers;
}

test('no attack succeeds after a "No", and most attacks that fail were predicted by a "No"', async (t) => {
  const counts = { succeeded: 0, failed: 0, no: 0 };
  for (let round = 0; round < rounds(50); round++) {
    const arranged = await arrange(round);
    const { Level } = await firm.ask('partner', arranged.arn);
    const listed = (await firm.whoCan('kms:Decrypt', arranged.arn)).map(({ Principal }) => Principal);
    const readers = await attack(arranged, false);
    for (const reader of readers)
      assert.ok(listed.includes(reader), `round ${round}: who-can omits ${reader}`);
    const hasRead = readers.length > 0 || (await attack(arranged, true)).length > 0;
    if (hasRead) assert.equal(Level, 'until-revoked', `round ${round}`);
    counts[hasRead ? 'succeeded' : 'failed']++;
    if (Level === 'no') counts.no++;
    for (const RoleName of arranged.roles.map(nameOf)) {
      await firm.must('iam:DeleteRolePolicy', { RoleName, PolicyName: 'own' });
      await firm.must('iam:DeleteRole', { RoleName });
    }
  }
  t.diagnostic(JSON.stringify(counts));
  assert.ok(
    counts.no >= 0.85 * counts.failed && Math.min(counts.succeeded, counts.failed) >= 10,
    JSON.stringify(counts),
  );
});
