/**
 * Calls with a Recipient: answered for an attested enclave or instance alone, as AWS's SDK for enclaves reads
 * them.
 */
import assert from 'node:assert/strict';
import { generateKeyPairSync, randomBytes } from 'node:crypto';
import { after, before, test } from 'node:test';
import { decode, encode } from 'cborg';
import { envelope } from '../../src/keys/engine/algorithms/recipient/envelope.ts';
import { AWS_ROOT } from '../../src/kms/attestation/aws-root.ts';
import { Recipients } from '../../src/kms/attestation/recipients.ts';
import { fingerprintOf, startHypervisor } from '../support/attestation.ts';
import { ACCOUNT, startKms, type TestKms } from '../support/kms.ts';
import { hex, readVectors } from '../support/vectors.ts';

const TIME = Date.parse('2026-01-15T12:00:00Z');
const hypervisor = startHypervisor(TIME);
const forgers = [startHypervisor(TIME, 'zone'), startHypervisor(TIME, 'module')];
const enclave = generateKeyPairSync('rsa', { modulusLength: 2048 });
const IMAGE = randomBytes(48);
const registers = { 0: IMAGE, 1: randomBytes(48), 5: Buffer.alloc(48) };
const AttestationDocument = hypervisor.document({ publicKey: enclave.publicKey, registers });
const Recipient = { KeyEncryptionAlgorithm: 'RSAES_OAEP_SHA_256', AttestationDocument };

let kms: TestKms;
before(async () => {
  kms = await startKms({ attestationRoots: [hypervisor, ...forgers].map(({ root }) => root).join('\n') });
});
after(() => kms.stop());

const createKey = async (input: object = {}): Promise<string> =>
  (await kms.call('CreateKey', input)).KeyMetadata.KeyId;

test("the envelope matches AWS's encoding byte for byte, apart from its values", () => {
  const recorded =
    readVectors<Record<'envelope' | 'encryptedKey' | 'iv' | 'content', string>>('recipient-envelope');
  const spki = enclave.publicKey.export({ format: 'der', type: 'spki' });
  const made = envelope(spki, Buffer.from('15 bytes of it.')).toString('hex');
  const values = [recorded.encryptedKey, recorded.iv, recorded.content];
  const places = values.map((value) => [recorded.envelope.indexOf(value), value.length] as const);
  // The key identifier stands before all of them.
  const KEY_ID = [recorded.envelope.indexOf('8020') + 4, 64] as const;
  const blank = (text: string): string =>
    [KEY_ID, ...places].reduce(
      (left, [at, length]) => left.slice(0, at) + '-'.repeat(length) + left.slice(at + length),
      text,
    );
  assert.equal(blank(made), blank(recorded.envelope));
  assert.equal(hex(made).length, hex(recorded.envelope).length);
});

test('key policies can check the measurements of an enclave or instance', async () => {
  const only = (condition: object) =>
    JSON.stringify({
      Statement: [
        { Effect: 'Allow', Principal: { AWS: ACCOUNT }, Action: 'kms:*', Resource: '*' },
        {
          Effect: 'Deny',
          Principal: '*',
          Action: 'kms:GenerateDataKey',
          Resource: '*',
          Condition: { StringNotEqualsIgnoreCase: condition },
        },
      ],
    });
  const KeyId = await createKey();
  const request = { KeyId, KeySpec: 'AES_256' };
  const policy = (condition: object) => kms.call('PutKeyPolicy', { KeyId, Policy: only(condition) });
  await policy({ 'kms:RecipientAttestation:ImageSha384': IMAGE.toString('hex') });
  await kms.call('GenerateDataKey', { ...request, Recipient });
  assert.equal((await kms.error('GenerateDataKey', request)).code, 'AccessDeniedException');
  await policy({ 'kms:RecipientAttestation:PCR1': IMAGE.toString('hex') });
  const denied = await kms.error('GenerateDataKey', { ...request, Recipient });
  assert.equal(denied.code, 'AccessDeniedException');

  const instance = hypervisor.document({
    publicKey: enclave.publicKey,
    registers,
    platform: 'nitrotpm_pcrs',
  });
  const ofInstance = { ...Recipient, AttestationDocument: instance };
  await policy({ 'kms:RecipientAttestation:NitroTPMPCR0': IMAGE.toString('hex') });
  await kms.call('GenerateDataKey', { ...request, Recipient: ofInstance });
  assert.equal((await kms.error('GenerateDataKey', { ...request, Recipient })).code, 'AccessDeniedException');
});

test('the journal names the enclave and its measurements, as CloudTrail does', async () => {
  await kms.call('GenerateRandom', { NumberOfBytes: 1, Recipient });
  const { body } = (await kms.events()).at(-1) ?? assert.fail('no event');
  assert.deepEqual(body.additionalEventData?.recipient, {
    attestationDocumentModuleId: 'i-0123456789abcdef0-enc0123456789abcdef',
    attestationDocumentEnclaveImageDigest: IMAGE.toString('base64'),
    attestationDocumentEnclavePCR1: registers[1].toString('base64'),
  });
});

test('a document that does not chain to a trusted root is refused', async () => {
  const refused = async (document: Uint8Array, why: RegExp, time = TIME) => {
    kms.clock.time = time;
    const request = { NumberOfBytes: 1, Recipient: { ...Recipient, AttestationDocument: document } };
    const { code, message } = await kms.error('GenerateRandom', request);
    kms.clock.time = TIME;
    assert.equal(code, 'ValidationException');
    assert.match(message, why);
  };
  const measured = { publicKey: enclave.publicKey, registers };
  await refused(startHypervisor(TIME).document(measured), /root certificate is not trusted/);
  const altered = Buffer.from(AttestationDocument);
  altered[altered.indexOf(IMAGE)] = (IMAGE[0] ?? 0) ^ 1;
  await refused(altered, /signature is wrong/);
  await refused(AttestationDocument, /expired/, TIME + 4 * 3_600_000);
  await refused(Buffer.alloc(200_000, 0x81), /not CBOR/);
  await refused(Buffer.from('80', 'hex'), /not a COSE_Sign1/);
  const { publicKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  await refused(hypervisor.document({ ...measured, publicKey }), /not an RSA key/);
  const nothing = await kms.error('GenerateRandom', { NumberOfBytes: 1, Recipient: {} });
  assert.equal(nothing.code, 'ValidationException');
});

test("by default documents must chain to AWS's root, and a real one does", async () => {
  assert.equal(fingerprintOf(AWS_ROOT), '641A0321A3E244EFE456463195D606317ED7CDCC3C1756E09893F3C68F79BB5B');
  const { document, time } = readVectors<{ document: string; time: number }>('attestation-document');
  const asked = { KeyEncryptionAlgorithm: 'RSAES_OAEP_SHA_256', AttestationDocument: hex(document) } as const;
  const verifying = new Recipients(AWS_ROOT).verify(asked, { time, account: ACCOUNT });
  // The last thing that is checked.
  await assert.rejects(verifying, /invalid: it has no public key/);
});

test('refuses a chain with a certificate that its issuer did not sign', async () => {
  for (const forger of forgers) {
    const forged = {
      ...Recipient,
      AttestationDocument: forger.document({ publicKey: enclave.publicKey, registers }),
    };
    kms.clock.time = TIME;
    await assert.rejects(kms.call('GenerateRandom', { NumberOfBytes: 1, Recipient: forged }), {
      message: /do not form a chain/,
    });
  }
});

test('the refusal of a malformed document names what is wrong with it', async () => {
  const parts: Uint8Array[] = decode(AttestationDocument, { useMaps: true });
  const content: Map<string, Uint8Array[]> = decode(parts[2] ?? Buffer.of(), { useMaps: true });
  const withMember = (name: string, value: unknown) =>
    parts.with(2, encode(new Map<string, unknown>(content).set(name, value)));
  for (const [document, message] of [
    [[...parts, 0], /not a COSE_Sign1 message/],
    [[0, 0, 0, 0], /not a COSE_Sign1 message/],
    [parts.with(0, Buffer.of(0xff)), /not CBOR/],
    [parts.with(0, encode(0)), /header is not a map/],
    [parts.with(0, encode(new Map([[1, -7]]))), /not signed with ES384/],
    [withMember('module_id', ''), /no module_id/],
    [withMember('digest', 'SHA256'), /digest is not SHA384/],
    [withMember('pcrs', new Map([[32, IMAGE]])), /invalid register/],
    [withMember('cabundle', []), /no chain of certificates/],
    [withMember('certificate', hypervisor.root), /invalid certificate/],
    [withMember('certificate', Buffer.of(0)), /invalid certificate/],
    [withMember('certificate', content.get('cabundle')?.[1]), /not valid for this purpose/],
  ] as const) {
    const input = { NumberOfBytes: 1, Recipient: { ...Recipient, AttestationDocument: encode(document) } };
    await assert.rejects(kms.call('GenerateRandom', input), { code: 'ValidationException', message });
  }
  assert.throws(() => new Recipients('not PEM'), /there is no certificate/);
});
