/**
 * Three administrators, an engineer and a holder follow docs/kms/hsm-quorum-authentication.md. Each has a
 * home folder and a password of their own. The tests run in their order.
 */
import assert from 'node:assert/strict';
import { generateKeyPairSync, hash, randomBytes } from 'node:crypto';
import { readdir, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import * as cloudhsm from '../../../src/base/aws/shapes/cloudhsmv2.ts';
import * as kms from '../../../src/base/aws/shapes/kms.ts';
import * as own from '../../../src/base/aws/shapes/lockholm.ts';
import { ApiClient } from '../../../src/cli/client/api-client.ts';
import { loadProfile } from '../../../src/cli/client/api-profile.ts';
import { formatSecrets, readSecretsFile } from '../../../src/cli/terminal/secrets-file.ts';
import { expectPut, expectRefusal, type S3Call, type S3Options, s3Caller } from '../../s3/s3-raw.ts';
import { anyCaller, credentialsIn, policyOf, succeeded } from '../../support/any-service.ts';
import { blockWith, lockholmFunction, runShell, shellBlocks } from '../../support/documents.ts';
import { programEnvironment } from '../../support/environment.ts';
import { freeAddress } from '../../support/free-address.ts';
import { restoreHsmMachine, startHsmMachine } from '../../support/hsm-machine.ts';
import { waitFor } from '../../support/polling.ts';
import { requirePrograms } from '../../support/programs.ts';
import { startServer } from '../../support/server.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

// Subjects: src/keys/hsm/ src/cli/commands/hsm src/cli/commands/key-store
await requirePrograms('bash', 'python-clients');
const folder = await temporaryFolder();
const path = (...names: string[]) => join(folder.path, ...names);
const data = path('server');
const [
  addAdmins = '',
  choosePasswords = '',
  setQuorum = '',
  attachPolicy = '',
  exportKey = '',
  approveExport = '',
  receipts = '',
  replaceCode = '',
] = shellBlocks('docs/kms/hsm-quorum-authentication.md');

const envOf = (home: string) => ({
  ...programEnvironment,
  HOME: path(home),
  AWS_CONFIG_FILE: path('aws', 'config'),
  AWS_SHARED_CREDENTIALS_FILE: path('aws', 'credentials'),
  AWS_PROFILE: 'shop',
});

/** What each person types when asked. The first password of `admin` is in a file. */
const passwords = new Map([
  ['bob', 'chosen-by-admin'],
  ['carol', 'chosen-by-admin'],
  ['alice', 'alice-password'],
]);

interface Options {
  /** Default: that of the user whom the command names. */
  readonly home?: string;
  readonly env?: Readonly<Record<string, string>>;
  readonly exitCode?: number;
}

/** Runs each line as the user that it names, and returns all output. */
async function run(lines: string, { home, env, exitCode = 0 }: Options = {}): Promise<string> {
  let output = '';
  for (const line of lines.trim().split('\n')) {
    const user = /--user (\w+)/.exec(line)?.[1] ?? 'admin';
    const password = passwords.get(user);
    const { code, stdout, stderr } = await runShell(`${lockholmFunction}\n${line}`, {
      cwd: folder.path,
      env: { ...envOf(home ?? user), ...(password && { LOCKHOLM_HSM_PASSWORD: password }), ...env },
    });
    output += stdout + stderr;
    assert.equal(code, exitCode, `${line}\n${output}`);
  }
  return output;
}

const approvalsIn = (output: string): readonly string[] =>
  output.match(/lockholm hsm approve \w+ --hsm \S+ --user NAME/g) ?? [];

/** Runs the commands that a refusal has printed. */
async function approveAs(user: string, refusal: string): Promise<string> {
  assert.ok(approvalsIn(refusal).length > 0, refusal);
  return run(
    approvalsIn(refusal)
      .map((line) => `${line.replace('NAME', user)} --yes`)
      .join('\n'),
  );
}

await run(`echo 'hsm-allow-list: [127.0.0.1]' > server.yaml\nlockholm backup init repository`);
const server = await startServer({
  data,
  args: ['--config', path('server.yaml'), '--backup', path('repository')],
  isUnready: true,
});
await run('lockholm account create --name shop --out shop.join --data server\nlockholm login shop.join');
let machine = await startHsmMachine(path('first'), await freeAddress(), {
  profile: 'shop',
  env: envOf('admin'),
});
after(async () => {
  await Promise.all([server.stop(), machine.stop()]);
  await folder.remove();
});

const profile = await loadProfile({ data, profile: 'shop' }, envOf('admin'));
const api = new ApiClient(profile);
const cluster = async () => (await api.call(cloudhsm, 'DescribeClusters', {})).Clusters?.[0] ?? {};
const encrypt = (KeyId: string) => api.call(kms, 'Encrypt', { KeyId, Plaintext: Buffer.of(1) });
let clusterId = '';
let unlockCode = '';
const secretsFile = () => path('admin', 'lockholm-secrets', `${clusterId}.txt`);
const savedSecrets = () => readSecretsFile(secretsFile()) ?? assert.fail();

test('the command says what a quorum still lacks, and then how to keep the unlock code apart', async () => {
  await run(
    'lockholm key-store create vault --secrets ~/lockholm-secrets\nlockholm key create papers --key-store vault --json',
  );
  const { ClusterId = '', Hsms = [] } = await cluster();
  clusterId = ClusterId;
  await writeFile(path('customerCA.crt'), savedSecrets().trustAnchor ?? '');
  // Each saved profile has only the second HSM, whereas admin's commands reach the first.
  for (const home of ['bob', 'carol', 'alice', 'holder'])
    await run(`lockholm hsm info --trust-anchor customerCA.crt --hsm ${Hsms[1]?.EniIp}`, { home });
  await run('lockholm hsm user create --username alice --role crypto-user', {
    env: { LOCKHOLM_HSM_NEW_PASSWORD: 'alice-password' },
  });
  await run('lockholm hsm key generate-symmetric aes --label archive --extractable --user alice');

  assert.match(await run(setQuorum, { exitCode: 1 }), /needs 3 administrators.*user create --role admin/s);
  await run(addAdmins, { env: { LOCKHOLM_HSM_NEW_PASSWORD: 'chosen-by-admin' } });
  assert.match(await run(setQuorum, { exitCode: 1 }), /change-password --user bob\n.* --user carol/);
  for (const line of choosePasswords.trim().split('\n')) {
    const user = line.split(' ').at(-1) ?? '';
    await run(line, { env: { LOCKHOLM_HSM_NEW_PASSWORD: `${user}-own-password` } });
    passwords.set(user, `${user}-own-password`);
  }
  assert.match(
    await run(setQuorum),
    /needs 2 of .*admin, bob, carol.*unlock-code holder.*unlock-code replace/s,
  );
  await encrypt('alias/papers');
});

test('with the policy, the engineer can neither rekey, copy nor import, but works and downloads as before', async () => {
  const asOwner = { credentials: profile.credentials };
  const owner = async (action: string, input: object) =>
    succeeded(await anyCaller(server)(action, input, asOwner));
  const s3Of = (signer: S3Options): S3Call => {
    const send = s3Caller(server);
    return (method, target, options) => send(method, target, { ...signer, ...options });
  };
  const UserName = 'alice';
  const PolicyDocument = policyOf({ Effect: 'Allow', Action: ['kms:*', 's3:*'], Resource: '*' });
  await owner('iam:CreateUser', { UserName });
  await owner('iam:PutUserPolicy', { UserName, PolicyName: 'engineer', PolicyDocument });
  const credentials = credentialsIn(await owner('iam:CreateAccessKey', { UserName }));
  const env = {
    AWS_ACCESS_KEY_ID: credentials.accessKeyId,
    AWS_SECRET_ACCESS_KEY: credentials.secretAccessKey,
  };
  const [ownerS3, s3] = [s3Of(asOwner), s3Of({ credentials })];
  const SSE = 'x-amz-server-side-encryption';
  const under = (key: string) => ({ [SSE]: 'aws:kms', [`${SSE}-aws-kms-key-id`]: key });
  const [inHsms = '', ordinary = ''] = [
    (await encrypt('alias/papers')).KeyId,
    (await api.call(kms, 'CreateKey', {})).KeyMetadata?.Arn,
  ];
  const keyOfReport = async () => (await s3('HEAD', '/papers/report')).headers[`${SSE}-aws-kms-key-id`];
  const rekey = (bucket: string, key: string) => `lockholm key rekey ${bucket} --key ${key} --yes`;
  for (const bucket of ['/papers', '/plain', '/cheap']) await expectPut(ownerS3, bucket, '');
  await expectPut(ownerS3, '/papers/report', 'secret', under(inHsms));

  // The quorum alone does not stop her.
  await run(rekey('papers', ordinary), { env });
  assert.equal(await keyOfReport(), ordinary);
  await run(`${rekey('papers', inHsms)}\n${rekey('cheap', ordinary)}`);

  const writePolicy = `${blockWith('docs/kms/customer-managed-keys.md', 'hsm-keys-only')}\n`;
  const script = `${writePolicy.replace(/^aws .*/m, '')}${attachPolicy}`;
  const attached = await runShell(script, { cwd: folder.path, env: envOf('admin') });
  assert.equal(attached.code, 0, attached.stderr);

  const denied = [403, 'AccessDenied'] as const;
  assert.match(await run(rekey('papers', ordinary), { env, exitCode: 1 }), /explicit deny/);
  assert.match(await run(rekey('s3://papers/report', ordinary), { env, exitCode: 3 }), /explicit deny/);
  const copy = { 'x-amz-copy-source': 'papers/report' };
  const ways = [
    ['/papers/report', under(ordinary)],
    ['/papers/report', { [SSE]: 'aws:kms' }],
    ['/papers/report', { [SSE]: 'AES256' }],
    ['/plain/report', {}],
    ['/cheap/report', {}],
  ] as const;
  for (const [target, headers] of ways) {
    await expectRefusal(s3, denied, 'PUT', target, { headers: { ...copy, ...headers } });
    await expectRefusal(s3, denied, 'PUT', target, { headers, body: 'secret' });
    await expectRefusal(s3, denied, 'POST', `${target}?uploads`, { headers });
  }
  const body = `<ObjectEncryption><SSE-KMS><KMSKeyArn>${ordinary}</KMSKeyArn></SSE-KMS></ObjectEncryption>`;
  const headers = { 'Content-MD5': hash('md5', body, 'base64') };
  await expectRefusal(s3, denied, 'PUT', '/papers/report?encryption', { body, headers });
  await expectRefusal(s3, denied, 'DELETE', '/papers?encryption');
  assert.equal(await keyOfReport(), inHsms);

  await writeFile(path('known.bin'), randomBytes(32), { mode: 0o600 });
  for (const command of ['lockholm key import known known.bin', exportKey])
    assert.match(await run(command, { env, exitCode: 1 }), /explicit deny/);
  const store = { CustomKeyStoreName: 'hers', CloudHsmClusterId: clusterId };
  assert.match(
    (await anyCaller(server)('kms:CreateCustomKeyStore', store, { credentials })).text,
    /explicit deny/,
  );

  await expectPut(s3, '/papers/new', 'work');
  await expectPut(s3, '/plain/report', '', { ...copy, ...under('alias/papers') });
  assert.equal((await s3('GET', '/papers/report')).text, 'secret');
});

test('the engineer is stopped until two administrators approve, and the receipt names them', async () => {
  const refusal = await run(exportKey, { exitCode: 1 });
  const [, REQUEST = ''] = /request (\w+) needs the approval of 2 more/.exec(refusal) ?? [];
  const [, recipient] = /public key (\w{64})/.exec(refusal) ?? [];
  const [list = '', first = '', second = ''] = approveExport.split('\n');
  const listed = await run(list);
  assert.match(listed, /alice asks to export the key "archive".*The risk.*Approvals: 0 of 2/s);
  assert.ok(listed.includes(`SHA-256 ${recipient}`), listed);
  const [, receiver] = /Recipient: the KMS key (\S+) /.exec(listed) ?? [];

  assert.match(await run(first, { env: { REQUEST } }), /needs 1 more/);
  assert.ok((await run(exportKey, { exitCode: 1 })).includes(`${REQUEST} needs the approval of 1 more`));
  await assert.rejects(encrypt('alias/archive'), /not found/);
  assert.match(await run(second, { env: { REQUEST } }), /alice can now run the same command again/);
  await run(exportKey);
  assert.equal((await encrypt('alias/archive')).KeyId, receiver);

  assert.match(await run(receipts), / alice .* bob,carol\n/);
  const advice = await run(receipts.replace('alice', 'bob'), { exitCode: 1 });
  const [readLog = ''] = /lockholm hsm audit list .*/.exec(advice) ?? [];
  const address = (await cluster()).Hsms?.[1]?.EniIp ?? '';
  assert.match(await run(readLog.replace('HOST:PORT', address)), /WRAP_KEY .*bob,carol/);
  assert.doesNotMatch(await run('lockholm hsm key list --user alice'), /export-to-kms/);
  assert.match(await run(first, { env: { REQUEST }, exitCode: 1 }), /No HSM that was asked has the request/);
});

test('a recipient is unknown, although the requester has put its fingerprint into the log', async () => {
  const { publicKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const mine = hash('sha256', publicKey.export({ type: 'spki', format: 'der' }));
  const Description = JSON.stringify({ wrappingKeySha256: mine });
  const KeyId = (await api.call(kms, 'CreateKey', { Origin: 'EXTERNAL', Description })).KeyMetadata?.Arn;
  const wrapping = { WrappingAlgorithm: 'RSAES_OAEP_SHA_256', WrappingKeySpec: 'RSA_2048' };
  const forged = { credentials: profile.credentials, headers: { 'User-Agent': Description } };
  succeeded(await anyCaller(server)('kms:GetParametersForImport', { KeyId, ...wrapping }, forged));
  await anyCaller(server)('kms:GetParametersForImport', { KeyId: mine, ...wrapping }, forged);
  await waitFor('the forgery in the log', async () => {
    const log = await run('lockholm audit tail --event GetParametersForImport --json --profile shop');
    return log.includes(`"keyId":"${mine}"`) || undefined;
  });

  await writeFile(path('own.pem'), publicKey.export({ type: 'spki', format: 'pem' }));
  await run(
    'lockholm hsm key import pem --path own.pem --label kms --key-type-class rsa-public --user alice',
  );
  const wrap = '--payload-filter attr.label=archive --wrapping-filter attr.label=kms --path own.bin';
  const refusal = await run(`lockholm hsm key wrap rsa-aes ${wrap} --user alice`, { exitCode: 1 });
  const [command = ''] = approvalsIn(refusal);
  const approve = command.replace('NAME', 'bob');
  assert.match(await run(approve, { exitCode: 2 }), new RegExp(`Recipient: UNKNOWN.*${mine}`, 's'));
  const listed = JSON.parse(await run(`${approve.replace(/approve \w+/, 'approve')} --json 2>/dev/null`));
  assert.deepEqual(listed.data.requests[0].recipient, { type: 'unknown' });
  assert.match(await run(`${approve} --profile none`, { exitCode: 2 }), /UNKNOWN.*no profile none/s);
});

test('one administrator cannot add another, and the repeated command finds the HSM that has the approval', async () => {
  const [one, other] = ((await cluster()).Hsms ?? []).map(({ EniIp }) => EniIp);
  const create = 'lockholm hsm user create --username dave --role admin';
  const env = { LOCKHOLM_HSM_NEW_PASSWORD: 'chosen-by-admin' };
  const refusal = await run(`${create} --hsm ${one}`, { env, exitCode: 1 });
  assert.match(await run('lockholm hsm approve --user carol'), /The requests of hsm-\w+ were not read/);
  assert.match(await approveAs('carol', refusal), /admin asks to create the admin dave/);
  assert.match(await run(`${create} --hsm ${other} --hsm ${one}`, { env }), /dave can approve only after/);
});

test('the holder gets a new unlock code, which is in no file of an administrator', async () => {
  await approveAs('carol', await run(replaceCode, { home: 'holder', exitCode: 1 }));
  // Even a machine whose recovery folder has the secrets file must not save this code.
  await writeFile(path('with-folder.yaml'), `data: ${data}\nrecovery-folder: ${dirname(secretsFile())}\n`);
  const output = await run(replaceCode, {
    home: 'holder',
    env: { LOCKHOLM_CONFIG: path('with-folder.yaml') },
  });
  unlockCode = /New unlock code: (\S+)/.exec(output)?.[1] ?? '';
  assert.match(output, /change-password --user bob.*Key=lockholm:secrets-on,Value=holder/s);
  assert.notEqual(savedSecrets().unlockCode, unlockCode);
  await writeFile(secretsFile(), formatSecrets({ ...savedSecrets(), unlockCode: undefined }));

  const image = async () => (await api.call(own, 'GetHsmImage', { ClusterId: clusterId })).Image;
  const tagged = Date.now();
  const TagList = [{ Key: 'lockholm:secrets-on', Value: 'holder' }];
  await api.call(cloudhsm, 'TagResource', { ResourceId: clusterId, TagList });
  await waitFor(
    'a backup under the new code',
    async () => ((await image())?.Created ?? 0) > tagged || undefined,
  );
  const [ask = ''] = /lockholm custody ask .*/.exec(output) ?? [];
  assert.match(
    await run(`${ask} --profile shop`, { exitCode: 3 }),
    /quorum of 2 .*Wait until \d{4}-.*earlier backups/s,
  );
});

test('after the loss of the machine, the host keeps running until the quorum approves the rest', async () => {
  await machine.kill();
  const flags = ['--restore', path('admin', 'lockholm-secrets'), '--user', 'bob', '--yes'];
  const second = await restoreHsmMachine(
    path('second'),
    await freeAddress(),
    ['--profile', 'shop', ...flags],
    {
      ...envOf('admin'),
      LOCKHOLM_HSM_UNLOCK_CODE: unlockCode,
      LOCKHOLM_HSM_PASSWORD: passwords.get('bob') ?? '',
    },
  );
  machine = second;
  const { restored } = second;
  const [finish = ''] = /lockholm key-store restore .*/.exec(restored) ?? assert.fail(restored);
  assert.equal(approvalsIn(restored).length, 2, restored);
  const { CustomKeyStores = [] } = await api.call(kms, 'DescribeCustomKeyStores', {});
  assert.notEqual(CustomKeyStores[0]?.ConnectionState, 'DISCONNECTED');

  assert.match(await approveAs('carol', restored), /password of the crypto-user kmsuser.*into the cluster/s);
  assert.match(await run(finish, { home: 'admin' }), /The key store vault is CONNECTED/);
  await encrypt('alias/papers');
  assert.equal((await readdir(path('second', 'hsm'))).length, 2);
  assert.match(await run('lockholm hsm quorum'), /needs 2 of/);
});

test('a key store is disconnected by one person, and connected by two', async () => {
  await run('lockholm key-store disconnect vault --json');
  const connect = 'lockholm key-store connect vault --json';
  await approveAs('bob', await run(connect, { exitCode: 1 }));
  await run(connect);
  await encrypt('alias/papers');
});
