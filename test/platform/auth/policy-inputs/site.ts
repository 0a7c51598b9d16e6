/** The server of policy-inputs.system.test.ts, and its users and roles. Importing this file starts it. */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after } from 'node:test';
import { callUnchecked } from '../../../../src/cli/client/operator-client.ts';
import { type S3Options, type S3Reply, s3Caller, send } from '../../../s3/s3-raw.ts';
import { anyCaller, credentialsIn, element, policyOf, succeeded } from '../../../support/any-service.ts';
import { startHypervisor } from '../../../support/attestation.ts';
import { startOidcIssuer } from '../../../support/oidc-issuer.ts';
import { startServer } from '../../../support/server.ts';

export const ACCOUNT = '000000000000';
export const OTHER_ACCOUNT = '111122223333';
export const IAM = `arn:aws:iam::${ACCOUNT}`;
export const EC2 = `arn:aws:ec2:us-east-1:${ACCOUNT}`;
export const ALLOW_ALL = { Effect: 'Allow', Action: '*', Resource: '*' };
/** The accounts that the resource policies allow. */
export const BOTH_ACCOUNTS = { AWS: [ACCOUNT, OTHER_ACCOUNT] };

export const hypervisor = startHypervisor(Date.now() - 60_000);
const issuer = await startOidcIssuer();
export const provider = `${new URL(issuer.url).host}/honest`;
export const providerArn = `${IAM}:oidc-provider/${provider}`;
const folder = mkdtempSync(join(tmpdir(), 'lockholm-policy-inputs-'));
writeFileSync(join(folder, 'roots.pem'), hypervisor.root);
export const server = await startServer({
  args: [
    `--web-identity-issuers=${issuer.url}/honest`,
    `--attestation-roots=${join(folder, 'roots.pem')}`,
    '--trusted-proxies=127.0.0.1',
    '--s3-customer-keys=http',
    '--xks-listen=127.0.0.1:0',
  ],
});
after(async () => {
  issuer.stop();
  await server.stop();
  rmSync(folder, { recursive: true });
});

export const call = anyCaller(server);
export const s3 = s3Caller(server);
/** Returns the text of a reply that must be a success. The default caller is the root user of ACCOUNT. */
export const run = async (...request: Parameters<typeof call>) => succeeded(await call(...request));
export const json = async (...request: Parameters<typeof call>) =>
  JSON.parse((await run(...request)) || '{}');

await run('iam:CreateOpenIDConnectProvider', {
  Url: `https://${provider}`,
  ClientIDList: ['other-client', 'lockholm'],
});

const { AccessKey } = await callUnchecked<{ AccessKey: Record<'AccessKeyId' | 'SecretAccessKey', string> }>(
  server.data,
  'CreateAccount',
  { AccountId: OTHER_ACCOUNT },
);
export const otherRoot: S3Options = {
  credentials: { accessKeyId: AccessKey.AccessKeyId, secretAccessKey: AccessKey.SecretAccessKey },
};

/** Returns the options that sign with the credentials in a response of IAM or STS. */
export const signedBy = (response: string) => ({ credentials: credentialsIn(response) });

/** Creates a user with the inline policy `main`, which allows everything. */
export async function createUser(UserName: string, more: object = {}, root: S3Options = {}) {
  const id = element(await run('iam:CreateUser', { UserName, ...more }, root), 'UserId');
  await run('iam:PutUserPolicy', { UserName, PolicyName: 'main', PolicyDocument: policyOf(ALLOW_ALL) }, root);
  return { id, key: signedBy(await run('iam:CreateAccessKey', { UserName }, root)) };
}

/** The statements of a trust policy for both accounts and for the provider's tokens. */
export const TRUST = [
  { Effect: 'Allow', Action: 'sts:*', Principal: BOTH_ACCOUNTS },
  { Effect: 'Allow', Action: 'sts:*', Principal: { Federated: providerArn } },
];

/** Creates a role with TRUST and the inline policy `main`, which allows everything. */
export async function createRole(RoleName: string, more: object = {}) {
  const role = await run('iam:CreateRole', {
    RoleName,
    AssumeRolePolicyDocument: policyOf(...TRUST),
    ...more,
  });
  await run('iam:PutRolePolicy', { RoleName, PolicyName: 'main', PolicyDocument: policyOf(ALLOW_ALL) });
  return { id: element(role, 'RoleId'), arn: element(role, 'Arn') };
}

/** Creates a managed policy that allows everything, and returns its ARN. */
export const createPolicy = async (PolicyName: string): Promise<string> =>
  element(await run('iam:CreatePolicy', { PolicyName, PolicyDocument: policyOf(ALLOW_ALL) }), 'Arn');

export const createKey = async (input: object = {}): Promise<string> =>
  (await json('kms:CreateKey', input)).KeyMetadata.Arn;

export function sendUnsigned(method: string, path: string, body = '', headers = {}): Promise<S3Reply> {
  const { hostname, port } = new URL(server.endpoint);
  return send({ hostname, port, method, path, headers }, body);
}

/** Calls AssumeRoleWithWebIdentity with a token that has these claims. `fields` are those of the form. */
export async function exchange(
  RoleArn: string,
  claims: Record<string, unknown> = {},
  fields: Readonly<Record<string, string>> = {},
): Promise<S3Reply> {
  const form = new URLSearchParams({
    Action: 'AssumeRoleWithWebIdentity',
    Version: '2011-06-15',
    RoleArn,
    RoleSessionName: 'job',
    WebIdentityToken: await issuer.token(claims),
    ...fields,
  });
  return sendUnsigned('POST', '/', form.toString(), { 'Content-Type': 'application/x-www-form-urlencoded' });
}
