/** The refusals of `account secure`, and of a tenant's `custody declare`. */
import assert from 'node:assert/strict';
import { readFileSync } from 'node:fs';
import { test } from 'node:test';
import type { HsmMachine } from '../../src/base/aws/shapes/lockholm.ts';
import { createIdentity, encryptToRecipient, recipientOf } from '../../src/base/crypto/age.ts';
import { ApiFailure } from '../../src/cli/client/api-client.ts';
import { registerAccount } from '../../src/cli/commands/account/index.ts';
import { registerCustody } from '../../src/cli/commands/custody/index.ts';
import { OWN_PREMISES } from '../../src/custody-rules/jurisdictions.ts';
import { assertRefused, hsmMachine, scriptServer } from './scripted-server.ts';

const SECURE = ['account', 'secure', '--yes'];
const DECLARE = ['custody', 'declare', '--endpoint-url', 'http://127.0.0.1:1'];
const CREDENTIALS = '[default]\naws_access_key_id = OLD\naws_secret_access_key = old\n';
const stolen = {
  SecureAccount: new ApiFailure(400, 'StolenCredentialException'),
  GetCheckpoint: {
    Account: '111122223333',
    Note: '',
    LogKey: '',
    Origin: '',
    Size: 0,
    Time: 0,
    First: 0,
    Witnesses: [],
    Earlier: [],
  },
};

test('a stolen key is not replaced if no file could store the new one', async (t) => {
  const { run, calls } = scriptServer(t, registerAccount, stolen);
  assertRefused(await run(...SECURE), /is in no credentials file/);
  assert.deepEqual(calls, ['SecureAccount']);
});

test('the recovery key is used only if custodians must approve, and saved only if it decrypts', async (t) => {
  const owner = await recipientOf(await createIdentity());
  const { run, write, answers, openSocket } = scriptServer(t, registerAccount, {
    ...stolen,
    CreateAccessKey: new ApiFailure(400, 'LimitExceededException'),
    CreateRecoveryKey: { AccessKeyId: 'NEW', EncryptedSecret: await encryptToRecipient(owner, 'new') },
  });
  await openSocket();
  const file = write('credentials', CREDENTIALS);
  const args = [...SECURE, '--identity', write('other.key', await createIdentity())];
  assertRefused(await run(...args), /LimitExceededException/);
  answers.CreateAccessKey = new ApiFailure(400, 'ApprovalRequiredException');
  assertRefused(await run(...args), /other\.key has no key for the account’s recipient/);
  assert.equal(readFileSync(file, 'utf8'), CREDENTIALS);
});

test('account secure --json lists the keys that each of its calls deleted', async (t) => {
  const keys = ['A', 'B'].map((AccessKeyId) => ({ AccessKeyId, WasActive: true, UserName: 'app' }));
  const left = [...keys];
  const result = { IsSecured: true, Permissions: [], PermissionsDigest: 'none', KeysToRotate: [] };
  const { run } = scriptServer(t, registerAccount, {
    SecureAccount: () => ({ ...result, Deleted: left.splice(0, 1) }),
  });
  assert.deepEqual(JSON.parse((await run(...SECURE, '--json')).stdout), { ...result, Deleted: keys });
});

test('account secure names who needs a new credential, even if a later step fails', async (t) => {
  const Deleted = [
    { AccessKeyId: 'OLD', WasActive: true, UserName: 'local' },
    { AccessKeyId: 'A', WasActive: true, UserName: 'app' },
    { AccessKeyId: 'B', WasActive: true, ProxyArn: 'arn:aws:xks:us-east-1:111122223333:proxy/aws' },
  ];
  const result = { IsSecured: false, Permissions: [], PermissionsDigest: 'none', KeysToRotate: [], Deleted };
  // The script has no answer to the call that creates a key for the local profile.
  const { run, write } = scriptServer(t, registerAccount, { SecureAccount: result });
  write('credentials', CREDENTIALS);
  for (const flags of [[], ['--json']]) {
    const { code, stdout, stderr } = await run(...SECURE, ...flags);
    assert.equal(code, 1);
    assert.match(flags.length > 0 ? stderr : stdout, /User local needs.*User app needs.*Proxy aws needs/s);
  }
});

test('a tenant cannot declare the jurisdiction of a provider without naming one', async (t) => {
  const { run } = scriptServer(t, registerCustody);
  for (const provider of [[], ['--provider', OWN_PREMISES]])
    assertRefused(
      await run(...DECLARE, '--provider-jurisdiction', 'US', ...provider),
      /needs --provider with a name/,
      2,
    );
});

test('a provider is declared only for exactly one machine', async (t) => {
  const Machines: HsmMachine[] = [];
  const { run } = scriptServer(t, registerCustody, { ListHsmMachines: { Machines }, DeclareHsmMachine: {} });
  const declare = (...more: string[]) => run(...DECLARE, '--provider', 'Hoster', ...more);
  assertRefused(await declare(), /The account has no HSM machine/, 2);
  Machines.push(...['a', 'b'].map((id) => hsmMachine({ MachineId: id, Address: `${id}.test` })));
  assertRefused(await declare(), /with --machine: a \(a\.test\), b \(b\.test\)/, 2);
  assert.deepEqual(JSON.parse((await declare('--machine', 'b.test', '--json')).stdout), { MachineId: 'b' });
});
