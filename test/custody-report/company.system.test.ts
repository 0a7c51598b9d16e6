/**
 * A German company follows docs/deployment/production-setup.md on its own machine, with its own identity
 * provider and with custodians. The report must have nothing against it, and must notice a provider in the
 * US.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { after, test } from 'node:test';
import { IAM } from '@aws-sdk/client-iam';
import { KMS } from '@aws-sdk/client-kms';
import { STS } from '@aws-sdk/client-sts';
import { parseStep } from '../../src/base/text/next-step.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { registerCustody } from '../../src/cli/commands/custody/index.ts';
import { credentialsIn, parseSection } from '../../src/platform/bucket/aws-files.ts';
import { inThisProcess, lockholm } from '../support/command-line.ts';
import { establishCustodians, runApproved, testRules } from '../support/custodians.ts';
import { freeAddress } from '../support/free-address.ts';
import { startOidcIssuer } from '../support/oidc-issuer.ts';
import { sdkSettings, startProductionServer } from '../support/production-server.ts';
import type { Credentials } from '../system/clients/environment.ts';

const provider = await startOidcIssuer();
after(() => provider.stop());
const rented = await startOidcIssuer();
after(() => rented.stop());
const issuer = `${provider.url}/honest`;
const endpoint = `https://${await freeAddress()}`;
// Only the setting `sign-in` allows this issuer.
const server = await startProductionServer(
  `--public-url ${endpoint} --sign-in-account 111122223333 --sign-in ${rented.url}/honest --sign-in-client lockholm ` +
    '--sign-in-operator us --administrators ana@example.com,ben@example.com',
);
after(() => server.stop());
const { data, config } = server;

const company = credentialsIn(parseSection(readFileSync(server.credentialsFile, 'utf8'), 'company'));
const kms = new KMS(sdkSettings(endpoint, server.ca, company ?? assert.fail()));
const Subject = (await kms.createKey({})).KeyMetadata?.Arn ?? '';
// The report lists its findings if it has several keys.
await kms.createKey({});
kms.destroy();

const ask = (Who: string) => callOperator(data, 'AskCustody', { Who, Subject });
const custody = async (...args: readonly string[]) => {
  const words = ['custody', ...args, '--config', config, '--data', data];
  const { code, stdout, stderr } = await inThisProcess(registerCustody, words, {});
  assert.equal(code, 0, stderr);
  return stdout;
};

type Issued = Partial<Record<'AccessKeyId' | 'SecretAccessKey' | 'SessionToken', string | undefined>>;
const keyIn = ({ AccessKeyId = '', SecretAccessKey = '', SessionToken }: Issued = {}) => ({
  accessKeyId: AccessKeyId,
  secretAccessKey: SecretAccessKey,
  ...(SessionToken && { sessionToken: SessionToken }),
});

test('the steps against a US identity provider replace it, and people can still sign in', async (t) => {
  const url = `${rented.url}/honest`;
  await custody('declare', '--issuer', `${url}=Rented ID`, '--jurisdiction', `${url}=US`);
  // The identity provider signs in as an administrator, and creates the access key of an application.
  const settings = (key: Credentials) => sdkSettings(endpoint, server.ca, key);
  const root = new IAM(settings(company ?? assert.fail()));
  const { Roles = [] } = await root.listRoles({});
  const sts = new STS(settings({ accessKeyId: '', secretAccessKey: '' }));
  const { Credentials: session } = await sts.assumeRoleWithWebIdentity({
    RoleArn: Roles.find(({ AssumeRolePolicyDocument: trust = '' }) => trust.includes('ana%40'))?.Arn,
    RoleSessionName: 'ana',
    WebIdentityToken: await rented.token({ sub: 'ana', email: 'ana@example.com', email_verified: true }),
  });
  const administrator = new IAM(settings(keyIn(session)));
  await administrator.createUser({ UserName: 'app' });
  await administrator.attachUserPolicy({
    UserName: 'app',
    PolicyArn: 'arn:aws:iam::aws:policy/PowerUserAccess',
  });
  const app = new KMS(settings(keyIn((await administrator.createAccessKey({ UserName: 'app' })).AccessKey)));
  t.after(() => [root, sts, administrator, app].map((client) => client.destroy()));
  await app.describeKey({ KeyId: Subject });

  const { Next, After, Impact, Steps } = await ask('US government');
  assert.match(Next, /^Deactivate the access keys .*run your own identity provider/);
  assert.match(Impact.join(), /would be locked out, so the alternative is to accept its access/);
  assert.doesNotMatch(Steps.join(), /remove-statement/);
  const values: Record<string, string> = {
    ISSUER_URL: issuer,
    CLIENT_ID: 'lockholm',
    ADMINISTRATORS: 'ana@example.com',
  };
  const [replacement, ...commands] = Steps.map((step) => parseStep(step).command).filter(
    (each) => each !== '',
  );
  assert.equal(replacement, 'aws iam create-access-key --user-name app --profile ROOT_PROFILE');
  await root.createAccessKey({ UserName: 'app' });
  for (const command of commands) {
    const line = command.replaceAll(/\b[A-Z_]{9,}\b/g, (word) => values[word] ?? word);
    const flags = line.startsWith('lockholm init') ? ['--folder', '.'] : ['--config', config];
    const { code, stderr } = await lockholm([...line.split(' ').slice(1), ...flags], {
      cwd: dirname(config),
    });
    assert.equal(code, 0, `${line}: ${stderr}`);
  }
  assert.deepEqual([After?.Level, (await ask('US government')).Level], ['no', 'no']);
  await assert.rejects(app.describeKey({ KeyId: Subject }), { name: 'UnrecognizedClientException' });
  await assert.rejects(administrator.listUsers({}), { name: 'ExpiredToken' });
  assert.match((await server.run('doctor')).stdout, /^Passed: .*sign-in/m);
});

test("the company's root key counts as in the recovery folder, whatever sign-in-account names", async () => {
  const settings = readFileSync(config, 'utf8');
  await writeFile(config, settings.replace(/^sign-in-account:.*\n/m, ''));
  await server.restart();
  const report = await custody('report');
  await writeFile(config, settings);
  await callOperator(data, 'ReloadSettings', {});
  assert.match(report, /Access key on the machine/);
});

test('a foreign government and external principals get "No", without a warning', async () => {
  const { disclose: _, ...actions } = testRules.actions;
  await establishCustodians(data, { actions });
  const settings = readFileSync(config, 'utf8');
  await writeFile(config, `${settings}\nweb-identity-issuers: [https://ci.example.com]\n`);
  await assert.rejects(callOperator(data, 'ReloadSettings', {}), { code: 'ApprovalRequiredException' });
  await runApproved(data, 'ApproveSettings', {});
  for (const who of ['US government', 'any other government', 'external-principals']) {
    const { Answer, Warnings, Caveats, Assumed, Steps } = await ask(who);
    assert.deepEqual([Answer, Warnings, Assumed, Steps], ['No', [], undefined, []], who);
    const premises = Caveats.map((caveat) => caveat.includes('the server stands on your own premises'));
    assert.deepEqual(premises, who === 'external-principals' ? [] : [true], who);
  }
  assert.match((await ask('German government')).Because, /can seize the server/);
  assert.doesNotMatch(await custody('report', Subject), /Shared|disclos/);
});

test('a thief of the backup has the seal, which is on the same disk here', async () => {
  assert.equal((await ask('stolen backup')).Level, 'permanently');
});

test('with an identity provider or a machine from the US, that government gets "Yes"', async () => {
  await custody('declare', '--issuer', `${issuer}=Acme ID`, '--jurisdiction', `${issuer}=US`);
  const { Answer, Because } = await ask('US government');
  assert.equal(Answer, 'Yes, until revoked');
  assert.match(
    Because,
    /can order Acme ID to sign in as role\/administrators in account \d+, and read it\.$/,
  );
  assert.equal((await ask('external-principals')).Answer, 'No');
  await custody('declare', '--provider', 'Acme Hosting', '--provider-jurisdiction', 'US');
  assert.equal((await ask('US government')).Answer, 'Yes, permanently');
});

test('a jurisdiction can be declared for a former company, which only the report still names', async () => {
  await custody('declare', '--provider', 'Rack');
  await custody('declare', '--provider', 'nobody', '--issuer', `${issuer}=us`);
  await custody('declare', '--jurisdiction', 'Rack=DE');
  const { Answer, Warnings } = await ask('Japanese government');
  assert.deepEqual([Answer, Warnings], ['No', []]);
});
