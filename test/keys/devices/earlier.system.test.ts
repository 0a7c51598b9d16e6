/** A server whose seal and key store still use AES-GCM in a device, which then becomes slow. */
import assert from 'node:assert/strict';
import { globSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { DecryptCommand, EncryptCommand, GenerateDataKeyCommand } from '@aws-sdk/client-kms';
import { waitFor } from '../../support/cloudhsm.ts';
import { faultyModule } from '../../support/faulty-module.ts';
import { requirePrograms } from '../../support/programs.ts';
import { tokenPrograms } from '../../support/tokens.ts';
import { kmsClient } from '../../system/clients/environment.ts';
import { unpack } from '../../system/fixtures/archive.ts';
import { run } from '../../system/fixtures/site.ts';
import fixture from '../../vectors/inherited/device.json' with { type: 'json' };
import { CONTEXT, PLAINTEXT, settingsIn } from './earlier.ts';

// Subjects: src/keys/ src/server/services/kms/key-stores/ src/base/scheduling/adaptive-queue.ts
await requirePrograms('cc', ...tokenPrograms);

const folder = mkdtempSync(join(tmpdir(), 'lockholm-devices-'));
await unpack(join(import.meta.dirname, '../../vectors/inherited/device.tar.zst'), folder);
const site = settingsIn(folder);
const faulty = faultyModule(site.token);
const server = await site.start(faulty.settings);
const kms = kmsClient(server);
after(async () => {
  await server.stop();
  faulty[Symbol.dispose]();
  rmSync(folder, { recursive: true });
});

const command = (words: string) => run([...words.split(' '), '--data', 'data'], folder);
const decrypt = async (CiphertextBlob: Uint8Array | undefined) =>
  Buffer.from(
    (await kms.send(new DecryptCommand({ CiphertextBlob, EncryptionContext: CONTEXT }))).Plaintext ?? [],
  );
const encrypt = async (KeyId: string) =>
  (await kms.send(new EncryptCommand({ KeyId, Plaintext: PLAINTEXT, EncryptionContext: CONTEXT })))
    .CiphertextBlob;

test('the seal opens, the key decrypts and encrypts, and a new key works beside it', async () => {
  const [code] = globSync('home/lockholm-secrets/*/unlock-code.txt', { cwd: folder });
  const earlier = await waitFor('the key', () =>
    command(`hsm unlock --unlock-code-file ${code}`)
      .then(() => decrypt(Buffer.from(fixture.ciphertext, 'base64')))
      .catch(() => undefined),
  );
  assert.deepEqual(earlier, PLAINTEXT);
  await command('key create later --key-store vault');
  for (const key of ['alias/papers', 'alias/later'])
    assert.deepEqual(await decrypt(await encrypt(key)), PLAINTEXT);
});

test('under a burst, a slow device serves some calls, and the others are only throttled', async (t) => {
  const outcomes = new Map<string, number>();
  const call = async () => {
    const outcome = await kms
      .send(new GenerateDataKeyCommand({ KeyId: 'alias/later', NumberOfBytes: 32 }))
      .then(
        () => 'served',
        (error: Error) => (error.name === 'ThrottlingException' ? 'throttled' : error.message),
      );
    outcomes.set(outcome, (outcomes.get(outcome) ?? 0) + 1);
  };
  {
    using _ = faulty.cause('slow');
    await Promise.all(Array.from({ length: 96 }, () => call().then(call)));
  }
  t.diagnostic(JSON.stringify([...outcomes]));
  assert.deepEqual([...outcomes.keys()].toSorted(), ['served', 'throttled']);
  assert.deepEqual(await decrypt(await encrypt('alias/later')), PLAINTEXT);
  assert.doesNotMatch(server.logged(), /child-hung|broker-ended/);
});
