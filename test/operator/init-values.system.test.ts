/** The values of an init file mean what their author wrote, with or without quotes. */
import assert from 'node:assert/strict';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { DescribeKeyCommand, EncryptCommand, PutKeyPolicyCommand } from '@aws-sdk/client-kms';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { lockholm } from '../support/command-line.ts';
import { establishCustodians } from '../support/custodians.ts';
import { inWindows1252 } from '../support/saved-files.ts';
import { startServer, type TestServer } from '../support/server.ts';
import { type Credentials, kmsClient, readCredentials } from '../system/clients/environment.ts';
import { query } from '../system/clients/query.ts';

const folder = mkdtempSync(join(tmpdir(), 'lockholm-init-values-'));
after(() => rmSync(folder, { recursive: true, force: true }));

const PARTNER = '012345678901';
const keyThatDenies = (alias: string, operator: string, account: string): string => `
  - aliases: [alias/${alias}]
    policy:
      Version: "2012-10-17"
      Statement:
        - {Effect: Allow, Principal: "*", Action: "kms:*", Resource: "*"}
        - Effect: Deny
          Principal: "*"
          Action: kms:Encrypt
          Resource: "*"
          Condition:
            ${operator}: {"aws:PrincipalAccount": ${account}}`;
const keysThatDeny = (partner: string, owner: string): string =>
  `keys:${keyThatDenies('not-partner', 'StringEquals', partner)}${keyThatDenies('only-owner', 'StringNotEquals', owner)}\n`;

const WRITTEN = keysThatDeny(PARTNER, '000000000000');
/** Leaves the same policies, and the same record of the document, as Lockholm 0.9.0 did for `WRITTEN`. */
const MISREAD = keysThatDeny('12345678901', '0');

/** Returns a function that starts a server on one data folder, with this content in its init file. */
function site(name: string) {
  const init = join(folder, `${name}.yaml`);
  return (content: string | Buffer): Promise<TestServer> => {
    writeFileSync(init, content);
    return startServer({ args: ['--init', init], data: join(folder, name) });
  };
}

async function createPartner({ data }: TestServer): Promise<Credentials> {
  const { AccessKey } = await callOperator(data, 'CreateAccount', { AccountId: PARTNER, Name: 'partner' });
  return { accessKeyId: AccessKey?.AccessKeyId ?? '', secretAccessKey: AccessKey?.SecretAccessKey ?? '' };
}

function encrypt(server: TestServer, alias: string, credentials?: Credentials): Promise<string> {
  const KeyId = `arn:aws:kms:us-east-1:000000000000:alias/${alias}`;
  return kmsClient(server, credentials)
    .send(new EncryptCommand({ KeyId, Plaintext: Buffer.from('a') }))
    .then(
      () => 'allowed',
      ({ name }: Error) => name,
    );
}

async function checkStatus({ data }: TestServer): Promise<string> {
  const { stdout, stderr } = await lockholm(['status', '--check', '--data', data]);
  return (stdout + stderr).replaceAll(/\s+/g, ' ');
}

test('an account without quotes is denied or allowed as written', async (t) => {
  const server = await site('new')(WRITTEN);
  t.after(() => server.stop());
  assert.equal(await encrypt(server, 'not-partner', await createPartner(server)), 'AccessDeniedException');
  assert.equal(await encrypt(server, 'only-owner'), 'allowed');
  assert.doesNotMatch(server.logged(), /misread/);

  await t.test('a key policy can name a user whose path has a colon', async () => {
    const root = readCredentials(server.credentialsFile);
    const { Arn } = await query(server, root, 'iam', 'CreateUser', { UserName: 'ana', Path: '/team:x/' });
    const made = await query(server, root, 'iam', 'CreateAccessKey', { UserName: 'ana' });
    const ana = { accessKeyId: made.AccessKeyId ?? '', secretAccessKey: made.SecretAccessKey ?? '' };
    assert.equal(await encrypt(server, 'only-owner', ana), 'allowed');
    const kms = kmsClient(server);
    const { KeyMetadata } = await kms.send(new DescribeKeyCommand({ KeyId: 'alias/only-owner' }));
    const Statement = [
      { Effect: 'Allow', Principal: '*', Action: 'kms:*', Resource: '*' },
      { Effect: 'Deny', Principal: { AWS: Arn }, Action: 'kms:Encrypt', Resource: '*' },
    ];
    await kms.send(
      new PutKeyPolicyCommand({ KeyId: KeyMetadata?.KeyId, Policy: JSON.stringify({ Statement }) }),
    );
    assert.equal(await encrypt(server, 'only-owner', ana), 'AccessDeniedException');
    assert.equal(await encrypt(server, 'only-owner'), 'allowed');
  });
});

test('a misread policy is corrected at the next start, and reported until the value has quotes', async (t) => {
  const start = site('upgraded');
  let server = await start(MISREAD);
  t.after(() => server.stop());
  const partner = await createPartner(server);
  assert.equal(await encrypt(server, 'not-partner', partner), 'allowed');

  await server.stop();
  server = await start(WRITTEN);
  assert.equal(await encrypt(server, 'not-partner', partner), 'AccessDeniedException');
  assert.equal(await encrypt(server, 'only-owner'), 'allowed');
  assert.match(
    await checkStatus(server),
    /upgraded.yaml:12: in account 000000000000, 012345678901 was applied as 12345678901, which is corrected now/,
  );

  await server.stop();
  server = await start(keysThatDeny(`"${PARTNER}"`, '"000000000000"'));
  assert.doesNotMatch(await checkStatus(server), /was applied as/);
});

test('a file that was applied still starts the server, and what may still be wrong is reported', async (t) => {
  const start = site('blocked');
  const allow =
    '{Effect: Allow, Action: "sts:AssumeRole", Principal: {AWS: "arn:aws:iam::000000000000:user/guest"}}';
  const role = (description: string) =>
    `roles: [{name: worker, description: ${description}, trust: {Version: "2012-10-17", Statement: ${allow}}}]\n`;
  const iam = (action: string) =>
    query(server, readCredentials(server.credentialsFile), 'iam', action, { UserName: 'guest' });
  let server = await start('');
  t.after(() => server.stop());
  await iam('CreateUser');
  await server.stop();
  server = await start(`${MISREAD}    description: K\ufffdln\n${role('a')}`);
  // The role's trust policy is now invalid, which stops a start unless the document was applied before.
  await iam('DeleteUser');

  await server.stop();
  const saved = inWindows1252(`${WRITTEN}    description: Köln\n${role('a')}`);
  server = await start(saved);
  const status = await checkStatus(server);
  assert.match(status, /blocked.yaml:24: the text is not UTF-8/);
  assert.match(status, /was applied as 12345678901, which may still be in force/);

  await server.stop();
  const init = join(folder, 'blocked.yaml');
  writeFileSync(init, inWindows1252(`${WRITTEN}    description: Köln\n${role('changed')}`));
  const flags = [
    '--data',
    join(folder, 'blocked'),
    '--init',
    init,
    '--listen',
    '127.0.0.1:0',
    '--console-listen',
    'off',
  ];
  for (const check of [[], ['--check']]) {
    const { code, stderr } = await lockholm(['serve', ...check, ...flags]);
    assert.notEqual(code, 0);
    assert.match(stderr, /blocked.yaml:24: the text is not UTF-8. Save it as UTF-8/);
  }
});

test('a server with custodians applies no file, and reports the misread policy', async (t) => {
  const start = site('approved');
  let server = await start(MISREAD);
  t.after(() => server.stop());
  await establishCustodians(server.data);
  await server.stop();
  server = await start(WRITTEN);
  assert.equal(await encrypt(server, 'only-owner'), 'AccessDeniedException');
  assert.match(await checkStatus(server), /000000000000 was applied as 0, which may still be in force/);
});
