/** The commands for whole tasks, and the short ways of the documents, on one server and in order. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdtempSync, readdirSync, readFileSync, renameSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { createServer, request } from 'node:http';
import type { AddressInfo } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { after, before, test } from 'node:test';
import * as cloudhsm from '../../src/base/aws/shapes/cloudhsmv2.ts';
import * as kms from '../../src/base/aws/shapes/kms.ts';
import { pemOfSpki } from '../../src/base/crypto/public-key.ts';
import { ApiClient } from '../../src/cli/client/api-client.ts';
import { loadProfile } from '../../src/cli/client/api-profile.ts';
import { requireStore } from '../../src/cli/commands/key-store/store.ts';
import { awaitCluster } from '../../src/cli/hsm-client/cluster-description.ts';
import { readSecretsFile } from '../../src/cli/terminal/secrets-file.ts';
import {
  blockWith,
  lockholmFunction,
  runShell,
  sectionBlocks,
  shellBlocks,
  shellScript,
} from '../support/documents.ts';
import { requirePrograms } from '../support/programs.ts';
import { startServer, type TestServer } from '../support/server.ts';
import { clientEnvironment } from '../system/clients/environment.ts';

await requirePrograms('python-clients', 'bash', 'openssl');

const folder = mkdtempSync(join(tmpdir(), 'lockholm-tasks-'));
const data = join(folder, 'data');
let server: TestServer;
let api: ApiClient;
let clusterId: string;

before(async () => {
  server = await startServer({ data });
  api = new ApiClient(await loadProfile({ data }, {}));
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
});
after(async () => {
  proxy.close();
  await server.stop();
  rmSync(folder, { recursive: true, force: true });
});

/** Returns all output of a script that must exit with `expected`. */
async function run(script: string, expected = 0): Promise<string> {
  const env = { ...clientEnvironment(server), HOME: folder };
  const { code, stdout } = await runShell(`exec 2>&1\n${lockholmFunction}\n${script}`, { cwd: folder, env });
  assert.equal(code, expected, `${script}\n${stdout}`);
  return stdout;
}

/** `lose` names an operation that never reaches the server, and `forge` changes responses. */
let fault: { readonly lose?: string; readonly forge?: (body: string) => string } = {};
const proxy = createServer((call, response) => {
  const { method, headers } = call;
  if (String(headers['x-amz-target']).endsWith(`.${fault.lose}`)) return void response.destroy();
  call.pipe(
    request(server.endpoint, { method, headers, agent: false }, async (reply) => {
      const body = await text(reply);
      response.setHeader('x-amzn-requestid', '1');
      response.writeHead(reply.statusCode ?? 500).end(fault.forge?.(body) ?? body);
    }),
  );
});
function runWith(given: typeof fault, command: string, expected = 1): Promise<string> {
  fault = given;
  return run(`${command} --endpoint-url http://127.0.0.1:${(proxy.address() as AddressInfo).port}`, expected);
}

const keyCount = async () => (await api.call(kms, 'ListKeys', {})).Keys?.length ?? 0;
const encrypt = (KeyId: string, client = api) =>
  client.call(kms, 'Encrypt', { KeyId, Plaintext: Buffer.from('x') });
const secretsFile = (id = clusterId) => join(folder, 'lockholm-secrets', `${id}.txt`);
const deleteUnlockCode = (file: string) =>
  writeFileSync(file, readFileSync(file, 'utf8').replace(/^unlock-code:.*\n/m, ''));
const printedCommand = (message = '') => message.slice(message.indexOf('lockholm hsm '));
const ALICE = 'export LOCKHOLM_HSM_USER=alice LOCKHOLM_HSM_PASSWORD=$(cat alice-password.txt)\n';

test('the first steps lead to an object under a key in HSMs, and its custody answer', async () => {
  const block =
    shellBlocks('docs/getting-started/tutorial.md').find((each) => each.includes('key-store create')) ?? '';
  writeFileSync(join(folder, 'README.md'), 'attack at dawn');
  const shown = await run(block);
  clusterId = (await requireStore(api, 'vault')).CloudHsmClusterId;
  const { headers, body } = await api.s3({ method: 'GET', bucket: 'reports', key: 'README.md' });
  assert.equal(body.toString(), 'attack at dawn');
  const KeyId = String(headers['x-amz-server-side-encryption-aws-kms-key-id']);
  assert.equal((await api.call(kms, 'DescribeKey', { KeyId })).KeyMetadata?.CloudHsmClusterId, clusterId);
  assert.equal(shown.match(/To see who can access it/g)?.length, 2, shown);
  assert.equal(shown.match(/CAN READ IT/g)?.length, 1, shown);
  const { password = '', unlockCode = '' } = readSecretsFile(secretsFile()) ?? {};
  assert.equal(statSync(secretsFile()).mode & 0o777, 0o600);
  assert.ok(shown.includes(secretsFile()) && !shown.includes(password) && !shown.includes(unlockCode));
});

test('a thief of the disk has the saved secrets until the advised command records their removal', async () => {
  const ask = `lockholm custody ask attacker-with-disk ${clusterId} --steps --endpoint-url ${server.endpoint}`;
  const answer = await run(ask, 3);
  assert.match(answer, /^Yes/);
  await assert.rejects(
    api.call(cloudhsm, 'UntagResource', { ResourceId: clusterId, TagKeyList: ['lockholm:secrets-on'] }),
    { code: 'CloudHsmTagException' },
  );
  await run(/aws cloudhsmv2 tag-resource.*/.exec(answer)?.[0] ?? assert.fail(answer));
  assert.match(await run(`${ask} --json || true`), /"Level": "only-through"/);
});

test('the commands that are printed for an object with a hostile name run as printed', async () => {
  const key = `\\'\n\u202e${' ; exit 9 '.repeat(12)}.txt`;
  await api.s3({ method: 'PUT', bucket: 'reports', key, body: 'text' });
  writeFileSync(join(folder, 'name'), `s3://reports/${key}`);
  const follow = (shown: string, line: RegExp) =>
    run((line.exec(shown)?.[0] ?? assert.fail(shown)).replace('NEW_KEY', 'payroll'));
  const hint = /lockholm custody ask .*/.exec(await run('lockholm custody report "$(cat name)"'))?.[0];
  // A new key helps against an attacker, but not against the provider.
  const advice = await run(`${hint?.replace('ask provider', 'ask root-attacker')} --steps`, 3);
  const moved = await follow(advice, /lockholm key rekey .*/);
  assert.match(moved, /: 1\. Already under the newest material: 0/);
  await run(`${/lockholm custody ask .*/.exec(moved)?.[0] ?? assert.fail(moved)} || [ $? = 3 ]`);
});

test('a store is listed, disconnected and connected, and repeating a creation changes nothing', async () => {
  const keys = await keyCount();
  assert.match(
    await run(shellScript('docs/kms/custom-key-stores.md')),
    /^vault +cks-[\s\S]*is DISCONNECTED[\s\S]*is CONNECTED/m,
  );
  assert.equal(await keyCount(), keys);
  await encrypt('alias/payroll');
});

test('a disconnected store stays so without the password, even if it is created again', async () => {
  await run('lockholm key-store disconnect vault --json\nlockholm key-store create vault --json');
  renameSync(secretsFile(), join(folder, 'moved.txt'));
  assert.match(await run('lockholm key-store connect vault', 2), /Give the password with --password-file/);
  await assert.rejects(encrypt('alias/payroll'), { code: 'KMSInvalidStateException' });
  await run('lockholm key-store connect vault --password-file moved.txt --json');
  renameSync(join(folder, 'moved.txt'), secretsFile());
});

test('an interrupted key has no alias, and is completed by the next run', async () => {
  const keys = await keyCount();
  const failure = await runWith({ lose: 'EnableKeyRotation' }, 'lockholm key create half --rotate-days 90');
  assert.match(failure, /left behind:\n +The key (\S+) has no alias.*lockholm key delete \1/);
  await assert.rejects(encrypt('alias/half'), { code: 'NotFoundException' });
  const { KeyId = '' } = await runWith({}, 'lockholm key create half --rotate-days 90 --json', 0).then(() =>
    encrypt('alias/half'),
  );
  assert.equal((await api.call(kms, 'GetKeyRotationStatus', { KeyId })).RotationPeriodInDays, 90);
  assert.equal(await keyCount(), keys + 1);
});

test('an existing key is not mistaken for one in HSMs, and gets no new users', async () => {
  assert.match(await run('lockholm key create half --key-store vault', 1), /its origin is AWS_KMS/);
  assert.match(await run('lockholm key create half --user eve', 1), /other administrators or users/);
});

test('imported material can be imported again, but not replaced', async () => {
  await run(sectionBlocks('docs/kms/importing-key-material.md', 'Import a key').join('\n'));
  const { KeyId = '', CiphertextBlob = Buffer.alloc(0) } = await encrypt('alias/brought');
  await api.call(kms, 'DeleteImportedKeyMaterial', { KeyId });
  assert.match(
    await run('openssl rand 32 | lockholm key import brought -', 1),
    /key rotate alias\/brought --material -/,
  );
  await run('lockholm key import brought my-key.bin --json');
  await api.call(kms, 'Decrypt', { CiphertextBlob });
});

test('material is not imported into an empty key that another client has named', async () => {
  const { KeyMetadata } = await api.call(kms, 'CreateKey', { Origin: 'EXTERNAL' });
  await api.call(kms, 'CreateAlias', { AliasName: 'alias/trap', TargetKeyId: KeyMetadata?.KeyId ?? '' });
  assert.match(await run('openssl rand 32 | lockholm key import trap -', 1), /it is an empty key/);
});

test('an export to KMS warns first, needs consent, and leaves the HSM once even if interrupted', async () => {
  const shown = await run(
    sectionBlocks('docs/kms/importing-key-material.md', 'Export a key from CloudHSM to KMS').join('\n'),
  );
  assert.match(shown, /The risk[\s\S]*You save[\s\S]*Wrapping[\s\S]*who can access it/);
  await encrypt('alias/archive');
  const again = `${ALICE}lockholm hsm key export-to-kms second --filter attr.label=archive`;
  assert.match(await run(again, 2), /The risk[\s\S]*Nothing was exported/);
  const failure = await runWith({ lose: 'ImportKeyMaterial' }, `${again} --yes`);
  assert.match(failure, /left behind.*has been exported/s);
  await runWith({}, `${again} --yes --json`, 0);
  await encrypt('alias/second');
  assert.match(await run('lockholm key list'), /^alias\/second .* CloudHSM export /m);
  const receipts = await run(`${ALICE}lockholm hsm key receipts --filter attr.label=archive`);
  assert.equal(receipts.match(/RSA_AES_KEY_WRAP_SHA_256/g)?.length, 2, receipts);
});

test('RSA and EC keys are exported to KMS, with receipts', async () => {
  for (const [name, kind, usage] of [
    ['signer', 'rsa', 'SIGN_VERIFY'],
    ['agreer', 'ec --curve secp384r1', 'KEY_AGREEMENT'],
  ]) {
    const shown =
      await run(`${ALICE}lockholm hsm key generate-asymmetric-pair ${kind} --public-label ${name} --private-label ${name} --private-attributes extractable=true
lockholm hsm key export-to-kms ${name} --filter attr.label=${name} --key-usage ${usage} --yes
lockholm hsm key receipts --filter attr.label=${name} attr.class=private-key
lockholm hsm key generate-file --filter attr.label=${name} --path -`);
    const { PublicKey = Buffer.alloc(0), KeyUsage } = await api.call(kms, 'GetPublicKey', {
      KeyId: `alias/${name}`,
    });
    assert.equal(KeyUsage, usage);
    assert.ok(shown.includes(pemOfSpki(PublicKey)), shown);
    assert.match(shown, /The risk[\s\S]*RSA_AES_KEY_WRAP_SHA_256/);
  }
});

test('wrapping a key prints the same warning', async () => {
  const shown = await run(`${ALICE}lockholm hsm key generate-symmetric aes --label envelope --usage wrap
lockholm hsm key wrap aes-kw --payload-filter attr.label=archive --wrapping-filter attr.label=envelope --path wrapped`);
  assert.match(shown, /The risk[\s\S]*Wrapped into/);
});

test('users and administrators get their rights, and the documented policy requires keys in HSMs', async () => {
  const create = blockWith('docs/kms/customer-managed-keys.md', 'key create invoices');
  const forbid = blockWith('docs/kms/customer-managed-keys.md', 'hsm-keys-only');
  assert.match(await run(create), /^alias\/payroll .* Enabled .* HSMs: vault /m);
  await run(
    'lockholm key create managed --admin billing --json\nlockholm key create invoices --user billing --json',
  );
  const { AccessKey } = JSON.parse(await run('aws iam create-access-key --user-name billing --output json'));
  const env = { AWS_ACCESS_KEY_ID: AccessKey.AccessKeyId, AWS_SECRET_ACCESS_KEY: AccessKey.SecretAccessKey };
  const billing = new ApiClient(await loadProfile({ data }, { ...clientEnvironment(server), ...env }));
  const denied = { code: 'AccessDeniedException' };
  const idOf = async (alias: string) => ({ KeyId: (await encrypt(alias)).KeyId ?? '' });
  const { CiphertextBlob = Buffer.alloc(0) } = await encrypt('alias/invoices', billing);
  await assert.rejects(billing.call(kms, 'DisableKey', await idOf('alias/invoices')), denied);
  await assert.rejects(encrypt('alias/managed', billing), denied);
  await billing.call(kms, 'DisableKey', await idOf('alias/managed'));

  const all = JSON.stringify({
    Version: '2012-10-17',
    Statement: { Effect: 'Allow', Action: 'kms:*', Resource: '*' },
  });
  await run(
    `aws iam put-user-policy --user-name billing --policy-name all --policy-document '${all}'\n${forbid}`,
  );
  const as = `${ALICE}export ${Object.entries(env)
    .map((pair) => pair.join('='))
    .join(' ')}\nlockholm`;
  for (const command of [
    'key create soft',
    'key import brought my-key.bin',
    'hsm key export-to-kms cheap --filter attr.label=archive --yes',
  ])
    assert.match(await run(`${as} ${command}`, 1), /AccessDeniedException.*explicit deny/);
  await assert.rejects(encrypt('alias/invoices', billing), denied);
  await billing.call(kms, 'Decrypt', { CiphertextBlob });
  assert.match(
    await run(`${as} key create hard --key-store vault`),
    /custody answer is not available: AccessDenied/,
  );
  await encrypt('alias/hard', billing);
});

test('a key is rotated, disabled, deleted and brought back by its name', async () => {
  const [rotate = '', disable = '', remove = '', enable = ''] =
    shellBlocks('docs/kms/customer-managed-keys.md')[1]?.split('\n') ?? [];
  assert.match(await run(rotate), /alias\/invoices was rotated/);
  assert.match(await run('lockholm key delete invoices', 2), /After 30 days, all data under it is lost/);
  await run(disable);
  await assert.rejects(encrypt('alias/invoices'), { code: 'DisabledException' });
  assert.match(await run(remove), /will be deleted at .*lockholm key enable alias\/invoices/);
  await assert.rejects(encrypt('alias/invoices'), { code: 'KMSInvalidStateException' });
  await run(enable);
  await encrypt('alias/invoices');
});

test('rotating a key in HSMs is refused with the commands that replace it', async () => {
  const advice = await run('lockholm key rotate payroll', 1);
  assert.match(advice, /alias\/payroll is in HSMs.*--key-store vault.*Keep the old key/s);
  const commands = advice.match(/^ +lockholm .*/gm)?.join('\n') ?? assert.fail(advice);
  assert.match(await run(commands.replace('BUCKET', 'reports/README.md')), /Versions re-encrypted: 1\./);
});

test('the shell completes commands and flags', async () => {
  const shown = await run(`source <(lockholm admin completion)
tab() { COMP_WORDS=("$@"); COMP_CWORD=$(($# - 1)); _lockholm || true; echo "[\${COMPREPLY[*]}]"; }
tab lockholm cust; tab lockholm machine rev; tab lockholm key delete payroll --day; tab lockholm key import name ''`);
  assert.equal(shown, '[custody custodians]\n[revoke-access]\n[--days]\n[]\n');
});

test('saved secrets are not used to erase HSMs, or with another anchor or identity', async () => {
  assert.match(await run('lockholm hsm cluster zeroize --yes --user admin', 2), /Give the password/);
  assert.match(
    await run('lockholm hsm unlock --hsm 127.0.0.1:1 --identity', 2),
    /no terminal to ask for the identity/,
  );
  const anchor = `--trust-anchor ${secretsFile()} --cluster-id ${clusterId}`;
  assert.match(await run(`lockholm hsm user list ${anchor}`, 2), /Give the password/);
  assert.match(
    await run(`lockholm hsm unlock --hsm 127.0.0.1:1 --identity ${'0'.repeat(64)}`, 2),
    /Give the unlock code/,
  );
});

test('after a restart, HSMs are unlocked by the printed command, and without options', async () => {
  await server.stop();
  server = await startServer({ data, listen: new URL(server.endpoint).host });
  const { Hsms } = await awaitCluster(api, clusterId, ({ Hsms = [] }) =>
    Hsms.every((hsm) => hsm.StateMessage?.startsWith('Locked')),
  );
  assert.match(await run(printedCommand(Hsms?.[0]?.StateMessage)), /is unlocked/);
  assert.match(await run('lockholm hsm unlock'), /is unlocked/);
  assert.match(await run('lockholm hsm unlock --data elsewhere'), /already\.\n.*already\./);
});

test('the creation of a store continues after interruptions, and trusts no machine that the server names', async () => {
  const create = 'lockholm key-store create other --json';
  const elsewhere = (body: string) => body.replaceAll(/"EniIp":"[^"]*"/g, '"EniIp":"127.evil.invalid"');
  assert.match(await runWith({ forge: elsewhere }, create, 2), /--hsms-on HOST/);
  await runWith({ lose: 'TagResource' }, create);
  assert.deepEqual(readdirSync(join(folder, 'lockholm-secrets')), [`${clusterId}.txt`]);
  const uninitialized = await runWith({ lose: 'InitializeCluster' }, create);
  assert.match(uninitialized, /left behind.*The cluster cluster-.*has the secrets/s);
  // The first HSM exists, so this stops the second.
  const [id = ''] = /cluster-\w+/.exec(await runWith({ lose: 'CreateHsm' }, create)) ?? [];
  // This is the state after a kill just after, and then just before, the writing of the unlock code.
  const profile = join(folder, '.local/state/lockholm/clusters', id, 'profile.json');
  const code = secretsFile(id);
  const activating = readFileSync(profile, 'utf8').replace('"isActivating": false', '"isActivating": true');
  const copied = readFileSync(code, 'utf8');
  writeFileSync(profile, activating);
  await runWith({ lose: 'CreateHsm' }, create);
  assert.equal(readFileSync(code, 'utf8'), copied, 'a stored code is never replaced');
  writeFileSync(profile, activating);
  deleteUnlockCode(code);
  assert.match(await runWith({ forge: elsewhere }, create, 2), /--hsms-on HOST/);
  await run(`lockholm hsm user list --key-store other --with-unlock-code ${code}`);

  const { Hsms } = await awaitCluster(api, id, () => true);
  const approve = printedCommand(Hsms?.find(({ State }) => State !== 'ACTIVE')?.StateMessage);
  // On a terminal, the command would ask instead.
  const info = await run(`lockholm hsm info --key-store other --hsm ${/--joining (\S+)/.exec(approve)?.[1]}`);
  await run(`${approve} --identity ${/identity +(\w+)/.exec(info)?.[1]}`);
  const unconnected = await runWith({ lose: 'ConnectCustomKeyStore' }, create);
  assert.match(unconnected, /left behind.*other is not connected/s);
  assert.match(await runWith({}, create, 0), /"ConnectionState": "CONNECTED"/);
  const { Clusters = [] } = await api.call(cloudhsm, 'DescribeClusters', {});
  assert.deepEqual(
    Clusters.map((cluster) => cluster.Hsms?.length),
    [2, 2],
  );
  assert.match(await run('lockholm hsm user list', 2), /Several clusters[\s\S]*key store other/);
});

test('a server cannot have a cluster connected by naming it for another store', async () => {
  const forge = (body: string) =>
    body.replace(/cluster-\w+(?=.*"CONNECTED")/, clusterId).replace('"CONNECTED"', '"DISCONNECTED"');
  assert.match(
    await runWith({ forge }, 'lockholm key-store connect other'),
    /you created for the key store vault/,
  );
});

test('a cluster that the server could decrypt is not activated', async () => {
  const TagList = [
    { Key: 'key-store', Value: 'planted' },
    { Key: 'lockholm:mode', Value: 'automatic' },
  ];
  await api.call(cloudhsm, 'CreateCluster', {
    HsmType: 'hsm2m.medium',
    Mode: 'NON_FIPS',
    SubnetIds: ['subnet-0000000a'],
    TagList,
  });
  assert.match(await run('lockholm key-store create planted', 1), /is in automatic unlock/);
});

test('the password of a cluster that the server calls new is not overwritten', async () => {
  deleteUnlockCode(secretsFile());
  const password = readFileSync(secretsFile(), 'utf8');
  const forge = (body: string) =>
    body
      .replace('"Value":"vault"', '"Value":"fresh"')
      .replaceAll(
        /"State":"ACTIVE"(?=,"(?:StateMessage":"[^"]*",")?SubnetMapping)/g,
        '"State":"UNINITIALIZED"',
      );
  assert.match(
    await runWith({ forge }, 'XDG_STATE_HOME=$PWD/empty lockholm key-store create fresh'),
    /is not a new cluster/,
  );
  assert.equal(readFileSync(secretsFile(), 'utf8'), password);
});

test('a store that is disconnected during an interrupted creation stays so', async () => {
  const create = 'lockholm key-store create third --region eu-west-1 --json';
  assert.match(await runWith({ lose: 'ConnectCustomKeyStore' }, create), /Connecting the key store/);
  await runWith({}, 'lockholm key-store disconnect third --region eu-west-1 --json', 0);
  assert.match(await runWith({}, create, 0), /"ConnectionState": "DISCONNECTED"/);
});

test('a data folder that another user has planted in a shared folder is not used', {
  skip: process.getuid?.() !== 0 && 'only root can create files for another user',
}, async () => {
  await run(
    'mkdir -m 1777 shared; mkdir shared/data; cp data/config data/credentials shared/data; chown -R 1234 shared/data',
  );
  const list = 'cd shared; unset AWS_CONFIG_FILE AWS_SHARED_CREDENTIALS_FILE; lockholm key-store list';
  assert.match(await run(list, 2), /belongs to another user/);
  await run(`${list} --data data`);
});
