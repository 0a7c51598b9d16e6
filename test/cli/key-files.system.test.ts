/** `lockholm key encrypt` and `decrypt`. Each test has its own folder, and they share a server. */
import assert from 'node:assert/strict';
import { spawn } from 'node:child_process';
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { chmodSync, mkdtempSync, readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { dirname, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { after, test } from 'node:test';
import { createServer as createTlsServer } from 'node:tls';
import {
  AlgorithmSuiteIdentifier,
  buildClient,
  CommitmentPolicy,
  KeyringTraceFlag,
  KmsKeyringNode,
  MultiKeyringNode,
  NodeDefaultCryptographicMaterialsManager,
  NodeEncryptionMaterial,
  type NodeMaterialsManager,
  RawAesKeyringNode,
  RawAesWrappingSuiteIdentifier,
} from '@aws-crypto/client-node';
import { anyCaller, credentialsIn, policyOf, succeeded } from '../support/any-service.ts';
import { lockholm } from '../support/command-line.ts';
import { forward } from '../support/corporate-network.ts';
import { lockholmFunction, runShell } from '../support/documents.ts';
import { lockholmMain } from '../support/environment.ts';
import { waitFor } from '../support/polling.ts';
import { requirePrograms } from '../support/programs.ts';
import { startServer } from '../support/server.ts';
import { certificateFor } from '../support/xks-proxy.ts';
import { clientEnvironment, python } from '../system/clients/environment.ts';
import { encryptionSdkPython, runProgram } from '../system/examples/programs.ts';

// Subjects: src/aws-clients/ src/cli/commands/key/ src/cli/terminal/ examples/encryption-sdk/
await requirePrograms('python-clients', 'bash');

const server = await startServer();
after(() => server.stop());
const env = { ...clientEnvironment(server), HOME: dirname(server.data) };
// The Encryption SDK creates its own clients, from the environment.
Object.assign(process.env, env);

const MIB = 1024 * 1024;
const call = anyCaller(server);
const json = async (...request: Parameters<typeof call>) =>
  JSON.parse(succeeded(await call(...request)) || '{}');

async function createKey(name: string, input = {}): Promise<{ KeyId: string; Arn: string }> {
  const { KeyMetadata } = await json('kms:CreateKey', input);
  await json('kms:CreateAlias', { AliasName: `alias/${name}`, TargetKeyId: KeyMetadata.KeyId });
  return KeyMetadata;
}
const files = await createKey('files');
const other = await createKey('other');

/** Returns bytes that look random, and are the same in each run. */
const bytes = (length: number): Buffer => createHash('shake256', { outputLength: length }).digest();

/** Creates a folder with these files, and returns functions that work in it. */
function folderWith(content: Readonly<Record<string, Uint8Array | string>>) {
  const cwd = mkdtempSync(join(env.HOME, 'files-'));
  const path = (name: string) => join(cwd, name);
  const list = () => readdirSync(cwd).sort();
  for (const [name, data] of Object.entries(content)) writeFileSync(path(name), data);
  const run = (line: string, variables = {}) =>
    lockholm(['key', ...line.split(' ')], { cwd, env: { ...env, ...variables } });
  return {
    cwd,
    path,
    list,
    read: (name: string) => readFileSync(path(name)),
    shell: (script: string) => runShell(`${lockholmFunction}\n${script}`, { cwd, env }),
    async succeed(line: string, variables = {}): Promise<string> {
      const { code, stdout, stderr } = await run(line, variables);
      assert.deepEqual({ code, stderr }, { code: 0, stderr: '' }, line);
      return stdout;
    },
    /** Expects an error of one line, and no new file. */
    async refuse(line: string, error: RegExp, expected = 1, variables = {}): Promise<void> {
      const before = list();
      const { code, stdout, stderr } = await run(line, variables);
      assert.match(stderr, error, line);
      assert.match(stderr, /^lockholm: .*\n$/, line);
      assert.deepEqual({ code, stdout, files: list() }, { code: expected, stdout: '', files: before }, line);
    },
  };
}

const plaintext = bytes(2 * MIB + 1000);
const sample = folderWith({ data: plaintext });
await sample.succeed('encrypt files data --context invoice=42 --context größe=a=b');
const message = sample.read('data.enc');

for (const size of [0, 100, 2 * MIB, 3 * MIB + 5])
  test(`a file of ${size} bytes is exchanged with the Python SDK in both directions`, async () => {
    const { path, read, succeed } = folderWith({ data: bytes(size) });
    const inPython = async (action: 'encrypt' | 'decrypt', source: string, target: string) => {
      const job = { action, source: path(source), target: path(target), context: { größe: 'ß' } };
      assert.deepEqual(await runProgram(encryptionSdkPython, env, job), { code: 0, errors: '' });
    };
    await succeed('encrypt files data --context größe=ß');
    await inPython('decrypt', 'data.enc', 'ours');
    await inPython('encrypt', 'data', 'theirs.encrypted');
    await succeed('decrypt files theirs.encrypted --context größe=ß');
    for (const name of ['ours', 'theirs']) assert.ok(read(name).equals(bytes(size)), name);
  });

test('a message is signed, commits to its key, and has frames of 1 MiB', async () => {
  const { messageHeader } = await buildClient().decrypt(new KmsKeyringNode({ keyIds: [files.Arn] }), message);
  assert.deepEqual(
    [messageHeader.suiteId, messageHeader.frameLength],
    [AlgorithmSuiteIdentifier.ALG_AES256_GCM_IV12_TAG16_HKDF_SHA512_COMMIT_KEY_ECDSA_P384, MIB],
  );
});

test('the output is private, and replaces a file only with --overwrite', async () => {
  const { path, read, list, succeed, refuse } = folderWith({ 'data.enc': message, data: 'newer' });
  await refuse('decrypt files data.enc', /data already exists.*--overwrite/, 2);
  await refuse('encrypt files data', /data\.enc already exists/, 2);
  await refuse('decrypt other data.enc --overwrite', /not encrypted under alias\/other/);
  await refuse('decrypt files data.enc --overwrite --output .', /not a regular file/, 2);
  await refuse('decrypt files data', /name the output with --output/, 2);
  await refuse('encrypt files . --output copy', /\. is a folder.*tar/, 2);
  await refuse('encrypt files missing', /missing cannot be read/);
  await refuse('decrypt flies data.enc --overwrite', /alias\/flies, or that key does not exist/);
  assert.equal(read('data').toString(), 'newer');

  const result = await succeed(`decrypt ${files.KeyId} data.enc --overwrite --json`);
  assert.deepEqual(JSON.parse(result), { Output: 'data' });
  assert.ok(read('data').equals(plaintext));
  assert.equal(statSync(path('data')).mode & 0o777, 0o600);
  assert.deepEqual(list(), ['data', 'data.enc']);
});

test('the input is never replaced, even with --overwrite', async () => {
  const { read, refuse, shell } = folderWith({ 'data.enc': message, data: 'only copy' });
  await refuse('encrypt files data --output data', /data is the input/, 2);
  await refuse('encrypt files data --output ./data --overwrite', /data is the input/, 2);
  await refuse('decrypt files data.enc --output data.enc --overwrite', /data\.enc is the input/, 2);
  await shell('lockholm key encrypt files - --output data --overwrite < data || true');
  assert.equal(read('data').toString(), 'only copy');
  assert.ok(read('data.enc').equals(message));
});

test('a file that appears while the command runs is not replaced', async () => {
  const { cwd, path, read, list } = folderWith({});
  const args = [lockholmMain, 'key', 'decrypt', 'files', '-', '--output', 'result'];
  const child = spawn(process.execPath, args, { cwd, env });
  const [errors, closed] = [text(child.stderr), once(child, 'close')];
  await waitFor('the temporary file', () => list().length > 0);
  writeFileSync(path('result'), 'newer');
  child.stdin.end(message);
  assert.deepEqual(await closed, [1, null]);
  assert.match(await errors, /result cannot be written: file already exists/);
  assert.deepEqual([list(), read('result').toString()], [['result'], 'newer']);
});

test('both commands use the proxy and the private CA', async (t) => {
  const certificate = certificateFor('keys.corp.test');
  const gateway = createTlsServer(certificate, (socket) =>
    forward(socket, Number(new URL(server.endpoint).port)),
  );
  const tunnels = new Set<string | undefined>();
  const proxy = createServer().on('connect', (request, socket) => {
    tunnels.add(request.url);
    socket.write('HTTP/1.1 200 OK\r\n\r\n');
    gateway.emit('connection', socket);
  });
  t.after(() => proxy.close());
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const untrusting = {
    AWS_ENDPOINT_URL: 'https://keys.corp.test',
    HTTPS_PROXY: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`,
  };
  const trusting = { ...untrusting, AWS_CA_BUNDLE: 'ca.pem' };
  const { succeed, refuse } = folderWith({ data: 'secret', 'ca.pem': certificate.cert });
  await succeed('encrypt files data', trusting);
  await refuse('decrypt files data.enc --output copy', /self-signed certificate/, 1, untrusting);
  assert.equal(await succeed('decrypt files data.enc --output -', trusting), 'secret');
  assert.deepEqual([...tunnels], ['keys.corp.test:443']);
});

test('decrypt requires each given pair of the context', async () => {
  const { succeed, refuse } = folderWith({ 'data.enc': message });
  await refuse('decrypt files data.enc --context invoice=43', /does not have invoice=43/);
  await refuse('decrypt files data.enc --context invoice=42 --context year=2027', /does not have year=2027/);
  await succeed(`decrypt ${files.Arn} data.enc --context größe=a=b`);
});

test('a file with required encryption context is not said to lack that context', async () => {
  // The JavaScript SDK cannot write this form. As in the other SDKs, KMS gets a pair that the header omits.
  const standard = new NodeDefaultCryptographicMaterialsManager(
    new KmsKeyringNode({ generatorKeyId: files.Arn }),
  );
  const omitsContext: NodeMaterialsManager = {
    decryptMaterials: (request) => standard.decryptMaterials(request),
    async getEncryptionMaterials(request) {
      const full = await standard.getEncryptionMaterials(request);
      const [trace] = full.keyringTrace;
      const [encryptedKey] = full.encryptedDataKeys;
      assert.ok(trace && encryptedKey);
      return new NodeEncryptionMaterial(full.suite, {})
        .setUnencryptedDataKey(full.getUnencryptedDataKey(), trace)
        .addEncryptedDataKey(encryptedKey, KeyringTraceFlag.WRAPPING_KEY_ENCRYPTED_DATA_KEY);
    },
  };
  const { result } = await buildClient().encrypt(omitsContext, 'secret', {
    suiteId: AlgorithmSuiteIdentifier.ALG_AES256_GCM_IV12_TAG16_HKDF_SHA512_COMMIT_KEY,
    encryptionContext: { invoice: '42' },
  });
  const { refuse } = folderWith({ 'data.enc': result });
  for (const context of ['', ' --context invoice=42'])
    await refuse(`decrypt files data.enc${context}`, /may be intact.*required encryption context/);
});

test('a file of another keyring is not called damaged, and the keyring is named', async () => {
  const keyring = new RawAesKeyringNode({
    keyNamespace: 'aws-kms-hierarchy',
    keyName: 'branch',
    unencryptedMasterKey: new Uint8Array(32),
    wrappingSuite: RawAesWrappingSuiteIdentifier.AES256_GCM_IV12_TAG16_NO_PADDING,
  });
  const generator = new KmsKeyringNode({ generatorKeyId: other.Arn });
  const both = new MultiKeyringNode({ generator, children: [keyring] });
  const { refuse, succeed } = folderWith({
    'one.enc': (await buildClient().encrypt(keyring, 'secret')).result,
    'both.enc': (await buildClient().encrypt(both, 'secret')).result,
  });
  for (const name of ['one', 'both'])
    await refuse(`decrypt files ${name}.enc`, /^(?!.*damaged).*does not support: "aws-kms-hierarchy"/);
  await succeed('decrypt other both.enc');
});

test('a writer needs only GenerateDataKey, and a reader only Decrypt', async () => {
  const userWith = async (Action: string) => {
    const UserName = Action.replace(':', '-');
    const PolicyDocument = policyOf({ Effect: 'Allow', Action, Resource: '*' });
    succeeded(await call('iam:CreateUser', { UserName }));
    succeeded(await call('iam:PutUserPolicy', { UserName, PolicyName: 'only', PolicyDocument }));
    const key = credentialsIn(succeeded(await call('iam:CreateAccessKey', { UserName })));
    return { AWS_ACCESS_KEY_ID: key.accessKeyId, AWS_SECRET_ACCESS_KEY: key.secretAccessKey };
  };
  const [writer, reader] = [await userWith('kms:GenerateDataKey'), await userWith('kms:Decrypt')];
  const { read, succeed, refuse } = folderWith({ data: 'secret' });
  await refuse('encrypt files data', /AccessDeniedException/, 1, reader);
  await succeed('encrypt files data', writer);
  await refuse('decrypt files data.enc --output copy', /AccessDeniedException/, 1, writer);
  await succeed('decrypt files data.enc --output copy', reader);
  assert.equal(read('copy').toString(), 'secret');
});

test('a message under several keys opens with each, and reports the error of the named key', async () => {
  const third = await createKey('third');
  const keyring = new KmsKeyringNode({ generatorKeyId: other.Arn, keyIds: [third.Arn] });
  const { result } = await buildClient().encrypt(keyring, 'secret');
  const { succeed, refuse } = folderWith({ 'data.enc': result, 'cut.enc': result.subarray(0, -1) });
  assert.equal(await succeed('decrypt third data.enc --output -'), 'secret');
  await refuse('decrypt third cut.enc', /cut\.enc is damaged/);
  await json('kms:DisableKey', { KeyId: third.KeyId });
  await refuse('decrypt third data.enc', /DisabledException/);
});

test('a replica of a multi-Region key decrypts, in the Region of its ARN', async () => {
  const { KeyId } = await createKey('global', { MultiRegion: true });
  const { ReplicaKeyMetadata } = await json('kms:ReplicateKey', { KeyId, ReplicaRegion: 'eu-west-1' });
  const { succeed } = folderWith({ data: 'secret' });
  await succeed('encrypt global data');
  assert.equal(await succeed(`decrypt ${ReplicaKeyMetadata.Arn} data.enc --output -`), 'secret');
});

test('a damaged or unsuitable message leaves no file', async (t) => {
  const flipped = (offset: number) => message.with(offset, (message.at(offset) ?? 0) ^ 1);
  const secondFrame = message.indexOf(Buffer.from(`00000002${'00'.repeat(11)}02`, 'hex'));
  const keyring = new KmsKeyringNode({ generatorKeyId: files.Arn });
  const uncommitted = buildClient(CommitmentPolicy.FORBID_ENCRYPT_ALLOW_DECRYPT);
  const longFrames = await buildClient().encrypt(keyring, Buffer.alloc(65 * MIB), { frameLength: 65 * MIB });
  const manyKeys = new KmsKeyringNode({ generatorKeyId: files.Arn, keyIds: Array(64).fill(files.Arn) });
  const cases: Readonly<Record<string, readonly [Uint8Array, RegExp]>> = {
    empty: [Buffer.alloc(0), /does not start like.*Incomplete Header/],
    text: [Buffer.from('attack at dawn'), /may be unencrypted.*Not a supported message format/],
    encoded: [Buffer.from(message.toString('base64')), /base64 -d/],
    context: [flipped(message.indexOf('invoice')), /Otherwise it is damaged.*InvalidCiphertextException/],
    sequence: [flipped(secondFrame + 3), /is damaged.*out of order/],
    frames: [longFrames.result.subarray(0, MIB), /frames of more than 64 MiB.*maxBodySize/],
    content: [flipped(secondFrame + 100), /is damaged(?!.*frames).*unable to authenticate/],
    header: [flipped(10), /has a damaged header/],
    signature: [flipped(-1), /is damaged.*Invalid Signature/],
    truncated: [message.subarray(0, secondFrame), /is damaged.*Incomplete message/],
    appended: [Buffer.concat([message, Buffer.alloc(30 * MIB)]), /is damaged.*Data follows the end/],
    uncommitted: [
      (await uncommitted.encrypt(keyring, 'secret')).result,
      /starts like a message without key commitment/,
    ],
    keys: [
      (await buildClient().encrypt(manyKeys, 'secret')).result,
      /more than 64 encrypted data keys.*maxEncryptedDataKeys/,
    ],
  };
  for (const [name, [content, reason]] of Object.entries(cases))
    await t.test(name, () =>
      folderWith({ [`${name}.enc`]: content }).refuse(
        `decrypt files ${name}.enc`,
        new RegExp(`${name}\\.enc .*${reason.source}`),
      ),
    );
});

test('an unsigned message decrypts only if nothing follows it', async (t) => {
  const keyring = new KmsKeyringNode({ generatorKeyId: files.Arn, keyIds: [other.Arn] });
  const suiteId = AlgorithmSuiteIdentifier.ALG_AES256_GCM_IV12_TAG16_HKDF_SHA512_COMMIT_KEY;
  for (const [size, encryptionContext] of [
    [0, {}],
    [250, { größe: 'ä', invoice: '42' }],
    [200, {}],
  ] as const)
    await t.test(`${size} bytes`, async () => {
      const options = { suiteId, encryptionContext, frameLength: 100 };
      const { result } = await buildClient().encrypt(keyring, bytes(size), options);
      const folder = folderWith({
        'whole.enc': result,
        'twice.enc': Buffer.concat([result, result]),
        // This is as much as an empty final frame adds to a message.
        'padded.enc': Buffer.concat([result, Buffer.alloc(32)]),
      });
      await folder.succeed('decrypt files whole.enc');
      assert.deepEqual(folder.read('whole'), bytes(size));
      await folder.refuse('decrypt files twice.enc', /is damaged.*Data follows the end/);
      await folder.refuse('decrypt files padded.enc', /is damaged.*Data follows the end/);
    });
});

test('unsigned messages of the Python SDK decrypt, with and without frames', async () => {
  const encrypt = `import aws_encryption_sdk as sdk, sys
provider = sdk.StrictAwsKmsMasterKeyProvider(key_ids=[sys.argv[1]])
suite = sdk.Algorithm.AES_256_GCM_HKDF_SHA512_COMMIT_KEY
for frame in (0, 128, 384):
    message, _ = sdk.EncryptionSDKClient().encrypt(source=b"x" * 256, key_provider=provider, algorithm=suite, frame_length=frame)
    open(f"{frame}.enc", "wb").write(message)
    open(f"{frame}-padded.enc", "wb").write(message + bytes(32))`;
  const folder = folderWith({});
  const { code, stderr } = await folder.shell(`'${python}' -c '${encrypt}' ${files.Arn}`);
  assert.equal(code, 0, stderr);
  for (const frame of [0, 128, 384]) {
    assert.equal(await folder.succeed(`decrypt files ${frame}.enc --output -`), 'x'.repeat(256));
    await folder.refuse(`decrypt files ${frame}-padded.enc`, /is damaged.*Data follows the end/);
  }
});

test('a pipe streams in less memory than its data', async () => {
  const size = 384 * MIB;
  const peakOfChild = `import resource, subprocess, sys
subprocess.run(sys.argv[1:], check=True)
print(resource.getrusage(resource.RUSAGE_CHILDREN).ru_maxrss * 1024, file=sys.stderr)`;
  const measured = `'${python}' -c '${peakOfChild}' '${process.execPath}' '${lockholmMain}' key`;
  const { code, stdout, stderr } = await folderWith({}).shell(
    `head -c ${size} /dev/zero | ${measured} encrypt files - | ${measured} decrypt files - | wc -c`,
  );
  assert.deepEqual([code, Number(stdout)], [0, size], stderr);
  assert.deepEqual(
    stderr.split('\n', 2).map((peak) => Number(peak) < size),
    [true, true],
    stderr,
  );
});

test('a slow reader gets every byte of a file that is larger than the buffers', async () => {
  const { shell } = folderWith({ data: bytes(40 * MIB + 5) });
  const { code, stderr } = await shell(`lockholm key encrypt files data --output - | (sleep 1; cat) > data.enc
    lockholm key decrypt files - < data.enc | (sleep 1; cmp data -)
    cat data | lockholm key encrypt files - | lockholm key decrypt files - --output copy
    cmp data copy`);
  assert.equal(code, 0, stderr);
});

test('output that cannot be written completely is an error', async () => {
  const { list, shell } = folderWith({ 'data.enc': message });
  for (const [script, error] of [
    // A limit on the size of files makes a write fail after a part of it, as a full disk does.
    ['ulimit -f 2048; lockholm key decrypt files data.enc', /data cannot be written: file too large/],
    ['lockholm key decrypt files data.enc --output - > /dev/full', /no space left on device/],
    ['lockholm key encrypt files - < data.enc | head -c 1', /Standard output cannot be written: broken pipe/],
  ] as const) {
    const { code, stderr } = await shell(script);
    assert.match(stderr, error);
    assert.deepEqual([code, list()], [1, ['data.enc']], stderr);
  }
});

for (const [command, signal] of [
  ['decrypt', 'SIGINT'],
  ['encrypt', 'SIGTERM'],
] as const)
  test(`${signal} stops ${command}, which removes its partial output`, async () => {
    const { cwd, path, list } = folderWith({});
    const args = [lockholmMain, 'key', command, 'files', '-', '--output', 'result'];
    const child = spawn(process.execPath, args, { cwd, env });
    const [errors, closed] = [text(child.stderr), once(child, 'close')];
    await new Promise((resolve) => child.stdin.write(message.subarray(0, -200), resolve));
    await waitFor('partial output', () => list().some((name) => statSync(path(name)).size >= MIB));
    const [partial = ''] = list();
    assert.notEqual(partial, 'result');
    assert.equal(statSync(path(partial)).mode & 0o777, 0o600);
    child.kill(signal);
    assert.deepEqual(await closed, [null, signal]);
    assert.equal(await errors, 'lockholm: Interrupted. result was not written.\n');
    assert.deepEqual(list(), []);
  });

test('a rerun removes the partial output of a killed command, and no other file', async () => {
  const own = { 'result.4194305.new': 'mine', 'other.lockholm.4194305.new': 'of another output' };
  const { cwd, path, list, succeed } = folderWith({ 'data.enc': message, ...own });
  chmodSync(path('result.4194305.new'), 0o600);
  const start = async () => {
    const before = list();
    const args = [lockholmMain, 'key', 'decrypt', 'files', '-', '--output', 'result', '--overwrite'];
    const child = spawn(process.execPath, args, { cwd, env });
    const closed = once(child, 'close');
    await new Promise((resolve) => child.stdin.write(message.subarray(0, -200), resolve));
    await waitFor('partial output', () =>
      list().some((name) => !before.includes(name) && statSync(path(name)).size >= MIB),
    );
    return { child, closed };
  };
  const [running, killed] = [await start(), await start()];
  killed.child.kill('SIGKILL');
  await killed.closed;
  await succeed('decrypt files data.enc --output result');
  running.child.stdin.end(message.subarray(-200));
  assert.deepEqual(await running.closed, [0, null]);
  assert.deepEqual(list(), ['data.enc', 'result', ...Object.keys(own)].sort());
});

test('a terminal gets progress, and no encrypted data', async () => {
  const { shell } = folderWith({ data: plaintext });
  const lockholmKey = `${process.execPath} ${lockholmMain} key`;
  const onTerminal = (line: string) =>
    shell(`'${python}' -c 'import pty; pty.spawn(["sh", "-c", "stty cols 80; ${lockholmKey} ${line}"])'`);
  assert.match((await onTerminal('encrypt files data')).stdout, /1\.0 MiB of 2\.0 MiB \(49%\)/);
  assert.match((await onTerminal('encrypt files data --output -')).stdout, /not written to a terminal/);
});
