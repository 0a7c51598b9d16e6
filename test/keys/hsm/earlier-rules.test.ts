/** The rules that commit 3af76ff0 learned from use become templates, or their keys are named. */
import assert from 'node:assert/strict';
import {
  createHash,
  createPublicKey,
  createSecretKey,
  generateKeyPairSync,
  type KeyObject,
  randomBytes,
} from 'node:crypto';
import { rmSync } from 'node:fs';
import { after, test } from 'node:test';
import { encryptOaep, wrapAes } from '../../../src/keys/algorithms/key-wrap.ts';
import { keyOf, newHandle } from '../../../src/keys/hsm/keys/keys.ts';
import { keyOperations } from '../../../src/keys/hsm/operations/keys.ts';
import { mechanismOperations } from '../../../src/keys/hsm/operations/mechanisms.ts';
import { type AttributeValues, templateOf } from '../../../src/keys/hsm/protocol/attributes.ts';
import type { Session } from '../../../src/keys/hsm/users/sessions.ts';
import { CKD_NULL, CKM } from '../../../src/keys/pkcs11/constants.ts';
import { cutFolder, LocalHsm } from '../../support/hsm-interruptions.ts';
import { AES, KWP, nested, OAEP, READABLE, RSA_AES, WRAPS } from '../../support/hsm-objects.ts';

const folder = cutFolder();
const local = await new LocalHsm({ folder: `${folder}/hsm` }).start();
await local.activate();
const { active } = local.machine;
const operations = { ...keyOperations(active), ...mechanismOperations(active) };
const ALICE: Session = {
  user: 'alice',
  role: 'crypto-user',
  version: '',
  objects: new Map(),
  end: () => undefined,
};
active.hsm.parts.sessions.add(ALICE);
after(() => {
  local.stop();
  rmSync(folder, { recursive: true, force: true });
});

/** Stores a key with rules, as docs/internals/formats/hsm-store.md describes them. */
function store(material: KeyObject, values: AttributeValues, rules: readonly string[]): string {
  const isSecret = material.type === 'secret';
  const publicKey = () => (material.type === 'public' ? material : createPublicKey(material));
  const hash = createHash('sha256')
    .update(`lockholm/hsm-restriction/1/${isSecret ? 'secret' : 'public'}\0`)
    .update(isSecret ? material.export() : publicKey().export({ type: 'spki', format: 'der' }))
    .digest('hex');
  for (const rule of rules) active.hsm.vault.put('restriction', `${hash.slice(0, 32)}/${rule}`, {});
  const handle = newHandle();
  const attributes = templateOf({ TOKEN: true, ...(isSecret && AES), ...values });
  const extension = { attributes, original: '', managementQuorum: 0, usageQuorum: 0 };
  const made = {
    label: 'k',
    usage: values.UNWRAP || values.WRAP ? 'wrap' : 'data',
    origin: 'generated',
  } as const;
  active.hsm.vault.put('key', handle, keyOf('alice', { ...made, extractable: false, material, extension }));
  return handle;
}

const newSecret = () => createSecretKey(randomBytes(32));
const isNamed = async (handle: string) =>
  (await operations.describeProtection({ handle }, ALICE)).hasLostRule;

test('the protection that a parent key required becomes its template', async () => {
  const secret = newSecret();
  const wrappingHandle = store(secret, WRAPS, ['parent/data', 'parent/sensitive']);
  const request = { wrappingHandle, mechanism: KWP, wrapped: wrapAes('kwp', secret, randomBytes(32)) };
  const unwrap = async (values: AttributeValues) =>
    operations.unwrapObject({ ...request, template: templateOf({ ...AES, ...values }) }, ALICE);
  await assert.rejects(unwrap(READABLE), { code: 'template-inconsistent' });
  await unwrap({ EXTRACTABLE: true });

  const { privateKey, publicKey } = generateKeyPairSync('ec', { namedCurve: 'prime256v1' });
  const rules = ['data', 'sensitive', 'wrap-with-trusted', 'not-extractable'].map((name) => `parent/${name}`);
  const handle = store(privateKey, { DERIVE: true }, rules);
  const mechanism = {
    type: CKM.ECDH1_DERIVE,
    kdf: CKD_NULL,
    publicData: publicKey.export({ format: 'raw-public' }),
  };
  const derive = async (values: AttributeValues) =>
    operations.deriveKey({ handle, mechanism, template: templateOf(values) }, ALICE);
  await assert.rejects(derive({ EXTRACTABLE: true }), { code: 'template-inconsistent' });
  await derive(AES);
});

test('a key that had a rule, or can unwrap one, is named', async () => {
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const rsa = store(privateKey, { UNWRAP: true }, ['parent/wrap', 'parent/sensitive']);
  const handles = [
    rsa,
    store(newSecret(), {}, ['key/data']),
    store(newSecret(), { ...WRAPS, UNWRAP_TEMPLATE: nested(AES) }, []),
    store(newSecret(), {}, []),
  ];
  assert.deepEqual(await Promise.all(handles.map(isNamed)), [true, true, true, false]);
  // Another user may have added this rule, through the public key.
  assert.equal(active.keys.visible(rsa, ALICE).attributes.get('UNWRAP_TEMPLATE')?.length, 0);
});

test('the temporary key of an earlier RSA-AES blob is still not unwrapped alone', async () => {
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const wrappingHandle = store(privateKey, { UNWRAP: true }, []);
  const wrapped = encryptOaep(privateKey, { oaepHash: 'sha256' }, randomBytes(32));
  const unwrap = async () =>
    operations.unwrapObject({ wrappingHandle, mechanism: OAEP, wrapped, template: templateOf(AES) }, ALICE);
  await unwrap();
  const hash = createHash('sha256').update('lockholm/hsm-restriction/1/head\0').update(wrapped).digest('hex');
  active.hsm.vault.put('restriction', `${hash.slice(0, 32)}/head/rsa-aes`, {});
  await assert.rejects(unwrap(), { code: 'wrapped-key' });
});

test('the earlier RSA-AES blob of a session key is not split to bypass a template', async () => {
  const { privateKey, publicKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const guarded = store(privateKey, { UNWRAP: true, UNWRAP_TEMPLATE: nested({ EXTRACTABLE: false }) }, [
    'parent/rsa-aes',
  ]);
  const oaep = (key: Buffer) => encryptOaep(publicKey, { oaepHash: 'sha256' }, key);
  const unwrap = async (wrapped: Uint8Array, mechanism = OAEP, wrappingHandle = guarded) =>
    operations.unwrapObject({ wrappingHandle, mechanism, wrapped, template: templateOf(AES) }, ALICE);
  const temporary = randomBytes(32);
  const head = oaep(temporary);
  await assert.rejects(unwrap(head), { code: 'wrapped-key' });

  // The whole blob still unwraps, and so do shorter keys and those that were stored.
  await unwrap(Buffer.concat([head, wrapAes('kwp', temporary, randomBytes(32))]), RSA_AES);
  await unwrap(oaep(randomBytes(16)));
  const known = newSecret();
  store(known, {}, ['key/data']);
  await unwrap(oaep(known.export()));
  // Another user may have added the rule, so it does not bind a key that promises nothing.
  await unwrap(head, OAEP, store(privateKey, { UNWRAP: true }, []));

  const wrappingHandle = store(publicKey, { WRAP: true }, []);
  const template = templateOf({ ...AES, EXTRACTABLE: true });
  const { handle } = await operations.unwrapObject(
    {
      wrappingHandle: store(privateKey, { UNWRAP: true }, []),
      mechanism: OAEP,
      wrapped: oaep(randomBytes(32)),
      template,
    },
    ALICE,
  );
  const wrap = async (mechanism: typeof OAEP) =>
    operations.wrapObject({ handle, wrappingHandle, mechanism }, ALICE);
  await assert.rejects(wrap(OAEP), { code: 'not-wrappable' });
  await unwrap((await wrap(RSA_AES)).wrapped, RSA_AES);
});
