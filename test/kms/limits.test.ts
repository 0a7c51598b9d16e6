/** Limits that AWS has but its service model does not show. */
import assert from 'node:assert/strict';
import { createHmac, randomBytes } from 'node:crypto';
import { after, test } from 'node:test';
import { canonicalContext } from '../../src/base/aws/encryption-context.ts';
import { ACCOUNT, OTHER_ACCOUNT, REGION, startKms } from '../support/kms.ts';
import { importing, plain } from './importing.ts';

const kms = await startKms();
after(() => kms.stop());
const { emptyKey, importInto } = importing(() => kms);
const { KeyId } = (await kms.call('CreateKey')).KeyMetadata;
const large = { a: 'x'.repeat(100_000) };

test('the context of a new ciphertext has at most 8,150 bytes', async () => {
  const most = { a: 'x'.repeat(8149) };
  const { CiphertextBlob } = await kms.call('Encrypt', { KeyId, Plaintext: plain, EncryptionContext: most });
  const source = { CiphertextBlob, SourceEncryptionContext: most };
  for (const EncryptionContext of [large, { é: most.a }])
    for (const [name, input] of Object.entries({
      Encrypt: { KeyId, EncryptionContext, Plaintext: plain },
      GenerateDataKey: { KeyId, EncryptionContext, KeySpec: 'AES_256' },
      GenerateDataKeyPair: { KeyId, EncryptionContext, KeyPairSpec: 'ECC_NIST_P256' },
      ReEncrypt: { ...source, DestinationKeyId: KeyId, DestinationEncryptionContext: EncryptionContext },
    }))
      assert.match(
        (await kms.error(name, input)).message,
        /^Invalid EncryptionContext.*at most 8150 bytes/,
        name,
      );
});

test('an earlier ciphertext with a larger context can be decrypted and re-encrypted', async () => {
  const { keys, materials, backend } = kms.kms;
  const key = await keys.get({ account: ACCOUNT, region: REGION }, KeyId);
  assert.ok(key);
  const request = { use: 'encrypt', context: canonicalContext(large), plaintext: plain } as const;
  const { reply } = await backend.use<'encrypt'>(
    (await materials.current(key.value)) ?? assert.fail(),
    request,
  );
  const CiphertextBlob = reply.ciphertext;
  const { Plaintext } = await kms.call('Decrypt', { CiphertextBlob, EncryptionContext: large });
  assert.deepEqual(Buffer.from(Plaintext), plain);
  await kms.call('ReEncrypt', { CiphertextBlob, SourceEncryptionContext: large, DestinationKeyId: KeyId });
});

test('a decryption that fails with a malformed or large context names the context', async () => {
  const { CiphertextBlob } = await kms.call('Encrypt', { KeyId, Plaintext: plain });
  const error = { code: 'ValidationException', message: /^Invalid EncryptionContext/ };
  for (const context of [large, { a: '' }]) {
    await assert.rejects(kms.call('Decrypt', { CiphertextBlob, EncryptionContext: context }), error);
    const moved = { CiphertextBlob, SourceEncryptionContext: context, DestinationKeyId: KeyId };
    await assert.rejects(kms.call('ReEncrypt', moved), error);
  }
});

test('an imported HMAC key can have up to 128 bytes', async () => {
  const { KeyId } = await emptyKey({ KeySpec: 'HMAC_256', KeyUsage: 'GENERATE_VERIFY_MAC' });
  await assert.rejects(importInto(KeyId, randomBytes(129)), { code: 'IncorrectKeyMaterialException' });
  const material = randomBytes(128);
  await importInto(KeyId, material);
  const { Mac } = await kms.call('GenerateMac', { KeyId, Message: plain, MacAlgorithm: 'HMAC_SHA_256' });
  assert.deepEqual(Buffer.from(Mac), createHmac('sha256', material).update(plain).digest());
});

test('a service can be the GranteePrincipal and RetiringPrincipal, and other accounts do not see its grants', async () => {
  const GranteePrincipal = 'logs.eu-west-1.amazonaws.com';
  const RetiringPrincipal = 'rds.amazonaws.com';
  await kms.call('CreateGrant', { KeyId, GranteePrincipal, RetiringPrincipal, Operations: ['Decrypt'] });
  const [grant] = (await kms.call('ListGrants', { KeyId, GranteePrincipal })).Grants;
  assert.partialDeepStrictEqual(grant, { GranteePrincipal, RetiringPrincipal });
  const retirable = (options: object) => kms.call('ListRetirableGrants', { RetiringPrincipal }, options);
  assert.deepEqual((await retirable({})).Grants, [grant]);
  assert.deepEqual((await retirable({ account: OTHER_ACCOUNT })).Grants, []);
});
