/** What the operator and a tenant are told about policies and grants that name a deleted user or role. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import type { AskCustodyResponse } from '../../src/base/aws/shapes/lockholm.ts';
import { compareLevels, type Level } from '../../src/custody-rules/levels.ts';
import type { S3Options } from '../s3/s3-raw.ts';
import { credentialsIn, policyOf, succeeded } from '../support/any-service.ts';
import { rounds, seeded } from '../support/random.ts';
import { allow, IAM, type Partners, startPartners, trust } from './partners.ts';

let firm: Partners;
before(async () => {
  firm = await startPartners([]);
});
after(() => firm.stop());

interface Principal {
  readonly arn: string;
  readonly isForeign: boolean;
  delete(): Promise<unknown>;
}

let names = 0;
const newName = (): string => `name${names++}`;

async function createPrincipal(kind: 'User' | 'Role', isForeign: boolean): Promise<Principal> {
  const [as, iam] = isForeign ? [firm.eve, `arn:aws:iam::${firm.partner}`] : [{}, IAM];
  const name = newName();
  const named = { [`${kind}Name`]: name };
  const trusts = kind === 'Role' && { AssumeRolePolicyDocument: policyOf(trust(`${iam}:root`)) };
  await firm.must(`iam:Create${kind}`, { ...named, ...trusts }, as);
  const arn = `${iam}:${kind.toLowerCase()}/${name}`;
  return { arn, isForeign, delete: () => firm.must(`iam:Delete${kind}`, named, as) };
}

const keyFor = (...principals: readonly string[]) =>
  firm.key({
    Policy: policyOf(
      allow('kms:*', '*', { Principal: { AWS: `${IAM}:root` } }),
      ...principals.map((AWS) => allow('kms:Decrypt', '*', { Principal: { AWS } })),
    ),
  });

const roleFor = (AWS: readonly string[]) => firm.role(newName(), trust('', { Principal: { AWS } }));

/** The ways to give principals access to new data. Each returns the name of that data. */
const ways: Readonly<Record<string, (arns: readonly string[]) => Promise<string>>> = {
  'key policy': async (arns) => (await keyFor(...arns)).arn,
  'trust policy': async (arns) => (await keyFor(await roleFor(arns))).arn,
  async grant(arns) {
    const { arn } = await keyFor();
    for (const GranteePrincipal of arns)
      await firm.must('kms:CreateGrant', { KeyId: arn, GranteePrincipal, Operations: ['Decrypt'] });
    return arn;
  },
  async 'bucket policy'(AWS) {
    const bucket = newName();
    const body = policyOf(allow('s3:GetObject', `arn:aws:s3:::${bucket}/*`, { Principal: { AWS } }));
    succeeded(await firm.s3('PUT', `/${bucket}`));
    succeeded(await firm.s3('PUT', `/${bucket}/a`, { body: 'text' }));
    succeeded(await firm.s3('PUT', `/${bucket}?policy`, { body }));
    return `s3://${bucket}`;
  },
};

async function levelsOf(Subject: string, Who = 'external-principals') {
  const own: AskCustodyResponse = JSON.parse(await firm.must('lockholm:AskCustody', { Who, Subject }));
  return { tenant: own.Level, operator: (await firm.ask(Who, Subject)).Level };
}

const both = (level: Level) => ({ tenant: level, operator: level });

for (const [way, share] of Object.entries(ways))
  test(`a deleted user whom a ${way} names has no access, unlike one of another account`, async () => {
    const [own, foreign] = [await createPrincipal('User', false), await createPrincipal('User', true)];
    const [internal, shared] = [await share([own.arn]), await share([own.arn, foreign.arn])];
    await own.delete();
    assert.deepEqual(await levelsOf(internal), both('no'));
    assert.deepEqual(await levelsOf(shared), both('until-revoked'));
    await foreign.delete();
    assert.deepEqual(await levelsOf(shared), both('no'));
  });

test('a deleted role has no access, also if a policy names one of its sessions', async () => {
  const role = await createPrincipal('Role', false);
  const session = `${role.arn.replace(':iam:', ':sts:').replace(':role/', ':assumed-role/')}/job`;
  const { arn } = await keyFor(role.arn, session);
  await role.delete();
  assert.deepEqual(await levelsOf(arn), both('no'));
});

test('a session and a past read of a deleted user still count', async () => {
  const user = await createPrincipal('User', true);
  const named = { UserName: user.arn.split('/')[1] };
  const policy = { ...named, PolicyName: 'all' };
  await firm.must('iam:PutUserPolicy', { ...policy, PolicyDocument: policyOf(allow('*')) }, firm.eve);
  const credentials = credentialsIn(await firm.must('iam:CreateAccessKey', named, firm.eve));
  const role = await roleFor([user.arn]);
  const [ofRole, read] = [await keyFor(role), await keyFor(user.arn)];
  const session: S3Options | undefined = await firm.assume(role, { credentials });
  assert.ok(await read.decrypts({ credentials }));
  await firm.must('iam:DeleteAccessKey', { ...named, AccessKeyId: credentials.accessKeyId }, firm.eve);
  await firm.must('iam:DeleteUserPolicy', policy, firm.eve);
  await user.delete();
  assert.deepEqual(await levelsOf(ofRole.arn), both('until-revoked'));
  assert.deepEqual(await levelsOf(read.arn), both('not-known'));
  assert.ok(await ofRole.decrypts(session));
});

test('deleting a principal never adds access, and a tenant’s answer is never safer than the operator’s', async () => {
  for (let seed = 0; seed < rounds(4); seed++) {
    const { below, pick } = seeded(`deleted principals ${seed}`);
    const live = await Array.fromAsync({ length: 3 }, () =>
      createPrincipal(pick(['User', 'Role'] as const), below(5) < 2),
    );
    const subject = await pick(Object.values(ways))(live.map(({ arn }) => arn));
    let earlier = both('permanently');
    for (;;) {
      const now = await levelsOf(subject);
      const state = `seed ${seed}, ${live.length} left: ${JSON.stringify({ earlier, now })}`;
      for (const view of ['tenant', 'operator'] as const) {
        assert.ok(compareLevels(now[view], earlier[view]) >= 0, state);
        assert.equal(
          now[view] !== 'no',
          live.some(({ isForeign }) => isForeign),
          state,
        );
      }
      for (const { tenant, operator } of [now, await levelsOf(subject, firm.partner)])
        assert.ok(compareLevels(tenant, operator) <= 0 || tenant === 'not-known', state);
      if (live.length === 0) break;
      await live.splice(live.indexOf(pick(live)), 1)[0]?.delete();
      earlier = now;
    }
  }
});
