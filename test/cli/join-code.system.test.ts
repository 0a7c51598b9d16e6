/** One operator, who has an account of her own and delivers the files, tries to get a tenant's uploads. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { rootCertificates } from 'node:tls';
import * as model from '../../src/base/aws/shapes/lockholm.ts';
import {
  createIdentity,
  decryptWithIdentities,
  encryptToRecipient,
  recipientOf,
} from '../../src/base/crypto/age.ts';
import { ApiClient } from '../../src/cli/client/api-client.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { parseJoinFile } from '../../src/cli/commands/login/join.ts';
import { joinCodeOf } from '../../src/operator/accounts/join-file.ts';
import { lockholm } from '../support/command-line.ts';
import { approvedRequest, establishCustodians, runApproved } from '../support/custodians.ts';
import { startServer } from '../support/server.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';

const server = await startServer();
const folder = await temporaryFolder();
after(() => Promise.all([server.stop(), folder.remove()]));

const SHOP = '111122223333';
const made = await callOperator(server.data, 'CreateAccount', { Name: 'ana', WithJoinFile: true });
const hers = { ...parseJoinFile(made.JoinFile ?? ''), name: 'shop' };
await establishCustodians(server.data);

/** A user with an empty home folder. */
async function newUser(name: string) {
  const HOME = join(folder.path, name);
  await mkdir(HOME);
  const keys = join(HOME, 'keys');
  const env = {
    HOME,
    XDG_STATE_HOME: HOME,
    AWS_CONFIG_FILE: join(HOME, 'config'),
    AWS_SHARED_CREDENTIALS_FILE: keys,
  };
  return {
    keys,
    open: async (file: string) =>
      (await decryptWithIdentities(await readFile(join(HOME, 'lockholm/account-key.txt'), 'utf8'), file)) ??
      '',
    newKey: async () => (await lockholm(['login', '--new-key'], { env })).stdout.trim(),
    join: (input: string, ...flags: string[]) => lockholm(['login', '-', ...flags], { env, input }),
  };
}

const tenant = await newUser('tenant');
const Recipient = await tenant.newKey();
const request = await approvedRequest(server.data, 'CreateAccount', {
  AccountId: SHOP,
  Name: 'shop',
  Recipient,
});
const codeFor = (account: string, ...flags: string[]) =>
  lockholm(['account', 'join-code', account, '--data', server.data, ...flags]);

test('a request has no code until the server has run it, because its author can write anything', async () => {
  for (const account of [SHOP, hers.account]) assert.match((await codeFor(account)).stderr, /no join code/);
});

let real = '';
let code = '';

test('the custodian who runs the request sees the code, and any other can look it up', async () => {
  const input = JSON.stringify(request);
  const { stdout, stderr } = await lockholm(['custodians', 'run', '-', '--data', server.data], { input });
  real = stdout;
  code = (await codeFor('shop')).stdout.trim();
  assert.match(code, /^(?:[0-9a-f]{4}-){7}[0-9a-f]{4}$/);
  assert.ok(stderr.includes(code), stderr);
});

test('the file of another account is refused, with or without the code and the encryption', async () => {
  const plain = JSON.stringify(hers);
  for (const forged of [await encryptToRecipient(Recipient, plain), plain]) {
    assert.match((await tenant.join(forged)).stderr, /needs its join code/);
    assert.match((await tenant.join(forged, '--code', code)).stderr, /does not match the join code/);
  }
  const renumbered = JSON.stringify({ ...hers, account: SHOP });
  assert.match((await tenant.join(renumbered, '--code', code)).stderr, /does not belong to account/);
  assert.ok(!existsSync(tenant.keys));
});

test('the real file is refused for another address or CA', async () => {
  const ca = join(folder.path, 'ca.pem');
  await writeFile(ca, rootCertificates[0] ?? '');
  for (const flags of [
    ['--url', 'https://proxy.example'],
    ['--ca', ca],
  ])
    assert.match((await tenant.join(real, '--code', code, ...flags)).stderr, /does not match the join code/);
});

test('the real file joins with its code, and so does the file of a later access key', async () => {
  const joined = await tenant.join(real, '--code', code.toUpperCase().replaceAll('-', ' '));
  assert.match(joined.stdout, new RegExp(`You have joined account ${SHOP}`), joined.stderr);
  const { EncryptedCredentials } = await runApproved<{ EncryptedCredentials: string }>(
    server.data,
    'CreateAccessKey',
    { AccountId: SHOP },
  );
  assert.equal((await tenant.join(EncryptedCredentials, '--code', code, '--profile', 'later')).code, 0);
  assert.equal((await callOperator(server.data, 'GetJoinCode', { AccountId: SHOP })).Code, code);
});

test('a join file and an age key may have a byte order mark', async () => {
  const identity = join(folder.path, 'identity.txt');
  const key = await readFile(join(folder.path, 'tenant/lockholm/account-key.txt'), 'utf8');
  await writeFile(identity, `\ufeff${key}`);
  const user = await newUser('windows');
  for (const [index, file] of [real, await tenant.open(real)].entries()) {
    const flags = ['--code', code, '--identity', identity, '--profile', `windows-${index}`];
    const joined = await user.join(`\ufeff${file}`, ...flags);
    assert.equal(joined.code, 0, joined.stderr);
  }
});

test('an unencrypted file for a server with custodians needs a decision, even without an age key', async () => {
  const user = await newUser('earlier');
  assert.match((await user.join(JSON.stringify(hers))).stderr, /needs its join code/);
  assert.equal((await user.join(JSON.stringify(hers), '--trust-sender')).code, 0);
});

test('a custodian is warned if the account was not created for the recipient', async () => {
  const { endpoint, region, root: credentials } = hers;
  const api = new ApiClient({ endpoint: new URL(endpoint), region, credentials, ca: undefined });
  await api.call(model, 'PutRootRecipient', { Recipient });
  await runApproved(server.data, 'CreateAccessKey', { AccountId: hers.account });
  assert.match((await codeFor(hers.account)).stderr, /WARNING: .* has not always belonged to this recipient/);
});

test('a custodian is also warned if another recipient got keys in between', async () => {
  const { endpoint, region, root: credentials } = parseJoinFile(await tenant.open(real));
  const api = new ApiClient({ endpoint: new URL(endpoint), region, credentials, ca: undefined });
  const isFirst = async () =>
    (await callOperator(server.data, 'GetJoinCode', { AccountId: SHOP })).IsFirstRecipient;
  assert.equal(await isFirst(), true);
  for (const each of [await recipientOf(await createIdentity()), Recipient]) {
    await api.call(model, 'PutRootRecipient', { Recipient: each });
    await runApproved(server.data, 'CreateAccessKey', { AccountId: SHOP });
  }
  assert.equal(await isFirst(), false);
});

test('the code has the value of the vectors', async () => {
  const text = await readFile(new URL('../vectors/join-code.json', import.meta.url), 'utf8');
  const { cases } = JSON.parse(text);
  assert.equal(cases.length, 2);
  for (const { code, recipient, ...file } of cases) assert.equal(joinCodeOf(file, recipient), code);
});
