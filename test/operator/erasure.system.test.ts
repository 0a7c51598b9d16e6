import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { DatabaseSync } from 'node:sqlite';
import { test } from 'node:test';
import {
  CreateKeyCommand,
  DeleteImportedKeyMaterialCommand,
  GetParametersForImportCommand,
  ImportKeyMaterialCommand,
} from '@aws-sdk/client-kms';
import { wrapMaterial } from '../../src/base/crypto/import-wrapping.ts';
import { databasePath, erasureFailedPath } from '../../src/base/files/data-files.ts';
import { createEraser } from '../../src/platform/database/eraser.ts';
import { lockholm } from '../support/command-line.ts';
import { startServer } from '../support/server.ts';
import { kmsClient } from '../system/clients/environment.ts';

test('a failed erasure is logged, and shown in the status until one succeeds', async (t) => {
  const server = await startServer();
  t.after(() => server.stop());
  const kms = kmsClient(server);
  const importKey = async () => {
    const KeyId = (await kms.send(new CreateKeyCommand({ Origin: 'EXTERNAL' }))).KeyMetadata?.KeyId;
    const wrapping = { WrappingAlgorithm: 'RSA_AES_KEY_WRAP_SHA_256', WrappingKeySpec: 'RSA_2048' } as const;
    const { PublicKey, ImportToken } = await kms.send(
      new GetParametersForImportCommand({ KeyId, ...wrapping }),
    );
    assert.ok(PublicKey);
    const EncryptedKeyMaterial = wrapMaterial(PublicKey, randomBytes(32));
    const ExpirationModel = 'KEY_MATERIAL_DOES_NOT_EXPIRE';
    await kms.send(
      new ImportKeyMaterialCommand({ KeyId, ImportToken, EncryptedKeyMaterial, ExpirationModel }),
    );
    return { KeyId };
  };
  const status = async () => (await lockholm(['status', '--details', '--data', server.data])).stdout;
  const problemAfterRestart = () =>
    createEraser({ erase: assert.fail }, erasureFailedPath(server.data), () => undefined).problem();
  const first = await importKey();
  const second = await importKey();
  {
    using reader = new DatabaseSync(databasePath(server.data), { readOnly: true, timeout: 30_000 });
    reader.exec('BEGIN; SELECT count(*) FROM sqlite_schema');
    await kms.send(new DeleteImportedKeyMaterialCommand(first));
    assert.match(await status(), /ErasureFailed.*another process is reading/s);
    assert.match(server.logged(), /erasure-failed/);
    assert.match(problemAfterRestart() ?? '', /before the last restart/);
    const refused = await lockholm(['admin', 'storage', 'erase', '--data', server.data]);
    assert.notEqual(refused.code, 0);
    assert.match(refused.stderr, /another process is reading/);
  }
  await kms.send(new DeleteImportedKeyMaterialCommand(second));
  assert.doesNotMatch(await status(), /ErasureFailed/);
  assert.equal(problemAfterRestart(), undefined);
});
