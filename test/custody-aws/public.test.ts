import assert from 'node:assert/strict';
import { test } from 'node:test';
import { remedies } from '../../src/custody-aws/evaluate/remediations.ts';
import { type Answers, OTHER, OWN, REGION, refuse, reportWith } from './support.ts';

const allow = { Effect: 'Allow', Principal: '*', Action: 's3:GetObject', Resource: '*' };
const block = (setting: string) => ({ PublicAccessBlockConfiguration: { [setting]: true } });

async function findingsOf(answers: Answers): Promise<readonly string[]> {
  const Policy = JSON.stringify({ Statement: [allow, { ...allow, Principal: { AWS: OTHER } }] });
  const { findings } = await reportWith({ 's3:GetBucketPolicy': { Policy }, ...answers });
  const ofBucket = findings.filter(({ arn }) => arn === 'arn:aws:s3:::example-logs');
  return ofBucket.map(({ kind }) => kind).sort();
}

test("a bucket's or its account's block closes a public policy, also to the accounts that it names", async () => {
  for (const call of ['s3:GetPublicAccessBlock', 's3control:GetPublicAccessBlock']) {
    assert.deepEqual(await findingsOf({ [call]: block('RestrictPublicBuckets') }), []);
    for (const answer of [block('IgnorePublicAcls'), () => refuse()])
      assert.deepEqual(await findingsOf({ [call]: answer }), ['other-accounts', 'public']);
  }
});

test('plain parameters and topics are under a key that AWS owns', async () => {
  const { resources } = await reportWith({
    'ssm:DescribeParameters': { Parameters: [{ Name: 'plain', Type: 'String' }] },
    'sns:ListTopics': { Topics: [{ TopicArn: 'plain' }] },
    'sns:GetTopicAttributes': { Attributes: { Policy: '{}' } },
  });
  assert.deepEqual(
    resources.filter(({ name }) => name === 'plain').map(({ protection }) => protection),
    ['aws-owned', 'aws-owned'],
  );
});

test('no key store is offered in a partition that lacks it', () => {
  const stores = (partition: string) => remedies([partition]).flatMap(({ store }) => store ?? []);
  assert.deepEqual(['aws', 'aws-eusc', 'aws-cn'].map(stores), [['cloudhsm', 'external'], ['external'], []]);
});

test('a network limits a policy only with an operator for addresses', async () => {
  const under = (Condition: object) =>
    findingsOf({
      's3:GetBucketPolicy': { Policy: JSON.stringify({ Statement: { ...allow, Condition } }) },
      's3:GetPublicAccessBlock': block('IgnorePublicAcls'),
    });
  const network = { 'aws:SourceIp': '192.0.2.0/24' };
  assert.ok(!(await under({ IpAddress: network })).includes('public'));
  assert.deepEqual(await under({ StringEquals: network }), ['public']);
});

test("a role for the account's own EKS cluster is open to no external principal, and one for another is not public", async () => {
  const own = `oidc.eks.${REGION}.amazonaws.com/id/0123456789ABCDEF`;
  for (const [issuer, expected] of [
    [own, []],
    [own.replace('0123', '3210'), ['other-accounts']],
    [own.replace('amazonaws.com', 'example.com'), ['public']],
    [own.replace(REGION, 's3'), ['public']],
    [`example.com/x:oidc-provider/${own}`, ['public']],
  ] as const) {
    const Principal = { Federated: `arn:aws:iam::${OWN}:oidc-provider/${issuer}` };
    const Statement = { Effect: 'Allow', Principal, Action: 'sts:AssumeRoleWithWebIdentity' };
    const { findings } = await reportWith({
      'iam:ListRoles': { Roles: [{ Arn: 'pods', AssumeRolePolicyDocument: JSON.stringify({ Statement }) }] },
      'eks:ListClusters': { clusters: ['shop'] },
      'eks:DescribeCluster': {
        cluster: { version: '1.33', identity: { oidc: { issuer: `https://${own}` } } },
      },
    });
    assert.deepEqual(
      findings.filter(({ arn }) => arn === 'pods').map(({ kind }) => kind),
      expected,
      issuer,
    );
  }
});
