/** The declared set-up on a running server: who runs it, on whose machine, and under which jurisdictions. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { declare } from '../../src/cli/commands/custody/declare.ts';
import type { S3Options } from '../s3/s3-raw.ts';
import { anyCaller, policyOf, succeeded } from '../support/any-service.ts';
import { startRunning } from './running.ts';

const server = await startRunning([]);
after(() => server.stop());

async function newAccount(Name: string) {
  const { AccountId: id, AccessKey } = await callOperator(server.data, 'CreateAccount', { Name });
  const as: S3Options = {
    credentials: {
      accessKeyId: AccessKey?.AccessKeyId ?? '',
      secretAccessKey: AccessKey?.SecretAccessKey ?? '',
    },
  };
  const call = async (action: string, input = {}) =>
    JSON.parse(succeeded(await anyCaller(server)(action, input, as)));
  return { id, call, key: (await call('kms:CreateKey')).KeyMetadata.Arn as string };
}
const shop = await newAccount('shop');
const guest = await newAccount('guest');

async function declareSetUp(options: Partial<Parameters<typeof declare>[0]>): Promise<void> {
  const config = join(server.folder, 'lockholm.yaml');
  await declare({ machine: 'this', by: 'A', config, ...options }, { LOCKHOLM_DATA: server.data });
}

/** Returns the level, which the operator and the tenant must agree on. */
async function level(Who: string, { key: Subject, call }: typeof shop) {
  const { Level } = await callOperator(server.data, 'AskCustody', { Who, Subject });
  assert.equal((await call('lockholm:AskCustody', { Who, Subject })).Level, Level, Who);
  return Level;
}

test('a tenant declares its jurisdiction by code or name, and a misspelled one is refused', async () => {
  assert.deepEqual(await shop.call('lockholm:PutAccountJurisdiction', { Jurisdictions: ['Germany', 'de'] }), {
    Jurisdictions: ['DE'],
  });
  await assert.rejects(
    shop.call('lockholm:PutAccountJurisdiction', { Jurisdictions: ['Germny'] }),
    /did you mean \W+Germany/,
  );
  assert.deepEqual(await shop.call('lockholm:GetAccountJurisdiction'), { Jurisdictions: ['DE'] });
  assert.deepEqual(await guest.call('lockholm:GetAccountJurisdiction'), { Jurisdictions: [] });
  const shown = await server.custody('declare', '--jurisdiction', 'USA', '--endpoint-url', server.endpoint);
  assert.match(shown.stdout, /under the jurisdiction of US\./, shown.stderr);
  const refused = await server.custody('declare', '--self-hosted', 'yes', '--endpoint-url', server.endpoint);
  assert.match(refused.stderr, /Ask the operator to declare the rest/);
});

test('a machine counts as rented until it is declared, also for those who run the server themselves', async () => {
  await assert.rejects(declareSetUp({ selfHosted: 'shoq' }), /did you mean "shop"/);
  await declareSetUp({ selfHosted: 'shop' });
  assert.equal(await level('US government', shop), 'permanently');
  await declareSetUp({ provider: 'nobody' });
  assert.equal(await level('US government', shop), 'no');
  assert.equal(await level('German government', shop), 'permanently');
});

test('a declaration in a file that the server does not read is reported as not in force', async () => {
  const other = join(server.folder, 'other.yaml');
  const { code, stderr } = await server.custody('declare', '--provider', 'Acme', '--config', other);
  assert.equal(code, 0, stderr);
  assert.match(stderr, /not in force yet: the server reads \S+lockholm\.yaml/);
  assert.match(stderr, /repeat this with --self-hosted no/);
  assert.equal(await level('US government', shop), 'no');
});

test('for other accounts, those who run the server remain a provider', async () => {
  assert.equal(await level('US government', guest), 'permanently');
  await declareSetUp({ jurisdiction: ['operator=DE'] });
  assert.equal(await level('German government', guest), 'permanently');
  assert.equal(await level('US government', guest), 'only-through');
  const { Report } = await guest.call('lockholm:ReportCustody');
  assert.doesNotMatch(Report, new RegExp(`selfhosted|${shop.id}`));
});

test('a partner cannot improve another account’s answer by declaring its own jurisdiction', async () => {
  const Policy = policyOf({
    Effect: 'Allow',
    Principal: { AWS: [shop.id, guest.id] },
    Action: 'kms:*',
    Resource: '*',
  });
  const { Arn: Subject } = (await shop.call('kms:CreateKey', { Policy })).KeyMetadata;
  await guest.call('lockholm:PutAccountJurisdiction', { Jurisdictions: ['CH'] });
  const ask = async () =>
    (await callOperator(server.data, 'AskCustody', { Who: 'US government', Subject })).Level;
  assert.equal(await ask(), 'until-revoked');
  await declareSetUp({ jurisdiction: ['guest=JP'] });
  assert.equal(await ask(), 'no');
});

test('a tenant’s earlier government keeps the account’s access keys', async () => {
  await guest.call('lockholm:PutAccountJurisdiction', { Jurisdictions: [] });
  await guest.call('lockholm:PutAccountJurisdiction', { Jurisdictions: ['JP'] });
  assert.equal(await level('CH government', guest), 'not-known');
  assert.equal(await level('BR government', guest), 'no');
});

test('former jurisdictions count once towards an account’s limit', async () => {
  const { call } = await newAccount('mover');
  const put = (codes: string) => call('lockholm:PutAccountJurisdiction', { Jurisdictions: codes.split(' ') });
  await put('AT BE BG CY CZ DE DK EE');
  await put('FR GR HR HU IE IT LT LU');
  await put('ES FI LV MT');
  await assert.rejects(put('NL'), /20 jurisdictions, including former ones/);
  await put('DE');
});

test('a list can be removed for a company, but not for a member who would take its group’s list', async () => {
  await declareSetUp({ role: ['bob=staff', 'Vault Inc=backup-provider'] });
  await declareSetUp({ jurisdiction: ['bob=US', 'Vault Inc=US'] });
  await assert.rejects(declareSetUp({ jurisdiction: ['bob=unknown'] }), /jurisdictions of its group/);
  await declareSetUp({ jurisdiction: ['Vault Inc=unknown'] });
});
