/** The program of a pkcs11 slot on SoftHSM, without a server. */
import assert from 'node:assert/strict';
import { existsSync, utimesSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { runSlotProgram } from '../../src/keys/seal/program.ts';
import { requirePrograms } from '../support/programs.ts';
import { createToken, tokenPrograms } from '../support/tokens.ts';

await requirePrograms(...tokenPrograms);

const token = createToken('softhsm');
after(() => token[Symbol.dispose]());
Object.assign(process.env, token.settings.environment);
const data = dirname(token.pinFile);

function unwrap(pinFile: string): Promise<Buffer> {
  const sealPkcs11 = `pkcs11:token=${token.settings.token}?module-path=${token.settings.module}&pin-source=file:${pinFile}`;
  return runSlotProgram(
    { kind: 'pkcs11', salt: 'AAAA', deviceWrapped: 'AAAA' },
    { data, sealCommand: null, sealPkcs11 },
  );
}

test('a token without the key of the slot says so', () =>
  assert.rejects(unwrap(token.pinFile), /does not have the key lockholm-seal/));

test('a PIN that cannot be read does not count as refused', async () => {
  await assert.rejects(unwrap(data), /EISDIR/);
  assert.equal(existsSync(join(data, 'seal-pin-refused')), false);
});

test('after a refused PIN, no login is tried while its file looks unchanged', async () => {
  const file = join(data, 'other-pin');
  for (const pin of ['a-wrong-pin', token.pin]) {
    writeFileSync(file, pin);
    utimesSync(file, 1, 1);
    await assert.rejects(unwrap(file), /refused the PIN, and it is not tried again until/);
  }
});
