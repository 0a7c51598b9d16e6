/**
 * Each simulated encryption option gets the answers of a real key that is set up with the commands of its
 * guide. The option `own-server` needs a second server, and is in encryption-options.system.test.ts.
 */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { SECRETS_TAG } from '../../../src/base/aws/secrets-tag.ts';
import type { CompareEncryptionResponse, OptionId } from '../../../src/base/aws/shapes/lockholm.ts';
import { anyCaller, succeeded } from '../../support/any-service.ts';
import { waitFor } from '../../support/cloudhsm.ts';
import { lockholm } from '../../support/command-line.ts';
import { startHsmMachine } from '../../support/hsm-machine.ts';
import { s3Caller } from '../services/s3/s3-raw.ts';
import { startRunning } from './running.ts';

const OWN_HOST = '127.0.0.2';
const declared = [
  { fact: 'jurisdiction', party: 'operator', jurisdiction: 'US' },
  { fact: 'jurisdiction', party: 'owner', jurisdiction: 'DE' },
  { fact: 'provider', party: 'root', host: 'this' },
  // The report does not accept a tenant's claim to a loopback address, so the operator declares that machine.
  { fact: 'party', party: 'Example', kind: 'tenant', owner: 'tenant' },
  { fact: 'root', party: 'Example', host: OWN_HOST },
  { fact: 'provider', party: 'Example', host: OWN_HOST },
].map((fact) => ({ ...fact, 'declared-by': 'A', 'declared-at': '2026-11-24' }));

const closing = new AsyncDisposableStack();
after(() => closing.disposeAsync());
const server = await startRunning(declared, () => ['--hsm-allow-list', '127.0.0.0/8']);
closing.defer(() => server.stop());
const env = {
  HOME: server.folder,
  AWS_CONFIG_FILE: server.configFile,
  AWS_SHARED_CREDENTIALS_FILE: server.credentialsFile,
};

const call = async (action: string, input = {}) =>
  JSON.parse(succeeded(await anyCaller(server)(action, input)));

async function run(command: string, variables = {}): Promise<string> {
  const options = { env: { ...env, ...variables }, cwd: server.folder };
  const { code, stdout, stderr } = await lockholm(command.split(' '), options);
  assert.equal(code, 0, `${command}: ${stderr}`);
  return stdout;
}

/** The function that sets up each option, and returns its subject. Later options build on earlier ones. */
const guides: Readonly<Record<Exclude<OptionId, 'own-server'>, () => Promise<string>>> = {
  async 'default-key'() {
    succeeded(await s3Caller(server)('PUT', '/papers'));
    succeeded(await s3Caller(server)('PUT', '/papers/plan', { body: 'x' }));
    return 's3://papers';
  },
  async 'customer-managed-key'() {
    await run('key create managed');
    return 'alias/managed';
  },
  async 'imported-key'() {
    await writeFile(join(server.folder, 'key.bin'), randomBytes(32), { mode: 0o600 });
    await run('key import imported key.bin');
    return 'alias/imported';
  },
  async 'custom-key-store'() {
    await run('key-store create vault');
    await run('key create stored --key-store vault');
    return 'alias/stored';
  },
  async 'exported-key'() {
    const alice = { LOCKHOLM_HSM_USER: 'alice', LOCKHOLM_HSM_PASSWORD: randomBytes(12).toString('hex') };
    await writeFile(join(server.folder, 'alice.txt'), alice.LOCKHOLM_HSM_PASSWORD, { mode: 0o600 });
    await run(
      'hsm user create --username alice --role crypto-user --new-password-file alice.txt --key-store vault --user admin',
    );
    await run('hsm key generate-symmetric aes --label archive --extractable --key-store vault', alice);
    await run('hsm key export-to-kms archive --filter attr.label=archive --yes --key-store vault', alice);
    return 'alias/archive';
  },
  async 'own-hsms'() {
    const machine = await startHsmMachine(join(server.folder, 'own'), `${OWN_HOST}:0`, {
      profile: 'default',
      env,
    });
    closing.defer(async () => void (await machine.stop()));
    await waitFor(
      'the machine',
      async () => (await call('lockholm:ListHsmMachines')).Machines[0]?.Connected || undefined,
    );
    // The guide runs this command on the machine of the HSMs, and then moves the secrets off that machine.
    const [ResourceId] = /cluster-\w+/.exec(await run('key-store create own --secrets-on hsms')) ?? [];
    await call('cloudhsm:TagResource', { ResourceId, TagList: [{ Key: SECRETS_TAG, Value: 'elsewhere' }] });
    await run('key create own --key-store own');
    return 'alias/own';
  },
  async 'own-hsms-disconnected'() {
    await run('key-store disconnect own');
    return 'alias/own';
  },
};

for (const [id, setUp] of Object.entries(guides))
  test(`the option ${id} has the answers of a real key`, async () => {
    const { answers } = (await server.report(await setUp())).subjects[0] ?? assert.fail();
    // Compare after the setup: until OWN_HOST exists, its declarations apply to the server's machine.
    const { Parties, Options }: CompareEncryptionResponse = await call('lockholm:CompareEncryption');
    const { Ratings } = Options.find(({ Id }) => Id === id) ?? assert.fail();
    assert.deepEqual(
      Parties.map(({ Actor }, column) => [Actor, Ratings[column]?.Answer]),
      Parties.map(({ Actor }) => [Actor, answers.find(({ actor }) => actor === Actor)?.answer]),
    );
  });

test('a simulated key store and a real one have the same explanation and advice', async () => {
  const explain = async (Subject: string) => {
    const { Because, Next, After } = await call('lockholm:AskCustody', { Who: 'stolen-server', Subject });
    return { Because, Next, After };
  };
  assert.deepEqual(await explain('option:custom-key-store'), await explain('alias/stored'));
});

test('a thief can use a stolen access key only once a server runs again', async () => {
  const { stdout } = await server.custody('ask', 'stolen-server', 'option:own-hsms');
  assert.match(stdout, /^Yes, until revoked\. .* once the server or its replacement is running\./);
  assert.match(stdout, /the machine is off when it is taken/);
});
