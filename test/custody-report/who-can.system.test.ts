/** `policy who-can` agrees with `custody ask`, and one account's policies break no question about another. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import type { ListAccessResponse } from '../../src/base/aws/shapes/lockholm.ts';
import { policyOf, succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { rounds, seeded } from '../support/random.ts';
import { allow, IAM, startPartners, trust } from './partners.ts';

const firm = await startPartners();
after(() => firm.stop());
const { below, pick } = seeded('who-can');

const PARTNER = `arn:aws:iam::${firm.partner}`;
const OWNER = allow('kms:*', '*', { Principal: { AWS: `${IAM}:root` } });
const KEY_ACTIONS = ['kms:Decrypt', 'kms:ReEncryptFrom', 'kms:ReEncrypt*', 'kms:Encrypt', 'kms:CreateGrant'];
const OBJECT_ACTIONS = ['s3:GetObject', 's3:GetObjectVersion', 's3:PutObject', 's3:PutBucketPolicy'];

async function whoCanAsTenant(Action: string, Subject: string): Promise<ListAccessResponse> {
  const env = {
    AWS_SHARED_CREDENTIALS_FILE: firm.server.credentialsFile,
    AWS_CONFIG_FILE: firm.server.configFile,
  };
  const args = ['policy', 'who-can', Action, Subject, '--json', '--profile', 'default'];
  const { stdout, stderr } = await lockholm(args, { env });
  return JSON.parse(stdout || assert.fail(stderr));
}

/** Creates a key with a replica, a bucket with one object, and three roles with random access to them. */
async function arrange(round: number) {
  const shared = allow(pick([...KEY_ACTIONS, 'kms:DescribeKey']), '*', { Principal: { AWS: firm.partner } });
  const policies = [policyOf(OWNER), policyOf(OWNER), policyOf(OWNER, shared)];
  const { arn } = await firm.key({ MultiRegion: true, Policy: pick(policies) });
  const replication = { KeyId: arn, ReplicaRegion: 'eu-west-1', Policy: pick(policies) };
  const replica = JSON.parse(await firm.must('kms:ReplicateKey', replication)).ReplicaKeyMetadata.Arn;
  const bucket = `round-${round}`;
  const kms = { 'x-amz-server-side-encryption': 'aws:kms' };
  const headers = pick([{}, kms, { ...kms, 'x-amz-server-side-encryption-aws-kms-key-id': arn }]);
  succeeded(await firm.s3('PUT', `/${bucket}`));
  succeeded(await firm.s3('PUT', `/${bucket}/a`, { body: 'secret', headers }));
  const roles: string[] = [];
  for (const name of ['a', 'b', 'c']) {
    const trusted = pick([firm.partner, `${IAM}:root`, `${IAM}:root`, ...roles]);
    const onKey = allow(pick(KEY_ACTIONS), pick([arn, replica]));
    const onObjects = allow(pick(OBJECT_ACTIONS), `arn:aws:s3:::${bucket}${pick(['*', '/a', '/b'])}`);
    roles.push(await firm.role(`${name}${round}`, trust(trusted), pick([onKey, onObjects])));
  }
  if (below(3) === 0)
    await firm.must('kms:CreateGrant', {
      KeyId: arn,
      GranteePrincipal: pick(roles),
      Operations: [pick(['ReEncryptFrom', 'Encrypt'])],
    });
  return { arn, bucket, roles, isUnderKey: Object.values(headers).includes(arn) };
}

test('who-can lists exactly the principals that custody ask counts as readers', async (t) => {
  const counts = { readers: 0, others: 0 };
  for (let round = 0; round < rounds(12); round++) {
    const { arn, bucket, roles, isUnderKey } = await arrange(round);
    for (const [action, subject] of [
      [pick(['kms:Decrypt', 'kms:ReEncryptFrom']), arn],
      [pick(['s3:GetObject', 's3:GetObjectVersion']), `s3://${bucket}${pick(['', '/a'])}`],
    ] as const) {
      const listed = (await firm.whoCan(action, subject)).map(({ Principal }) => Principal);
      for (const principal of [...roles, `${PARTNER}:root`, `${PARTNER}:user/eve`]) {
        const isReader = (await firm.ask(principal, subject)).Level === 'until-revoked';
        counts[isReader ? 'readers' : 'others']++;
        // A principal that may get an object but not use its key is listed, although it cannot read.
        if (isReader || subject === arn || !isUnderKey)
          assert.equal(
            listed.includes(principal),
            isReader,
            `round ${round}: ${principal} ${action} ${subject}`,
          );
      }
      const forTenant = (await whoCanAsTenant(action, subject)).Access;
      assert.deepEqual(
        new Set(forTenant.map(({ Principal }) => Principal).filter((each) => each.startsWith('arn:'))),
        new Set(listed.filter((each) => !each.startsWith(PARTNER) || each.endsWith(':root'))),
      );
      assert.doesNotMatch(JSON.stringify(forTenant), new RegExp(`${firm.partner}:(?!root)`));
    }
  }
  t.diagnostic(JSON.stringify(counts));
  assert.ok(Math.min(counts.readers, counts.others) >= 20, JSON.stringify(counts));
});

test('1,000 complex roles leave another account’s answer exact, and their own incomplete', async (t) => {
  const { arn } = await firm.key();
  const before = await firm.whoCan('kms:Decrypt', arn);
  const theirs = JSON.parse(await firm.must('kms:CreateKey', {}, firm.eve)).KeyMetadata.Arn;
  // Each of these values compiles to six patterns, so the inline policies alone take over a gigabyte.
  const costly = (values: number) => ({
    Condition: { ArnLike: { 'aws:SourceArn': Array(values).fill('*') } },
  });
  const PolicyDocument = policyOf(allow('sqs:SendMessage', '*', costly(2500)));
  for (let role = 0; role < 1000; role++) {
    const RoleName = `complex${role}`;
    const AssumeRolePolicyDocument = policyOf({ Sid: RoleName, ...trust(`${PARTNER}:root`, costly(450)) });
    await firm.must('iam:CreateRole', { RoleName, AssumeRolePolicyDocument }, firm.eve);
    await firm.must('iam:PutRolePolicy', { RoleName, PolicyName: 'own', PolicyDocument }, firm.eve);
  }
  assert.deepEqual(await firm.whoCan('kms:Decrypt', arn), before);
  assert.equal((await firm.ask('role/complex999', arn)).Level, 'no');

  const { code, stdout, stderr } = await firm.server.command('policy', 'who-can', 'kms:Decrypt', theirs);
  t.diagnostic(stderr);
  assert.equal(code, 1);
  assert.match(stderr, new RegExp(`incomplete, because account ${firm.partner} `));
  assert.match(stdout, /user\/eve +directly +none/);
  const [assumed = ''] = /role\/complex\d+(?=.*too many to analyse)/.exec(stdout) ?? assert.fail();
  const { Level, Because } = await firm.ask(assumed, theirs);
  assert.equal(Level, 'until-revoked');
  assert.match(Because, new RegExp(`account ${firm.partner}, which are too many to analyse`));
});
