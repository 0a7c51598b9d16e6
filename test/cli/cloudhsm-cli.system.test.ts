/**
 * Lines in the syntax of cloudhsm-cli (AWS CloudHSM user guide, "Reference for CloudHSM CLI commands"), run
 * by `lockholm hsm`.
 */
import assert from 'node:assert/strict';
import {
  constants,
  createPublicKey,
  generateKeyPairSync,
  hash,
  publicEncrypt,
  randomBytes,
  verify,
} from 'node:crypto';
import { readFileSync } from 'node:fs';
import { after, before, test } from 'node:test';
import { TestCluster } from '../support/hsm-cluster.ts';
import { HsmCommands } from '../support/hsm-command.ts';

const cluster = new TestCluster();
const ADMIN = { CLOUDHSM_ROLE: 'admin', CLOUDHSM_PIN: 'admin:first:password' };
const USER = { CLOUDHSM_ROLE: 'crypto-user', CLOUDHSM_PIN: 'app:app-password' };
const DATA = Buffer.from('release 1.0');
let commands: HsmCommands;
before(async () => {
  const hsm = await cluster.first();
  await cluster.initialize(hsm);
  commands = new HsmCommands(cluster, hsm);
  commands.write('data.bin', DATA);
});
after(() => cluster.remove());

interface Key {
  readonly 'key-reference': string;
  readonly attributes: Readonly<Record<string, unknown>>;
}
type Data = Record<'key' | 'public_key' | 'private_key', Key> &
  Record<'signature' | 'wrapped_key_data' | 'message' | 'next_token' | 'unlock-code', string> & {
    matched_keys: Key[];
    users: { username: string }[];
  };

async function run(line: string, env: Record<string, string> = USER, expected = 0): Promise<Data> {
  const { code, stdout, stderr } = await commands.run(line.split(' '), { env });
  assert.equal(code, expected, `${line}\n${stdout}${stderr}`);
  const { error_code, data } = JSON.parse(stdout) as { error_code: number; data: Data };
  assert.equal(error_code, expected);
  return data;
}
const fails = async (line: string, message: RegExp, env = USER) =>
  assert.match(String(await run(line, env, 1)), message);
const publicKey = async (label: string) => {
  await run(`key generate-file --encoding pem --path ${label}.pem --filter attr.label=${label}`);
  return createPublicKey(readFileSync(commands.path(`${label}.pem`)));
};

test('cluster activate, user create and user list', async () => {
  assert.ok((await run('cluster activate --password first:password', {}))['unlock-code']);
  for (const name of ['app', 'other'])
    await run(`user create --username ${name} --role crypto-user --password ${name}-password`, ADMIN);
  assert.ok((await run('user list', ADMIN)).users.some(({ username }) => username === 'app'));
  await fails('user list', /has the role crypto-user/, { ...USER, CLOUDHSM_ROLE: 'admin' });
});

test('key generate-asymmetric-pair rsa, key generate-file, crypto sign and crypto verify', async () => {
  const { private_key } = await run(
    'key generate-asymmetric-pair rsa --public-label rsa-pub --private-label rsa-priv --modulus-size-bits 2048 --public-exponent 65537 --public-attributes verify=true --private-attributes sign=true id=0x01ab',
  );
  assert.partialDeepStrictEqual(private_key.attributes, {
    class: 'private-key',
    'key-type': 'rsa',
    id: '0x01ab',
    'modulus-size-bits': 2048,
    'never-extractable': true,
  });
  const key = await publicKey('rsa-pub');
  for (const [scheme, options] of [
    ['rsa-pkcs', {}],
    [
      'rsa-pkcs-pss --mgf mgf1-sha384 --salt-length 10',
      { padding: constants.RSA_PKCS1_PSS_PADDING, saltLength: 10 },
    ],
  ] as const) {
    const { signature } = await run(
      `crypto sign ${scheme} --key-filter attr.label=rsa-priv --hash-function sha384 --data-path data.bin`,
    );
    assert.ok(verify('sha384', DATA, { key, ...options }, Buffer.from(signature, 'base64')));
    const check = `crypto verify ${scheme} --key-filter attr.label=rsa-pub --hash-function sha384 --signature ${signature}`;
    assert.equal(
      (await run(`${check} --data ${DATA.toString('base64')}`)).message,
      'Signature verified successfully',
    );
    await fails(`${check} --data AAAA`, /Signature verification failed/);
  }
});

test('key generate-asymmetric-pair ec, key import pem, and signatures of digests', async () => {
  for (const curve of ['secp256r1', 'secp521r1', 'secp256k1']) {
    await run(
      `key generate-asymmetric-pair ec --curve ${curve} --public-label ${curve} --private-label ${curve} --private-attributes sign=true`,
    );
    const digest = `--hash-function sha256 --data-type digest --data ${hash('sha256', DATA, 'base64')}`;
    const { signature } = await run(`crypto sign ecdsa --key-filter attr.label=${curve} ${digest}`);
    assert.ok(
      verify(
        'sha256',
        DATA,
        { key: await publicKey(curve), dsaEncoding: 'ieee-p1363' },
        Buffer.from(signature, 'base64'),
      ),
    );
    await run(
      `key import pem --path ${curve}.pem --label again --key-type-class ec-public --attributes verify=true`,
    );
    commands.write('signature.bin', Buffer.from(signature, 'base64'));
    await run(
      `crypto verify ecdsa --key-filter attr.label=again attr.curve=${curve} ${digest} --signature-path signature.bin`,
    );
  }
  await run('key generate-asymmetric-pair ec --curve ed25519 --public-label ed --private-label ed');
  const { signature } = await run('crypto sign ed25519 --key-filter attr.label=ed --data-path data.bin');
  assert.ok(verify(null, DATA, await publicKey('ed'), Buffer.from(signature, 'base64')));
});

test('the keys of a pair share an id that no other pair has, unless ids are given', async () => {
  const ids = async (more = '') => {
    const made = await run(
      `key generate-asymmetric-pair ec --curve secp256r1 --public-label paired --private-label paired${more}`,
    );
    return [made.public_key.attributes.id, made.private_key.attributes.id];
  };
  const first = await ids();
  const second = await ids();
  assert.equal(first[0], first[1]);
  assert.notEqual(first[0], second[0]);
  assert.deepEqual(await ids(' --private-attributes id=0x07'), ['0x07', '0x07']);
  assert.deepEqual(await ids(' --public-attributes id=0x08 --private-attributes id=0x09'), ['0x08', '0x09']);
});

test('key generate-symmetric, key set-attribute, key wrap and key unwrap', async () => {
  await run(
    'key generate-symmetric aes --label kek --key-length-bytes 16 --attributes wrap=true unwrap=true',
  );
  const { key } = await run(
    'key generate-symmetric generic-secret --label mac --key-length-bytes 48 --attributes extractable=true wrap-with-trusted=true',
  );
  const wrap = 'key wrap aes-no-pad --payload-filter attr.label=mac --wrapping-filter attr.label=kek';
  await fails(wrap, /marked as trusted/);
  await run('key set-attribute --filter attr.label=kek --name trusted --value true', ADMIN);
  const unwrap = `key unwrap aes-no-pad --filter attr.label=kek --key-type-class generic-secret --label back --data ${(await run(wrap)).wrapped_key_data}`;
  assert.equal((await run(unwrap)).key.attributes['check-value'], key.attributes['check-value']);
  await fails(`${unwrap} --attributes extractable=true`, /CKA_EXTRACTABLE differs/);
  await fails(`${unwrap} --attributes sensitive=false`, /CKA_SENSITIVE differs/);
  await run('key set-attribute --filter attr.label=mac --name extractable --value false');
  await fails(wrap, /never leaves/);
});

test('key wrap and key unwrap under RSA keys', async () => {
  await run(
    'key generate-asymmetric-pair rsa --public-label in --private-label in --public-attributes wrap=true --private-attributes unwrap=true',
  );
  commands.write(
    'wrapped.bin',
    publicEncrypt({ key: await publicKey('in'), oaepHash: 'sha512' }, randomBytes(24)),
  );
  const oaep = '--hash-function sha512 --mgf mgf1-sha512';
  const { key } = await run(
    `key unwrap rsa-oaep --filter attr.label=in ${oaep} --key-type-class aes --label brought --data-path wrapped.bin --attributes decrypt=true`,
  );
  assert.partialDeepStrictEqual(key.attributes, { 'key-length-bytes': 24, local: false });
  const { private_key } = await run(
    'key generate-asymmetric-pair ec --curve secp384r1 --public-label goes --private-label goes --private-attributes extractable=true',
  );
  await run(
    `key wrap rsa-aes --payload-filter attr.label=goes --wrapping-filter attr.label=in ${oaep} --path goes.bin`,
  );
  const back = await run(
    `key unwrap rsa-aes --filter attr.label=in ${oaep} --key-type-class ec-private --label came --data-path goes.bin`,
  );
  for (const { attributes } of [private_key, back.key])
    assert.deepEqual(attributes['derive-template'], { sensitive: true, extractable: false });
  assert.equal(back.key.attributes['ec-point'], private_key.attributes['ec-point']);
  commands.write(
    'small.pem',
    generateKeyPairSync('rsa', { modulusLength: 1024 }).publicKey.export({ type: 'spki', format: 'pem' }),
  );
  await fails(
    'key import pem --path small.pem --label small --key-type-class rsa-public',
    /2,048 to 4,096 bits/,
  );
});

test('key list, key share, key delete, user change-password and user delete', async () => {
  const { matched_keys } = await run('key list --filter attr.key-type=rsa attr.class=private-key --verbose');
  assert.deepEqual(matched_keys.map(({ attributes }) => attributes.label).sort(), ['in', 'rsa-priv']);
  assert.equal((await run('key list --max-items 2')).next_token, '2');
  for (const verb of ['share', 'unshare'])
    await run(`key ${verb} --filter attr.label=rsa-priv --username other --role crypto-user`);
  await run(`key delete --filter key-reference=${matched_keys[0]?.['key-reference']}`);
  await run('user change-password --username other --role crypto-user --password changed-password', ADMIN);
  await fails('user delete --username other --role admin', /not admin/, ADMIN);
  await run('user delete --username other --role crypto-user', ADMIN);
});
