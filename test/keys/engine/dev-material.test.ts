/** Only in a folder that was created with `--dev` can material be chosen, and do its ids repeat elsewhere. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { wrapMaterial } from '../../../src/base/crypto/import-wrapping.ts';
import { encodeBinding } from '../../../src/keys/engine/protocol/binding.ts';
import { keyBinding } from '../../support/bindings.ts';
import { localEngine } from '../../support/local-engine.ts';

const material = Buffer.alloc(32, 7);
const imported = { ...keyBinding, origin: 'EXTERNAL' } as const;
const wrapping = {
  ...imported,
  kind: 'import-key',
  keySpec: 'RSA_2048',
  usage: 'RSA_AES_KEY_WRAP_SHA_256',
} as const;
const context = Buffer.alloc(4);

async function freshEngine(dev: boolean) {
  const engine = localEngine();
  await engine.call('loadDomain', await engine.call('createDomain', { dev }));
  return engine;
}

type LocalEngine = Awaited<ReturnType<typeof freshEngine>>;

async function importInto({ call }: LocalEngine) {
  const importKey = await call('createImportKey', { binding: encodeBinding(wrapping) });
  const { token, materialId: id } = await call('importMaterial', {
    binding: encodeBinding(imported),
    importBinding: encodeBinding({ ...wrapping, materialId: importKey.publicKeyHash }),
    importToken: importKey.token,
    wrapped: wrapMaterial(importKey.publicKey, Buffer.from(material)),
    known: [],
    existing: false,
  });
  return { token, binding: encodeBinding({ ...imported, materialId: id }) };
}

async function decryptElsewhere(dev: boolean): Promise<string> {
  const [first, second] = [await freshEngine(dev), await freshEngine(dev)];
  const plaintext = Buffer.from('hello');
  const { ciphertext } = await first.call('encrypt', { ...(await importInto(first)), plaintext, context });
  const request = { ...(await importInto(second)), ciphertext, context, check: false };
  return Buffer.from((await second.call('decrypt', request)).plaintext).toString();
}

test('the same key id and material decrypt on another server only under --dev', async () => {
  assert.equal(await decryptElsewhere(true), 'hello');
  await assert.rejects(decryptElsewhere(false), { code: 'invalid-ciphertext' });
});

test('the engine of a real server refuses chosen material', async () => {
  const request = { binding: encodeBinding(keyBinding), material };
  await (await freshEngine(true)).call('sealChosenMaterial', request);
  await assert.rejects((await freshEngine(false)).call('sealChosenMaterial', request), { code: 'refused' });
});

test('chosen material must be a key of its spec', async () => {
  const { call } = await freshEngine(true);
  const binding = encodeBinding({ ...keyBinding, keySpec: 'RSA_2048' });
  await assert.rejects(call('sealChosenMaterial', { binding, material }), { code: 'incorrect-material' });
});
