/**
 * A running server with a firm under EU law, and a partner's account and an identity provider under US law.
 */
import assert from 'node:assert/strict';
import type { AskCustodyResponse, ListAccessResponse } from '../../src/base/aws/shapes/lockholm.ts';
import { callUnchecked } from '../../src/cli/client/operator-client.ts';
import { type S3Options, s3Caller } from '../s3/s3-raw.ts';
import { anyCaller, credentialsIn, policyOf, succeeded } from '../support/any-service.ts';
import { startOidcIssuer } from '../support/oidc-issuer.ts';
import { startRunning } from './running.ts';

export const IAM = 'arn:aws:iam::000000000000';
export const allow = (Action: string | readonly string[], Resource = '*', more: object = {}) => ({
  Effect: 'Allow',
  Action,
  Resource,
  ...more,
});
export const trust = (AWS: string, more: object = {}) => ({
  Effect: 'Allow',
  Action: 'sts:AssumeRole',
  Principal: { AWS },
  ...more,
});

const FIRM = ['staff', 'service-account', 'seal-holder', 'root', 'build', 'tenant', 'root-credential'];
const declarations = (outsiders: readonly string[]) =>
  [
    ...FIRM.map((party) => ({ fact: 'jurisdiction', party, jurisdiction: 'EU' })),
    { fact: 'provider', party: 'root', host: 'this' },
    ...outsiders.flatMap((party) => [
      { fact: 'party', party, kind: 'other-account', owner: party },
      { fact: 'jurisdiction', party, jurisdiction: party === 'misspelled' ? 'EU' : 'US' },
    ]),
  ].map((fact) => ({ ...fact, 'declared-by': 'A', 'declared-at': '2026-11-24' }));

export type Partners = Awaited<ReturnType<typeof startPartners>>;

/** `unmatched` are declared names that belong to no account, and so get the answer "Not known". */
export async function startPartners(unmatched: readonly string[] = ['misspelled']) {
  const issuer = await startOidcIssuer();
  const provider = `${new URL(issuer.url).host}/honest`;
  const server = await startRunning(declarations(['partner', provider, ...unmatched]), () => [
    `--web-identity-issuers=${issuer.url}/honest`,
  ]);
  const call = anyCaller(server);
  const s3 = s3Caller(server);
  const must = async (...request: Parameters<typeof call>) => succeeded(await call(...request));
  const { AccountId, AccessKey } = await callUnchecked<{
    AccountId: string;
    AccessKey: { AccessKeyId: string; SecretAccessKey: string };
  }>(server.data, 'CreateAccount', { Name: 'partner' });
  const asRoot = {
    credentials: { accessKeyId: AccessKey.AccessKeyId, secretAccessKey: AccessKey.SecretAccessKey },
  };
  await must('iam:CreateUser', { UserName: 'eve' }, asRoot);
  await must(
    'iam:PutUserPolicy',
    { UserName: 'eve', PolicyName: 'all', PolicyDocument: policyOf(allow('*')) },
    asRoot,
  );
  await must('iam:CreateOpenIDConnectProvider', { Url: `https://${provider}`, ClientIDList: ['lockholm'] });
  const ask = (Who: string, Subject: string) =>
    callUnchecked<AskCustodyResponse>(server.data, 'AskCustody', { Who, Subject });
  const setPolicy = (RoleName: string, ...statements: readonly object[]) =>
    must('iam:PutRolePolicy', { RoleName, PolicyName: 'own', PolicyDocument: policyOf(...statements) });
  return {
    server,
    issuer,
    provider,
    call,
    must,
    s3,
    ask,
    setPolicy,
    partner: AccountId,
    /** A user of the partner, whom its own account allows everything. */
    eve: { credentials: credentialsIn(await must('iam:CreateAccessKey', { UserName: 'eve' }, asRoot)) },
    async verdict(who: string, subject: string) {
      const answer = await ask(who, subject);
      assert.doesNotMatch(answer.Notes.join(), /defect/);
      return verdictOf(answer);
    },
    whoCan: async (Action: string, Subject: string) =>
      (await callUnchecked<ListAccessResponse>(server.data, 'ListAccess', { Action, Subject })).Access,
    async role(RoleName: string, trusts: object, ...statements: readonly object[]) {
      await must('iam:CreateRole', { RoleName, AssumeRolePolicyDocument: policyOf(trusts) });
      if (statements.length > 0) await setPolicy(RoleName, ...statements);
      return `${IAM}:role/${RoleName}`;
    },
    async assume(RoleArn: string, as: S3Options | undefined): Promise<S3Options | undefined> {
      const reply =
        as && (await call('sts:AssumeRole', { RoleArn, RoleSessionName: 'eve', ExternalId: 'known' }, as));
      return reply?.status === 200 ? { credentials: credentialsIn(reply.text) } : undefined;
    },
    /** Creates a key and a ciphertext. */
    async key(input: object = {}) {
      const arn: string = JSON.parse(await must('kms:CreateKey', input)).KeyMetadata.Arn;
      const { CiphertextBlob } = JSON.parse(await must('kms:Encrypt', { KeyId: arn, Plaintext: 'eA==' }));
      const decrypts = async (as: S3Options | undefined) =>
        as !== undefined && (await call('kms:Decrypt', { KeyId: arn, CiphertextBlob }, as)).status === 200;
      return { arn, decrypts };
    },
    async stop() {
      issuer.stop();
      await server.stop();
    },
  };
}

/**
 * Returns the first words of an answer, such as `Yes` or `Not known`, or `Possibly` for a path with a
 * condition or a change of permissions.
 */
export const verdictOf = ({ Answer, Because }: AskCustodyResponse): string =>
  /, (?:if|unless) |give itself access/.test(Because) ? 'Possibly' : Answer.replace(/,.*/, '');
