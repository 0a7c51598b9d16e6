/** `lockholm key import` and `key reimport` with private keys in the forms that OpenSSL writes. */
import assert from 'node:assert/strict';
import { createPrivateKey, createPublicKey, generateKeyPairSync } from 'node:crypto';
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { isKeyPair, keySpecs, supportedSpec } from '../../src/base/aws/key-specs.ts';
import * as kms from '../../src/base/aws/shapes/kms.ts';
import { ApiClient } from '../../src/cli/client/api-client.ts';
import { loadProfile } from '../../src/cli/client/api-profile.ts';
import { parseMaterial } from '../../src/cli/client/key-material.ts';
import { describeKey } from '../../src/cli/client/named-key.ts';
import { lockholmFunction, runShell } from '../support/documents.ts';
import { requirePrograms } from '../support/programs.ts';
import { startServer } from '../support/server.ts';
import { clientEnvironment } from '../system/clients/environment.ts';

await requirePrograms('python-clients', 'bash', 'openssl');

const folder = mkdtempSync(join(tmpdir(), 'lockholm-private-keys-'));
const data = join(folder, 'data');
const server = await startServer({ data });
const api = new ApiClient(await loadProfile({ data }, {}));
after(async () => {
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

const read = (file: string) => readFileSync(join(folder, file), 'utf8');
const publicPemOf = (file: string) => createPublicKey(read(file)).export({ type: 'spki', format: 'pem' });
const lastCommandIn = (output: string) => output.match(/^ {2}(?:aws|openssl) .*/gm)?.at(-1) ?? 'false';
const countKeys = async () => (await api.call(kms, 'ListKeys', {})).Keys?.length;

/** The options of `openssl` for each spec. They cover PKCS #1, PKCS #8, and SEC 1 after its parameters. */
const generators = {
  RSA_2048: 'genrsa -traditional 2048',
  RSA_3072: 'genrsa 3072',
  RSA_4096: 'genrsa 4096',
  ECC_NIST_P256: 'ecparam -genkey -name prime256v1',
  ECC_NIST_P384: 'ecparam -genkey -noout -name secp384r1',
  ECC_NIST_P521: 'genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-521',
  ECC_SECG_P256K1: 'ecparam -genkey -name secp256k1',
  ECC_NIST_EDWARDS25519: 'genpkey -algorithm ed25519',
};

test('the spec of every private key that KMS imports is recognized', async () => {
  const importable = kms.keySpecValues.filter(
    (spec) => isKeyPair(spec) && supportedSpec(spec)?.origins.includes('EXTERNAL'),
  );
  assert.deepEqual(Object.keys(generators).sort(), importable.sort());
  for (const [spec, generator] of Object.entries(generators)) {
    await run(`openssl ${generator} > ${spec}.pem`);
    assert.equal(parseMaterial(Buffer.from(read(`${spec}.pem`)), spec, '').spec, spec);
  }
});

test('a private key becomes a signing key that does not expire', async () => {
  for (const spec of ['RSA_2048', 'ECC_NIST_EDWARDS25519']) {
    await run(`lockholm key import ${spec} ${spec}.pem`);
    const { KeyId, KeySpec, KeyUsage, ValidTo } = await describeKey(api, `alias/${spec}`);
    assert.deepEqual([KeySpec, KeyUsage, ValidTo], [spec, 'SIGN_VERIFY', undefined]);
    const { PublicKey = [] } = await api.call(kms, 'GetPublicKey', { KeyId });
    assert.deepEqual(
      Buffer.from(PublicKey),
      createPublicKey(read(`${spec}.pem`)).export({ type: 'spki', format: 'der' }),
    );
  }
});

test('the users of a key get the actions of its usage, and the printed command saves its public key', async () => {
  await api.iam('CreateUser', { UserName: 'signer' });
  for (const [options, action] of [
    ['signing ECC_SECG_P256K1.pem', 'Sign'],
    ['agreeing ECC_NIST_P256.pem --key-usage KEY_AGREEMENT', 'DeriveSharedSecret'],
  ] as const) {
    const [alias, file = ''] = options.split(' ');
    await run(lastCommandIn(await run(`lockholm key import ${options} --user signer`)));
    assert.equal(read('public-key.pem'), publicPemOf(file));
    rmSync(join(folder, 'public-key.pem'));
    const { KeyId } = await describeKey(api, `alias/${alias}`);
    const { Policy = '' } = await api.call(kms, 'GetKeyPolicy', { KeyId });
    const { Action } = JSON.parse(Policy).Statement.at(-1);
    assert.ok(Action.includes(`kms:${action}`) && Action.includes('kms:GetPublicKey'), Policy);
    assert.ok(!Action.includes('kms:Decrypt'), Policy);
  }
});

test('an empty key pair that was created in another way is refused, and the message says so', async () => {
  const request = { Origin: 'EXTERNAL', KeySpec: 'RSA_2048', KeyUsage: 'SIGN_VERIFY' } as const;
  const { KeyMetadata } = await api.call(kms, 'CreateKey', request);
  await api.call(kms, 'CreateAlias', { AliasName: 'alias/empty', TargetKeyId: KeyMetadata?.KeyId ?? '' });
  const output = await run('lockholm key import empty RSA_2048.pem', 1);
  assert.match(output, /or alias\/empty is an empty key that was created in another way/);
  assert.equal((await describeKey(api, 'alias/empty')).KeyState, 'PendingImport');
});

test('a key accepts its own private key again in any encoding, and no other', async () => {
  const { KeyId } = await describeKey(api, 'alias/RSA_2048');
  await api.call(kms, 'DeleteImportedKeyMaterial', { KeyId });
  await run('openssl genrsa 2048 > other.pem');
  for (const command of ['import RSA_2048 other.pem', 'reimport RSA_2048 other.pem --expires-in 9']) {
    const output = await run(`lockholm key ${command}`, 1);
    assert.match(output, /other\.pem is not the private key of alias\/RSA_2048/);
    assert.doesNotMatch(output, /key rotate/);
  }
  assert.match(await run('lockholm key import RSA_2048 RSA_3072.pem', 1), /its spec is RSA_2048/);
  await run('openssl pkey -in RSA_2048.pem | lockholm key import RSA_2048 -');
  assert.equal((await describeKey(api, KeyId)).KeyState, 'Enabled');
  assert.match(await run('lockholm key reimport RSA_2048 RSA_2048.pem --expires-in 9'), /expires at/);
  await run(
    'openssl pkcs8 -topk8 -nocrypt -in RSA_2048.pem -outform DER | lockholm key reimport RSA_2048 - --expires-in never',
  );
  assert.equal((await describeKey(api, KeyId)).ValidTo, undefined);
});

test('a private key is not imported into an empty key that another client has named', async () => {
  const request = { Origin: 'EXTERNAL', KeySpec: 'RSA_2048', KeyUsage: 'SIGN_VERIFY' } as const;
  const TargetKeyId = (await api.call(kms, 'CreateKey', request)).KeyMetadata?.KeyId ?? '';
  await api.call(kms, 'CreateAlias', { AliasName: 'alias/trap', TargetKeyId });
  assert.match(await run('lockholm key import trap RSA_2048.pem', 1), /Nothing was imported/);
  assert.equal((await describeKey(api, TargetKeyId)).KeyState, 'PendingImport');
});

test('an encrypted key is refused with a command that imports it', async () => {
  await run('openssl pkey -in RSA_2048.pem -aes256 -passout pass:secret -out locked.pem');
  const output = await run('lockholm key import locked locked.pem --key-usage ENCRYPT_DECRYPT', 2);
  await run(lastCommandIn(output).replace(' | ', ' -passin pass:secret | '));
  assert.equal((await describeKey(api, 'alias/locked')).KeyUsage, 'ENCRYPT_DECRYPT');
});

test('a file that KMS cannot import is refused with the reason, and creates no key', async () => {
  const before = await countKeys();
  const { privateKey } = generateKeyPairSync('ml-dsa-44');
  writeFileSync(join(folder, 'ml-dsa.pem'), privateKey.export({ type: 'pkcs8', format: 'pem' }));
  assert.deepEqual(keySpecs.ML_DSA_44.origins, ['AWS_KMS']);
  for (const [input, reason, options = ''] of [
    ['openssl pkey -in RSA_2048.pem -pubout', /has no private key/],
    ['openssl rsa -in RSA_2048.pem -traditional -aes256 -passout pass:secret', /is encrypted/],
    ['openssl pkcs8 -topk8 -in RSA_2048.pem -passout pass:secret -outform DER', /is encrypted/],
    ['head -n 5 RSA_2048.pem', /damaged/],
    ['cat RSA_2048.pem other.pem', /more than one private key/],
    ['sed s/RSA.PRIV/OPENSSH\\ PRIV/ RSA_2048.pem', /OpenSSH/],
    ['openssl genrsa 1024', /rsa 1024.*RSA_2048/],
    ['openssl genpkey -algorithm x25519', /x25519.*ECC_NIST_P256/],
    ['cat ml-dsa.pem', /ml-dsa-44/],
    ['openssl rand -hex 32', /32 raw bytes/],
    ['cat ECC_NIST_P256.pem', /SIGN_VERIFY or KEY_AGREEMENT/, '--key-usage ENCRYPT_DECRYPT'],
    ['openssl rand 32', /only ENCRYPT_DECRYPT/, '--key-usage SIGN_VERIFY'],
  ] as const)
    assert.match(await run(`${input} > wrong; lockholm key import wrong wrong ${options}`, 2), reason);
  assert.equal(await countKeys(), before);
});

test('a private key that is given in the place of its file is not printed', async () => {
  const secret = read('RSA_2048.pem').split('\n')[1] ?? assert.fail();
  for (const words of ['"$KEY"', '-- "$KEY"', 'RSA_2048.pem "$KEY"']) {
    const output = await run(`KEY=$(cat RSA_2048.pem); lockholm key import pasted ${words}`, 2);
    assert.ok(!output.includes(secret), output);
    assert.match(output, /An argument contains a private key/);
  }
});

test('a private key whose parts do not match gets no alias, and the correct file finishes its key', async () => {
  const der = createPrivateKey(read('RSA_2048.pem')).export({ type: 'pkcs8', format: 'der' });
  const inModulus = 100;
  der.writeUInt8(der.readUInt8(inModulus) ^ 1, inModulus);
  writeFileSync(join(folder, 'mixed.der'), der);
  assert.match(await run('lockholm key import mixed mixed.der', 1), /invalid or weak/);
  assert.match(await run('lockholm key import mixed RSA_2048.pem'), /Continuing with the key/);
});
