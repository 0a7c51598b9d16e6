/**
 * A proxy beside the rest of the server: HSMs, devices, metrics, custody and a restore. The tests run in
 * order.
 */

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { FIRST_ACCOUNT } from '../../src/base/ids.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { s3Caller } from '../s3/s3-raw.ts';
import { anyCaller, credentialsIn, policyOf, succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { freeAddress } from '../support/free-address.ts';
import { fileNeedsOneServer } from '../support/one-server.ts';
import { requirePrograms } from '../support/programs.ts';
import { allowOnDemandBackups, startServer } from '../support/server.ts';
import { createToken } from '../support/tokens.ts';
import { fleetHealth, xksCaller } from '../support/xks.ts';

allowOnDemandBackups();

await fileNeedsOneServer('uses --devices; nodes.system.test.ts has the proxy on nodes');
await requirePrograms('softhsm2-util');

const folder = mkdtempSync(join(tmpdir(), 'lockholm-xks-'));
const data = join(folder, 'data');
const devices = join(folder, 'devices.yaml');
const token = createToken('softhsm');
writeFileSync(devices, JSON.stringify({ token: { ...token.settings, account: FIRST_ACCOUNT } }));
const flags = [`--xks-listen=${await freeAddress()}`, '--admin-listen=127.0.0.1:0', `--devices=${devices}`];
let server = await startServer({ data, args: flags });
after(async () => {
  await server.stop();
  token[Symbol.dispose]();
  rmSync(folder, { recursive: true });
});

const api = anyCaller(server);
const json = async (action: string, input: object) => JSON.parse(succeeded(await api(action, input)) || '{}');
const run = (...args: readonly string[]) =>
  lockholm([...args, '--data', server.data], { cwd: folder, env: { HOME: folder } });
async function command(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await run(...args);
  assert.equal(code, 0, stderr);
  return stdout;
}

const { Proxy: proxy } = JSON.parse(await command('xks', 'create', 'aws', '--json'));
const file = JSON.parse(readFileSync(join(folder, 'aws.xks.json'), 'utf8'));
const call = xksCaller(proxy.UriEndpoint, file);
const KeyArn = proxy.Keys[0].KeyArn;
const plaintext = randomBytes(4300).toString('base64');
const sealed = await call('/keys/aws/encrypt', { plaintext });

test('the metrics count calls of the proxy, and the key lists it as a dependent', async () => {
  const { AdminEndpoint } = await callOperator(data, 'GetStatus', {});
  const metrics = await (await fetch(`${AdminEndpoint}/metrics`)).text();
  assert.match(metrics, /duration_seconds_count\{service="kms-xks-proxy",operation="Encrypt"\} 1/);
  const { Dependents } = await json('lockholm:ListKeyDependents', { KeyArn });
  assert.deepEqual(Dependents, [{ Kind: 'xks-proxy', Name: 'aws' }]);
});

test('the provider cannot read a bucket under the same key', async () => {
  const headers = {
    'x-amz-server-side-encryption': 'aws:kms',
    'x-amz-server-side-encryption-aws-kms-key-id': KeyArn,
  };
  succeeded(await s3Caller(server)('PUT', '/local'));
  succeeded(await s3Caller(server)('PUT', '/local/a', { headers, body: 'a' }));
  const { Readers } = await json('lockholm:DescribeCustody', { Subject: 's3://local' });
  assert.ok(!Readers.some(({ Actor }: { Actor: string }) => Actor === 'xks-provider'));
});

test('a user who has created a credential is never again proven unable to read', async () => {
  const user = { UserName: 'former', PolicyName: 'all' };
  succeeded(await api('iam:CreateUser', user));
  const as = { credentials: credentialsIn(succeeded(await api('iam:CreateAccessKey', user))) };
  const ask = async () =>
    (await run('custody', 'ask', `arn:aws:iam::${FIRST_ACCOUNT}:user/former`, KeyArn)).stdout;
  assert.match(await ask(), /^No\b|^Only through/);
  const PolicyDocument = policyOf({ Effect: 'Allow', Action: '*', Resource: '*' });
  succeeded(await api('iam:PutUserPolicy', { ...user, PolicyDocument }));
  succeeded(await api('xks:CreateProxyCredential', { Name: 'aws' }, as));
  succeeded(await api('iam:DeleteUserPolicy', user));
  assert.match(await ask(), /^Not known.*created a credential/s);
});

for (const [store, ...more] of [
  ['hsms'],
  ['device', '--device=token', `--pin-file=${token.pinFile}`],
] as const)
  test(`a key in ${store} gives the same lengths, and fails while its store is disconnected`, async () => {
    await command('key-store', 'create', store, ...more);
    await command('xks', 'add-key', 'aws', store, '--key-store', store);
    const made = await call(`/keys/${store}/encrypt`, {
      plaintext,
      ciphertextDataIntegrityValueAlgorithm: 'SHA_256',
    });
    assert.deepEqual(
      [made.initializationVector, made.ciphertext].map((text = '') => Buffer.byteLength(text, 'base64')),
      [16, 4300],
    );
    assert.equal((await call(`/keys/${store}/decrypt`, made)).plaintext, plaintext);
    const changed = await call(`/keys/${store}/decrypt`, { ...made, additionalAuthenticatedData: 'eA==' });
    assert.equal(changed.errorName, 'InvalidCiphertextException');
    await command('key-store', 'disconnect', store);
    assert.equal((await call(`/keys/${store}/decrypt`, made)).errorName, 'InvalidStateException');
    assert.equal((await fleetHealth(call)).at(-1), 'UNAVAILABLE');
  });

test('after a restore the proxy is suspended with its account, and then decrypts as before', async () => {
  const backup = join(folder, 'backup');
  const restored = join(folder, 'restored');
  const { host } = new URL(proxy.UriEndpoint);
  await command('backup', 'create', backup);
  await server.stop();
  assert.equal(
    (await lockholm(['backup', 'restore', backup, '--seal', join(data, 'seal'), '--data', restored])).code,
    0,
  );
  const args = [`--seal=${join(data, 'seal')}`, `--xks-listen=${host}`, `--devices=${devices}`];
  server = await startServer({ data: restored, args });
  const decrypt = () => call('/keys/aws/decrypt', sealed);
  assert.equal((await decrypt()).errorName, 'AccessDeniedException');
  await callOperator(restored, 'PromoteServer', { UpToDate: false });
  await callOperator(restored, 'ResumeAccount', { AccountId: FIRST_ACCOUNT });
  assert.equal((await decrypt()).plaintext, plaintext);
});
