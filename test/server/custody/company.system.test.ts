/**
 * A German company follows docs/deployment/production-setup.md on its own machine, with its own identity
 * provider and with custodians. The report must have nothing against it, and must notice a provider in the
 * US.
 */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { writeFile } from 'node:fs/promises';
import { after, test } from 'node:test';
import { KMS } from '@aws-sdk/client-kms';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { registerCustody } from '../../../src/cli/commands/custody/index.ts';
import { credentialsIn, parseSection } from '../../../src/server/platform/bucket/aws-files.ts';
import { inThisProcess } from '../../support/command-line.ts';
import { establishCustodians, runApproved, testRules } from '../../support/custodians.ts';
import { freeAddress } from '../../support/free-address.ts';
import { startOidcIssuer } from '../../support/oidc-issuer.ts';
import { sdkSettings, startProductionServer } from '../../support/production-server.ts';

const provider = await startOidcIssuer();
after(() => provider.stop());
const issuer = `${provider.url}/honest`;
const endpoint = `https://${await freeAddress()}`;
// Only the setting `sign-in` allows this issuer.
const server = await startProductionServer(
  `--public-url ${endpoint} --sign-in-account 111122223333 --sign-in ${issuer} --sign-in-client lockholm ` +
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
    assert.deepEqual([Answer, Warnings, Caveats, Assumed, Steps], ['No', [], [], undefined, []], who);
  }
  assert.match((await ask('German government')).Because, /can seize the server/);
  assert.doesNotMatch(await custody('report', Subject), /Shared|disclos/);
});

test('a thief of the backup has the seal, which is on the same disk here', async () => {
  assert.equal((await ask('stolen backup')).Level, 'permanently');
});

test('with an identity provider or a machine from the US, that government gets "Yes"', async () => {
  await custody('declare', '--issuer', `${issuer}=Acme ID`, '--jurisdiction', `${issuer}=US`);
  const rented = await ask('US government');
  assert.equal(rented.Answer, 'Yes, until revoked');
  assert.match(rented.Because, /can order Acme ID to/);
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
