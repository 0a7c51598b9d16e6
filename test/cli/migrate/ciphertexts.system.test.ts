/** `lockholm migrate ciphertexts` between two servers. test/system/migrate/ uses the real clients. */
import assert from 'node:assert/strict';
import { appendFileSync, mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { IAM } from '@aws-sdk/client-iam';
import { KMS } from '@aws-sdk/client-kms';
import { KEY_ID_TAG, KEY_SOURCE_TAG } from '../../../src/base/aws/migration.ts';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import type { ProblemGroup } from '../../../src/migration/copier/problems.ts';
import { anyCaller, policyOf, succeeded } from '../../support/any-service.ts';
import { lockholm } from '../../support/command-line.ts';
import { startServer, type TestServer } from '../../support/server.ts';
import { type Credentials, readCredentials } from '../../system/clients/environment.ts';

const [first, second] = await Promise.all([startServer(), startServer()]);
const folder = mkdtempSync(join(tmpdir(), 'lockholm-ciphertexts-'));
after(async () => {
  await Promise.all([first.stop(), second.stop()]);
  rmSync(folder, { recursive: true });
});

const env = { HOME: folder, AWS_CONFIG_FILE: join(folder, 'config') };
const SECRET = 'the plaintext of a data key';
/** The keys are not in the Region of the profiles. */
const region = 'eu-west-1';
const settingsOf = ({ endpoint, credentialsFile }: TestServer) => ({
  endpoint,
  region,
  credentials: readCredentials(credentialsFile),
});
const [old, kms] = [new KMS(settingsOf(first)), new KMS(settingsOf(second))];

function addProfile(name: string, { endpoint }: TestServer, key: Credentials): void {
  appendFileSync(
    env.AWS_CONFIG_FILE,
    `[profile ${name}]\nendpoint_url = ${endpoint}\nregion = us-east-1\n` +
      `aws_access_key_id = ${key.accessKeyId}\naws_secret_access_key = ${key.secretAccessKey}\n`,
  );
}

/** Creates a user and a profile with these permissions only. */
async function addUser(UserName: string, server: TestServer, ...Action: readonly string[]): Promise<void> {
  const iam = new IAM(settingsOf(server));
  await iam.createUser({ UserName });
  const PolicyDocument = policyOf({ Effect: 'Allow', Action, Resource: '*' });
  await iam.putUserPolicy({ UserName, PolicyName: 'own', PolicyDocument });
  const { AccessKeyId = '', SecretAccessKey = '' } =
    (await iam.createAccessKey({ UserName })).AccessKey ?? {};
  addProfile(UserName, server, { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey });
}
await addUser('old', first, 'kms:Decrypt');
await addUser('new', second, 'kms:DescribeKey', 'kms:Encrypt', 'kms:Decrypt', 'lockholm:AdoptCiphertext');

const createKey = async (client: KMS, input = {}) => (await client.createKey(input)).KeyMetadata?.Arn ?? '';
const withIdOf = (arn: string) => ({
  Tags: [
    { TagKey: KEY_ID_TAG, TagValue: arn.split('/')[1] },
    { TagKey: KEY_SOURCE_TAG, TagValue: new URL(first.endpoint).host },
  ],
});
const [key, keyHere] = [await createKey(old), await createKey(kms)];
const mapping = ['--map-key', `${key}=${keyHere}`];

type Context = Record<string, string>;

async function encrypt(EncryptionContext: Context = {}, KeyId = key, client = old): Promise<string> {
  const Plaintext = Buffer.from(SECRET);
  const { CiphertextBlob = [] } = await client.encrypt({ KeyId, Plaintext, EncryptionContext });
  return Buffer.from(CiphertextBlob).toString('base64');
}

/** Returns the key with which the blob decrypts to the secret at the destination, if there is one. */
const openedWith = (blob: string, EncryptionContext: Context = {}): Promise<string | undefined> =>
  kms.decrypt({ CiphertextBlob: Buffer.from(blob, 'base64'), EncryptionContext }).then(
    ({ KeyId, Plaintext = [] }) => (`${Buffer.from(Plaintext)}` === SECRET ? KeyId : undefined),
    () => undefined,
  );

const write = (name: string, content: string | Buffer) => writeFileSync(join(folder, name), content);
const sopsFile = (...kms: readonly { arn: string; enc: string }[]) =>
  JSON.stringify({ sops: { kms, mac: 'ENC[AES256_GCM,data:AAAA]' } });

async function run(code: number, args: readonly string[], lines?: readonly unknown[]) {
  const command = ['migrate', 'ciphertexts', '--source-profile', 'old', '--profile', 'new', ...args];
  const input = lines?.map((line) => `${JSON.stringify(line)}\n`).join('') ?? '';
  const outcome = await lockholm([...command, ...(lines ? ['--stdin'] : [])], { env, cwd: folder, input });
  const output = outcome.stdout + outcome.stderr;
  assert.equal(outcome.code, code, output);
  for (const form of [SECRET, btoa(SECRET)]) assert.ok(!output.includes(form));
  return output;
}

/** Returns the counts, and the subjects of the problems by cause. */
async function report(code: number, args: readonly string[], lines?: readonly unknown[]) {
  const { problems, ...counts }: { problems: readonly ProblemGroup[] } = JSON.parse(
    await run(code, [...args, '--json'], lines),
  );
  return { ...counts, ...Object.fromEntries(problems.map((each) => [each.cause, each.subjects.sort()])) };
}

test('the files of a folder open under any mapped key, and a second run changes nothing', async () => {
  const purpose = { purpose: 'backup' };
  const algorithm = { 'aws:x-amz-cek-alg': 'AES/GCM/NoPadding' };
  const [shell, binary, wrapped] = [await encrypt(), await encrypt(purpose), await encrypt(algorithm)];
  const bytes = Buffer.from(binary, 'base64');
  mkdirSync(join(folder, 'files/below'), { recursive: true });
  for (const name of ['shell', 'copy']) write(`files/${name}`, `LKSHELL1\n${shell}\nSalted__`);
  write('files/native', `LKSHELL1\n${await encrypt({}, keyHere, kms)}\nSalted__`);
  const length = Buffer.of(bytes.length >> 8, bytes.length);
  write('files/below/binary', Buffer.concat([Buffer.from('LKFILE1\n'), length, bytes]));
  const matdesc = JSON.stringify(algorithm);
  const members = { 'x-amz-wrap-alg': 'kms+context', 'x-amz-key-v2': wrapped, 'x-amz-matdesc': matdesc };
  write('files/a.instruction', JSON.stringify(members));
  write('files/text', 'text');
  symlinkSync(folder, join(folder, 'files/loop'));

  assert.deepEqual(await report(3, ['files', 'files/text', ...mapping]), {
    adopted: 2,
    alreadyOpen: 2,
    skipped: ['files/text'],
    'symbolic-link': ['files/loop'],
    'nothing-found': ['files/text'],
    'refused-at-source:InvalidCiphertextException': ['files/below/binary'],
  });
  assert.match(
    await run(0, ['files', ...mapping, '--context', 'purpose=backup']),
    /^5 ciphertexts decrypt here: 1 adopted now, 4 already\.$/m,
  );
  const opened = [openedWith(shell), openedWith(binary, purpose), openedWith(wrapped, algorithm)];
  assert.deepEqual(await Promise.all(opened), [keyHere, keyHere, keyHere]);
  assert.equal(await openedWith(binary), undefined);
});

test('every file that is only partly understood is named, and its other ciphertexts are adopted', async () => {
  const field = (value: string | Buffer) =>
    Buffer.concat([Buffer.of(value.length >> 8, value.length), Buffer.from(value)]);
  const message = async (...providers: readonly string[]) => {
    const blob = Buffer.from(await encrypt(), 'base64');
    const keys = providers.flatMap((provider) => [provider, keyHere, blob].map(field));
    const start = Buffer.from(`\x02\x05\x78${'i'.repeat(32)}\0\0`, 'latin1');
    return Buffer.concat([start, Buffer.of(0, providers.length), ...keys, Buffer.from('body')]);
  };
  const metadata = async () =>
    `    kms:\n        - enc: ${await encrypt()}\n    lastmodified: "2027-01-01T00:00:00Z"\n    mac: ENC[AES256_GCM,data:AAAA]\n`;
  const document = async (firstLine = 'sops:') => `a: b\n${firstLine}\n${await metadata()}`;
  const dotenv = async () =>
    `A=ENC[AES256_GCM,data:AAAA]\nsops_kms__list_0__map_enc=${await encrypt()}\nsops_lastmodified=2027-01-01T00:00:00Z\nsops_mac=\n`;
  /** Returns the start of a file, and then filler up to this offset. */
  const padded = (start: string | Buffer, offset: number) => Buffer.concat([Buffer.from(start)], offset);
  const inBase64 = async () => (await message('aws-kms')).toString('base64');
  const MIB = 1024 ** 2;
  const whole = {
    'large-message': padded(await message('aws-kms'), 17 * MIB),
    'one.yaml': await document(),
    'two.yaml': `${await document()}---\n${await document()}`,
    'annotated.yaml': (await document()).replace('    kms:', '    age: []\n# The key at AWS\n    kms:'),
    'one.env': await dotenv(),
    message: await message('aws-kms', 'raw'),
    'message.b64': (await message('aws-kms')).toString('base64').replaceAll(/.{20}/g, '$&\n'),
  };
  const partial = {
    'comment.yaml': `${await document()}---\n${await document('sops: # keys')}`,
    'malformed.yaml': `${await document()}---\n${await document()}    [: "\n`,
    'large.yaml': `${await document()}---\n# ${'x'.repeat(8 * 1024 ** 2)}\n${await document()}`,
    'no-enc.yaml': (await document()).replace('    last', '        - arn: other\n    last'),
    'joined.env': (await dotenv()) + (await dotenv()),
    messages: Buffer.concat([await message('aws-kms'), await message('aws-kms')]),
    'messages.b64': (
      await Array.fromAsync([1, 2], async () => (await message('aws-kms')).toString('base64'))
    ).join('\n'),
    // The second message names its provider across the end of the first 8 MiB.
    'large-messages': Buffer.concat([
      padded(await message('aws-kms'), 8 * MIB - 43),
      await message('aws-kms'),
    ]),
    'large-messages.b64': `${await inBase64()}\n${'A'.repeat(17 * MIB)}\n${await inBase64()}`,
    'large-shells': `LKSHELL1\n${await encrypt()}\n${'x'.repeat(9 * MIB)}LKSHELL1\n${await encrypt()}\n`,
    'late.yaml': `# ${'x'.repeat(9 * MIB)}\n${await document()}`,
    hierarchy: await message('aws-kms', 'aws-kms-hierarchy'),
    'cut-message': (await message('aws-kms')).subarray(0, 80),
    shells: `LKSHELL1\n${await encrypt()}\nSalted__LKSHELL1\n${await encrypt()}\nSalted__`,
    'indented.yaml': `message: |\n${(await inBase64()).replaceAll(/.{1,8}/g, '  $&\n')}`,
    'late-shell': `\nLKSHELL1\n${await encrypt()}\nSalted__`,
    'shell-spaces': `LKSHELL1  \n${await encrypt()}  \nSalted__`,
    'shell-cr': `LKSHELL1\r${await encrypt()}\rSalted__`,
    'archive.tar': Buffer.concat([padded('a.bin', 512), Buffer.from('LKFILE1\n'), field('blob')]),
    'spaced.instruction': `\n{"x-amz-wrap-alg":  "kms", "x-amz-key-v2":  "${await encrypt()}"}`,
    'quoted.instruction': JSON.stringify(JSON.stringify({ 'x-amz-w': '12', 'x-amz-3': await encrypt() })),
    'no-key.instruction': JSON.stringify({ 'x-amz-wrap-alg': 'kms+context' }),
  };
  mkdirSync(join(folder, 'mixed'));
  for (const [name, content] of Object.entries({ ...whole, ...partial })) write(`mixed/${name}`, content);

  const output = await run(3, ['mixed', ...mapping]);
  const named = output.match(/(?<=^ {2}mixed\/).*/gm) ?? [];
  assert.deepEqual(named.sort(), Object.keys(partial).sort(), output);
  assert.doesNotMatch(output, /have no KMS ciphertext/);
  assert.match(output, /^20 ciphertexts decrypt here/m);
});

test('a file with ciphertexts that an editor has converted is named, with exit code 3', async () => {
  const sops = sopsFile({ arn: keyHere, enc: await encrypt() });
  const shell = `LKSHELL1\n${await encrypt()}\nSalted__`;
  const instruction = JSON.stringify({ 'x-amz-wrap-alg': 'kms', 'x-amz-key-v2': await encrypt() });
  const utf16 = (text: string) => Buffer.from(`\ufeff${text}`, 'utf16le');
  const converted = {
    'sops-utf-16le': utf16(sops),
    'sops-utf-16be': utf16(sops).swap16(),
    'sops-no-mark': utf16(sops).subarray(2),
    'instruction-utf-16': utf16(instruction),
    'sops-json-mark': `\ufeff${JSON.stringify({ sops: { kms: [{ enc: await encrypt() }], mac: 'ENC[AES256_GCM,data:]' } })}`,
    'shell-crlf': shell.replaceAll('\n', '\r\n'),
    'shell-mark': `\ufeff${shell}`,
  };
  mkdirSync(join(folder, 'converted'));
  const others = { clean: sops, notes: utf16('Köln'), script: 'magic=LKSHELL1\nset -eu\n' };
  for (const [name, content] of Object.entries({ ...converted, ...others }))
    write(`converted/${name}`, content);

  assert.deepEqual(await report(3, ['converted', ...mapping]), {
    adopted: 1,
    alreadyOpen: 0,
    'not-understood': Object.keys(converted)
      .map((name) => `converted/${name}`)
      .sort(),
    skipped: ['converted/notes', 'converted/script'],
  });
});

test('a file that its client could not open is not adopted, so that the advice can be followed', async () => {
  const named = await createKey(old);
  const alias = named.replace(/key\/.*/, 'alias/app');
  const enc = await encrypt({}, named);
  write('by-id', sopsFile({ arn: named, enc }));
  write('by-alias', sopsFile({ arn: alias, enc: await encrypt({}, named) }));
  const elsewhere = async (name: string, arn: string) =>
    write(name, sopsFile({ arn, enc: await encrypt({}, named) }));
  await elsewhere('account', keyHere.replace(/:\d{12}:/, ':111122223333:'));
  await elsewhere('region', keyHere.replace(region, 'eu-west-2'));

  const output = await run(3, ['by-id', 'by-alias', 'account', 'region', '--map-key', `${named}=${keyHere}`]);
  assert.match(output, /^0 ciphertexts decrypt here/);
  assert.match(output, /Create a key with that ID.*lockholm:key-id.*\n {2}by-id$/m);
  assert.match(output, /creating the alias.*\n {2}by-alias$/m);
  assert.match(output, /an account with the number 111122223333.*\n {2}account$/m);
  assert.match(output, /eu-west-2.*in that Region.*\n {2}region$/m);
  assert.equal(await openedWith(enc), undefined);

  assert.equal(await createKey(kms, withIdOf(named)), named);
  await kms.createAlias({ AliasName: 'alias/app', TargetKeyId: named });
  await run(0, ['by-id', 'by-alias', '--map-key', `${named}=${alias}`]);
  assert.equal(await openedWith(enc), named);
});

test("the source decides which key a ciphertext is under, and a service's data keys are refused", async () => {
  const unmapped = await createKey(old);
  const service = { 'aws:ebs:id': 'vol-1' };
  const [foreign, reserved] = [await encrypt({}, unmapped), await encrypt(service)];
  write('cut', 'a: ENC[AES256_GCM,data:AAAA]');
  write('two-keys', sopsFile({ arn: keyHere, enc: await encrypt() }, { arn: unmapped, enc: foreign }));
  const lines = [
    { CiphertextBlob: foreign, KeyId: key },
    { CiphertextBlob: reserved, EncryptionContext: service },
    'text',
    { CiphertextBlob: '' },
  ];
  assert.deepEqual(await report(3, ['cut', 'two-keys', ...mapping], lines), {
    adopted: 1,
    alreadyOpen: 0,
    [`unmapped-key:${unmapped}`]: ['line 1 of the standard input', 'two-keys'],
    'service-context': ['line 2 of the standard input'],
    'bad-line': ['line 3 of the standard input'],
    malformed: ['line 4 of the standard input'],
    'partly-understood': ['cut'],
  });
  assert.deepEqual([await openedWith(foreign), await openedWith(reserved, service)], [undefined, undefined]);
});

test('an earlier adoption under another key, or with another plaintext, is reported and stays', async () => {
  const [moved, forged] = [await encrypt(), await encrypt()];
  const other = await createKey(kms);
  await run(0, ['--map-key', `${key}=${other}`], [{ CiphertextBlob: moved }]);
  const { CiphertextBlob = new Uint8Array() } = await kms.encrypt({
    KeyId: keyHere,
    Plaintext: Buffer.of(1),
  });
  const SourceCiphertextBlob = forged;
  const adoption = {
    Source: 'aws',
    SourceCiphertextBlob,
    CiphertextBlob: Buffer.from(CiphertextBlob).toString('base64'),
  };
  succeeded(await anyCaller(second)('lockholm:AdoptCiphertext', adoption, { region }));

  assert.deepEqual(await report(3, mapping, [{ CiphertextBlob: moved }, { CiphertextBlob: forged }]), {
    adopted: 0,
    alreadyOpen: 0,
    'adopted-differently': ['line 1 of the standard input', 'line 2 of the standard input'],
  });
  assert.equal(await openedWith(moved), other);
});

test('nothing is adopted without lockholm:AdoptCiphertext, or by a user who cannot verify it', async () => {
  await addUser('kms-only', second, 'kms:*');
  await addUser('blind', second, 'kms:DescribeKey', 'kms:Encrypt', 'lockholm:AdoptCiphertext');
  const CiphertextBlob = await encrypt();
  for (const profile of ['kms-only', 'blind'])
    assert.match(await run(3, [...mapping, '--profile', profile], [{ CiphertextBlob }]), /AccessDenied/);
  assert.equal(await openedWith(CiphertextBlob), undefined);
});

test('a run fails if it has nothing to do, an unusable key, or no space left', async (t) => {
  assert.match(await run(2, [], []), /--map-key/);
  assert.match(await run(3, mapping, []), /No KMS ciphertext/);
  const signing = await createKey(kms, { KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' });
  assert.match(await run(1, ['--map-key', `${key}=${signing}`], []), /symmetric/);

  const AccountId = keyHere.split(':')[4] ?? '';
  await callOperator(second.data, 'SetStorageLimit', { AccountId, Limit: 1 });
  t.after(() => callOperator(second.data, 'SetStorageLimit', { AccountId }));
  assert.match(await run(1, mapping, [{ CiphertextBlob: await encrypt() }]), /storage limit/);
});
