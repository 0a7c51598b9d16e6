/**
 * Each simulated encryption option gets the answers of a real key, on a provider's server and on a company's
 * production server. real-options-hosts.system.test.ts covers deployments with several machines, and
 * hardware.system.test.ts covers hardware HSMs.
 */
import assert from 'node:assert/strict';
import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { IAM } from '@aws-sdk/client-iam';
import { KMS } from '@aws-sdk/client-kms';
import { S3 } from '@aws-sdk/client-s3';
import { STS } from '@aws-sdk/client-sts';
import { parse, stringify } from 'yaml';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { credentialsIn, parseSection } from '../../src/platform/bucket/aws-files.ts';
import { shareHolders } from '../seal-rotation/commands.ts';
import { establishCustodians } from '../support/custodians.ts';
import { freeAddress } from '../support/free-address.ts';
import { startOidcIssuer } from '../support/oidc-issuer.ts';
import { sdkSettings, startProductionServer } from '../support/production-server.ts';
import { readCredentials } from '../system/clients/environment.ts';
import {
  ALLOW_OWN_HOST,
  company,
  compareWithRealKeys,
  levelsOf,
  ownHostFacts,
  signed,
} from './real-options.ts';
import { startRunning } from './running.ts';

const provider = await startOidcIssuer();
after(() => provider.stop());
const issuer = `${provider.url}/honest`;
const issuerName = issuer.replace(/^https?:\/\//, '');

test('a provider’s server with custodians, Shamir shares and workload identity', async (t) => {
  const declared = [
    { fact: 'jurisdiction', party: 'operator', jurisdiction: 'US' },
    { fact: 'jurisdiction', party: 'owner', jurisdiction: 'DE' },
    { fact: 'provider', party: 'root', host: 'this' },
    ...ownHostFacts,
    ...company('Builder', 'identity-provider', 'CA'),
    { fact: 'issuer', party: 'Builder', issuer: issuerName },
  ];
  const server = await startRunning(signed(declared), () => [
    ...ALLOW_OWN_HOST,
    '--web-identity-issuers',
    issuer,
  ]);
  t.after(() => server.stop());
  const operate = async (...words: readonly string[]) => {
    const { code, stderr } = await server.command(...words);
    assert.equal(code, 0, stderr);
  };
  const holders = shareHolders.map(({ Recipient }, index) => `person${index}=${Recipient}`);
  await operate('seal', 'add', 'quorum', '--threshold', '2', ...holders);
  for (const { identity } of shareHolders.slice(0, 2)) {
    await writeFile(join(server.folder, 'identity'), identity, { mode: 0o600 });
    await operate('seal', 'unseal', '--identity', join(server.folder, 'identity'));
  }
  await establishCustodians(server.data);

  const credentials = readCredentials(server.credentialsFile);
  const sdk = sdkSettings(server.endpoint, '', credentials);
  const [iam, kms] = [new IAM(sdk), new KMS({ ...sdk, region: 'eu-central-1' })];
  t.after(() => [iam, kms].map((client) => client.destroy()));
  const created = await iam.createOpenIDConnectProvider({
    Url: `https://${issuerName}`,
    ClientIDList: ['lockholm'],
  });
  const policy = (statement: object) =>
    JSON.stringify({ Version: '2012-10-17', Statement: [{ Effect: 'Allow', ...statement }] });
  const trust = policy({
    Principal: { Federated: created.OpenIDConnectProviderArn },
    Action: 'sts:AssumeRoleWithWebIdentity',
    Condition: { StringEquals: { [`${issuerName}:sub`]: 'job' } },
  });
  await iam.createRole({ RoleName: 'job', AssumeRolePolicyDocument: trust });
  const allow = (statement: object) =>
    iam.putRolePolicy({ RoleName: 'job', PolicyName: 'own', PolicyDocument: policy(statement) });
  const ask = (Who: string, Subject: string) => callOperator(server.data, 'AskCustody', { Who, Subject });

  await t.test('a role reaches a simulated key if it reaches a new key in any Region', async () => {
    const newKey = async () => (await kms.createKey({})).KeyMetadata?.Arn ?? assert.fail();
    const [earlier, real] = [await newKey(), await newKey()];
    for (const [statement, level] of [
      [{ Action: 'kms:Decrypt', Resource: 'arn:aws:kms:eu-central-1:000000000000:key/*' }, 'until-revoked'],
      [{ Action: 'kms:PutKeyPolicy', Resource: 'arn:aws:kms:eu-*:*:key/*' }, 'until-revoked'],
      [{ Action: 'kms:Decrypt', Resource: earlier }, 'no'],
      [{ Action: 's3:GetObject', Resource: '*' }, 'no'],
    ] as const) {
      await allow(statement);
      for (const subject of [real, 'option:customer-managed-key'])
        assert.equal((await ask('Builder', subject)).Level, level, `${JSON.stringify(statement)} ${subject}`);
    }
  });

  // This role can read a bucket with default encryption, and use imported keys, but no other key.
  await iam.putRolePolicy({
    RoleName: 'job',
    PolicyName: 'imported',
    PolicyDocument: policy({
      Action: 'kms:Decrypt',
      Resource: '*',
      Condition: { StringEquals: { 'kms:KeyOrigin': 'EXTERNAL' } },
    }),
  });
  const comparison = await compareWithRealKeys(t, { ...server, credentials, hasOwnHost: true });
  assert.match(levelsOf(comparison, 'authority:CA'), /^until-revoked no until-revoked until-revoked no /);

  await t.test('a simulated key store and a real one have the same explanation and advice', async () => {
    const explain = async (subject: string) => {
      const { Because, Next, After } = await ask('stolen-server', subject);
      return { Because, Next, After };
    };
    assert.deepEqual(await explain('option:custom-key-store'), await explain('alias/stored'));
  });

  await t.test('a thief can use a stolen access key only once a server runs again', async () => {
    const { stdout } = await server.custody('ask', 'stolen-server', 'option:own-hsms');
    assert.match(stdout, /^Yes, until revoked\. .* once the server or its replacement is running\./);
    assert.match(stdout, /the machine is off when it is taken/);
  });
});

test('the production guide, with SSO, a reverse proxy, an off-site backup and a keeper of the seal', async (t) => {
  const endpoint = `https://${await freeAddress()}`;
  const server = await startProductionServer(
    `--public-url ${endpoint} --account 111122223333 --sign-in ${issuer} --sign-in-client lockholm ` +
      '--sign-in-operator Acme --sign-in-jurisdiction US --administrators ana@example.com',
  );
  t.after(() => server.stop());
  const settings = parse(await readFile(server.config, 'utf8'));
  const more = [
    ...ownHostFacts,
    ...company('Edge', 'tls-endpoint', 'JP'),
    ...company('Vault', 'seal-holder', 'CH'),
    { fact: 'holder', party: 'Vault', secret: 'seal' },
    ...company('Archive', 'backup-provider', 'BR'),
    { fact: 'reader', party: 'Archive', place: 'backup:off-site' },
  ];
  const facts = [...settings.facts, ...signed(more)];
  const changes = { 'trusted-proxies': '192.0.2.1', 'hsm-allow-list': ALLOW_OWN_HOST[1], facts };
  await writeFile(server.config, stringify({ ...settings, ...changes }));
  await server.restart();
  const profile = parseSection(await readFile(server.credentialsFile, 'utf8'), 'company');
  const credentials = credentialsIn(profile) ?? assert.fail();

  const site = { endpoint, data: server.data, ca: server.ca, credentials, hasOwnHost: true };
  const comparison = await compareWithRealKeys(t, site);

  await t.test(
    'the identity provider reads an object, and gets "Yes" under every connected option',
    async () => {
      const sdk = sdkSettings(endpoint, server.ca, credentials);
      const [sts, owner] = [new STS(sdk), new S3({ ...sdk, forcePathStyle: true })];
      const object = { Bucket: 'papers', Key: 'salaries' };
      await owner.putObject({
        ...object,
        Body: 'secret',
        ServerSideEncryption: 'aws:kms',
        SSEKMSKeyId: 'alias/managed',
      });
      const claims = { aud: 'lockholm', sub: 'ana', email: 'ana@example.com', email_verified: true };
      const { Credentials: session } = await sts.assumeRoleWithWebIdentity({
        RoleArn: 'arn:aws:iam::111122223333:role/administrators',
        RoleSessionName: claims.email,
        WebIdentityToken: await provider.token(claims),
      });
      const {
        AccessKeyId: accessKeyId = '',
        SecretAccessKey: secretAccessKey = '',
        SessionToken = '',
      } = session ?? {};
      const forged = { accessKeyId, secretAccessKey, sessionToken: SessionToken };
      const acme = new S3({ ...sdk, credentials: forged, forcePathStyle: true });
      assert.equal(await (await acme.getObject(object)).Body?.transformToString(), 'secret');
      for (const client of [sts, owner, acme]) client.destroy();
      const expected = `${'until-revoked '.repeat(6)}only-through until-revoked`;
      assert.equal(levelsOf(comparison, 'authority:US'), expected);
    },
  );
});
