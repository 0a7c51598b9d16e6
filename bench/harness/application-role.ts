/**
 * The role with which the benchmarks call a deployed server, as an application would. The root user would
 * understate the cost of a request, because no identity policy applies to it.
 *
 * The role has five managed policies with 51 conditional statements. Fifty of them name the measured actions
 * on other teams' resources, and only the last statement allows the requests.
 */
import { IAM } from '@aws-sdk/client-iam';
import { STS } from '@aws-sdk/client-sts';
import { assertDefined } from '../../src/base/ids.ts';
import type { sdkSettings } from '../../test/support/production-server.ts';
import type { Credentials } from './requests.ts';

const NAME = 'application';
const POLICIES = 5;
const TEAMS_PER_POLICY = 10;
const KMS_ACTIONS = ['kms:Decrypt', 'kms:GenerateDataKey*', 'kms:Encrypt', 'kms:Sign', 'kms:Verify'];
const WITH_TLS = { Bool: { 'aws:SecureTransport': 'true' } };

const policyOf = (...Statement: object[]): string => JSON.stringify({ Version: '2012-10-17', Statement });

const otherTeamStatement = (account: string, team: number): object => ({
  Effect: team % 5 === 0 ? 'Deny' : 'Allow',
  Action: ['s3:Get*', 's3:PutObject', 's3:List*', ...KMS_ACTIONS],
  Resource: [
    `arn:aws:s3:::team-${team}/*`,
    `arn:aws:kms:us-east-1:${account}:key/${String(team).padStart(8, '0')}-*`,
  ],
  Condition: { StringLike: { 'aws:PrincipalArn': `arn:aws:iam::${account}:role/*` }, ...WITH_TLS },
});

const ownStatement = (account: string, bucket: string): object => ({
  Effect: 'Allow',
  Action: ['s3:*', ...KMS_ACTIONS],
  Resource: [`arn:aws:s3:::${bucket}`, `arn:aws:s3:::${bucket}/*`, `arn:aws:kms:*:${account}:key/*`],
  Condition: { IpAddressIfExists: { 'aws:VpcSourceIp': '10.0.0.0/8' }, ...WITH_TLS },
});

/**
 * Creates the role, and returns credentials that are valid for an hour. They allow the use of `bucket` and
 * of all KMS keys. `root` has the root user's credentials, and its connections stay open.
 */
export async function assumeApplicationRole(
  root: ReturnType<typeof sdkSettings>,
  bucket: string,
): Promise<Required<Credentials>> {
  const iam = new IAM(root);
  const account = assertDefined((await new STS(root).getCallerIdentity({})).Account, 'the account');
  // The root user cannot assume a role.
  const { User } = await iam.createUser({ UserName: NAME });
  const { AccessKey } = await iam.createAccessKey({ UserName: NAME });
  const trust = policyOf({ Effect: 'Allow', Principal: { AWS: User?.Arn }, Action: 'sts:AssumeRole' });
  const { Role } = await iam.createRole({ RoleName: NAME, AssumeRolePolicyDocument: trust });
  for (let index = 0; index < POLICIES; index++) {
    const statements = Array.from({ length: TEAMS_PER_POLICY }, (_, team) =>
      otherTeamStatement(account, index * TEAMS_PER_POLICY + team),
    );
    if (index === POLICIES - 1) statements.push(ownStatement(account, bucket));
    const PolicyDocument = policyOf(...statements);
    const { Policy } = await iam.createPolicy({ PolicyName: `${NAME}-${index}`, PolicyDocument });
    await iam.attachRolePolicy({ RoleName: NAME, PolicyArn: Policy?.Arn });
  }
  const sts = new STS({ ...root, credentials: accessKeyOf(AccessKey) });
  const { Credentials: session } = await sts.assumeRole({ RoleArn: Role?.Arn, RoleSessionName: NAME });
  return { ...accessKeyOf(session), sessionToken: assertDefined(session?.SessionToken, 'the session token') };
}

const accessKeyOf = (key: Record<'AccessKeyId' | 'SecretAccessKey', string | undefined> | undefined) => ({
  accessKeyId: assertDefined(key?.AccessKeyId, 'the access key ID'),
  secretAccessKey: assertDefined(key?.SecretAccessKey, 'the secret access key'),
});
