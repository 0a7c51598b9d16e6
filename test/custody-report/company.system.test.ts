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
import { KMS } from '@aws-sdk/client-kms';
import { parseStep } from '../../src/base/text/next-step.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { registerCustody } from '../../src/cli/commands/custody/index.ts';
import { credentialsIn, parseSection } from '../../src/platform/bucket/aws-files.ts';
import { inThisProcess, lockholm } from '../support/command-line.ts';
import { establishCustodians, runApproved, testRules } from '../support/custodians.ts';
import { freeAddress } from '../support/free-address.ts';
import { startOidcIssuer } from '../support/oidc-issuer.ts';
import { sdkSettings, startProductionServer } from '../support/production-server.ts';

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

test('the steps against a US identity provider replace it, and people can still sign in', async () => {
  const url = `${rented.url}/honest`;
  await custody('declare', '--issuer', `${url}=Rented ID`, '--jurisdiction', `${url}=US`);
  const { Next, After, Impact, Steps } = await ask('US government');
  assert.equal(Next, 'Run your own identity provider.');
  assert.match(Impact.join(), /lock them out\. Run your own identity provider, or accept this access/);
  assert.doesNotMatch(Steps.join(), /remove-statement/);
  const values: Record<string, string> = {
    ISSUER_URL: issuer,
    CLIENT_ID: 'lockholm',
    ADMINISTRATORS: 'ana@example.com',
  };
  for (const { command } of Steps.map(parseStep).filter((step) => step.command !== '')) {
    const line = command.replaceAll(/[A-Z_]{9,}/g, (word) => values[word] ?? word);
    const folder = line.startsWith('lockholm init') ? ['--folder', '.'] : [];
    const { code, stderr } = await lockholm([...line.split(' ').slice(1), ...folder], {
      cwd: dirname(config),
    });
    assert.equal(code, 0, `${line}: ${stderr}`);
  }
  assert.equal((await ask('US government')).Level, After?.Level);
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
  const { Answer, Because } = await ask('US government');
  assert.equal(Answer, 'Yes, until revoked');
  assert.match(Because, /can order Acme ID to act as an administrator of account \d+, and /);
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
