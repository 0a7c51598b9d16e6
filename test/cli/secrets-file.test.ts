/** The one file with the secrets of a key store. */

import assert from 'node:assert/strict';
import { mkdtempDisposableSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { createIdentity } from '../../src/base/crypto/age.ts';
import { readClusterSecrets } from '../../src/cli/commands/key-store/secrets.ts';
import { openSecretsReader } from '../../src/cli/hsm-client/secrets-reader.ts';
import { readAnchor } from '../../src/cli/hsm-client/selection.ts';
import { readSecret } from '../../src/cli/terminal/secret-input.ts';
import { formatSecrets, parseSecrets, readSecretsFile } from '../../src/cli/terminal/secrets-file.ts';
import { HSM_UNLOCK_CODE } from '../../src/settings/hsm-variables.ts';

const clusterId = 'cluster-aaaaaaaaaaa';
const trustAnchor = '-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n';
const recoveryKey = await createIdentity();
const secrets = { clusterId, password: 'a: password', unlockCode: 'AAAA-BBBB', recoveryKey, trustAnchor };
const TEXT = `lockholm key store secrets v1
cluster: ${clusterId}
password: a: password
unlock-code: AAAA-BBBB
${recoveryKey}
${trustAnchor}`;

const reader = await openSecretsReader({}, { data: join(tmpdir(), 'no-server') });

function save(t: TestContext, text: string) {
  const folder = mkdtempDisposableSync(join(tmpdir(), 'lockholm-store-file-'));
  t.after(() => folder.remove());
  t.mock.property(process, 'env', { XDG_STATE_HOME: folder.path, [HSM_UNLOCK_CODE]: 'from-the-holder' });
  const file = join(folder.path, `${clusterId}.txt`);
  writeFileSync(file, text);
  return { folder: folder.path, file };
}

test('the file is read as specified, also with the line ends of Windows', () => {
  for (const text of [TEXT, TEXT.replaceAll('\n', '\r\n'), formatSecrets(secrets)])
    assert.deepEqual(parseSecrets(text), secrets);
});

test('the file alone, or its folder, has everything for a restore of its own cluster', async (t) => {
  const { folder, file } = save(t, TEXT);
  for (const given of [file, folder]) {
    const found = (await readClusterSecrets(reader, given, clusterId)) ?? assert.fail(given);
    assert.deepEqual(
      [await found.password(), await found.unlockCode(), found.trustAnchor, found.recoveryKeys[0]?.identity],
      [secrets.password, secrets.unlockCode, trustAnchor, recoveryKey],
    );
    assert.equal(await readClusterSecrets(reader, given, 'cluster-bbbbbbbbbbb'), undefined);
  }
});

test('a file in UTF-16 is refused for its encoding', (t) => {
  const littleEndian = Buffer.from(`\ufeff${TEXT}`, 'utf16le');
  const { file } = save(t, TEXT);
  for (const bytes of [littleEndian, Buffer.from(littleEndian).swap16(), littleEndian.subarray(2)]) {
    writeFileSync(file, bytes);
    assert.throws(() => readSecretsFile(file), { code: 'not-utf8', message: /UTF-16/ });
  }
});

test('as a trust anchor, the file yields no secret', async (t) => {
  assert.equal(await readAnchor(save(t, TEXT).file), trustAnchor);
});

test('once a holder has the unlock code, commands get it in another way', async (t) => {
  const { file } = save(t, formatSecrets({ ...secrets, unlockCode: undefined }));
  const wanted = { name: 'code', option: '--file', file, question: '', twice: false };
  assert.equal(await readSecret({ ...wanted, variable: HSM_UNLOCK_CODE }), 'from-the-holder');
  assert.partialDeepStrictEqual(await readClusterSecrets(reader, file, clusterId), {
    passwordFile: file,
    unlockCodeFile: undefined,
  });
  await assert.rejects(readSecret({ ...wanted, variable: 'PIN' }), /secrets of a key store/);
});
