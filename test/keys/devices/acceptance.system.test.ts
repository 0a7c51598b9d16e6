/** One suite for every kind of token: the owner's check, a seal, and the keys of a key store. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { test } from 'node:test';
import { toBroker } from '../../../src/keys/hsm/protocol/broker-messages.ts';
import { HsmLink } from '../../../src/keys/hsm/protocol/link.ts';
import { BrokerProcess } from '../../../src/keys/hsm-host/broker/process.ts';
import { changeSeal, firstSeal, type OpenSeal, openByProgram } from '../../../src/keys/seal/changes.ts';
import { lockholm } from '../../support/command-line.ts';
import { requirePrograms } from '../../support/programs.ts';
import { createToken, type TestToken, tokenKinds, tokenPrograms } from '../../support/tokens.ts';
import { startTpmToken, tpmPrograms } from '../../support/tpm-token.ts';
import { keysIn } from './fixture.ts';

// Subjects: src/keys/pkcs11/ src/keys/seal/device-main.ts src/keys/hsm-host/broker/
// Subjects: src/cli/commands/hsm/device/
await requirePrograms(...tokenPrograms, ...tpmPrograms);

type Token = Pick<TestToken, 'settings' | 'pin' | 'pinFile'>;

function uriOf({ settings: { token, module, parameters }, pinFile }: Token): string {
  const more = parameters === undefined ? '' : `&x-parameters=${encodeURIComponent(parameters)}`;
  return `pkcs11:token=${token}?module-path=${module}&pin-source=${pinFile}${more}`;
}

const check = (token: Token, ...flags: string[]) =>
  lockholm(['hsm', 'device', 'check', uriOf(token), ...flags], { env: { ...token.settings.environment } });

async function verdictOf(token: Token): Promise<readonly boolean[]> {
  const { code, stdout, stderr } = await check(token, '--json');
  assert.equal(code, 0, stderr);
  assert.ok(!(stdout + stderr).includes(token.pin));
  const found = JSON.parse(stdout).data;
  assert.ok(found['calls-per-second'] > 0);
  // The software tokens let the PIN change a key. A token that generates no test key gives no result.
  assert.equal(found.derivation, found['serves-key-store'] ? 'possible' : 'unknown');
  return [found['serves-seal'], found['serves-key-store']];
}

function sealSettings(token: Token) {
  Object.assign(process.env, token.settings.environment);
  return { data: dirname(token.pinFile), sealCommand: null, sealPkcs11: uriOf(token) };
}

/** Proves that the device opens the seal. */
async function reopen({ seal, keys }: OpenSeal, token: Token) {
  const [slot] = seal.slots;
  assert.equal(slot?.kind, 'pkcs11');
  assert.ok((await openByProgram(seal, slot, sealSettings(token))).root.equals(keys.root));
}

async function withBroker<T>(token: Token, use: (link: HsmLink<typeof toBroker>) => Promise<T>): Promise<T> {
  const broker = new BrokerProcess('test', () => undefined);
  const link = new HsmLink(await broker.connect(token.settings), toBroker, { pauseWhenBlocked: false });
  try {
    await link.call('login', { pin: token.pin, isEntered: true });
    return await use(link);
  } finally {
    link.close();
  }
}

for (const kind of tokenKinds)
  test(`${kind} passes the check, and serves a seal and a key store`, async () => {
    using token = createToken(kind);
    assert.deepEqual(await verdictOf(token), [true, true]);
    await reopen(await firstSeal('pkcs11', sealSettings(token)), token);

    const key = { label: 'lockholm-first', aad: Buffer.of() };
    const plaintext = Buffer.from('attack at dawn');
    const { sealed } = await withBroker(token, async (link) => {
      for (const label of [key.label, 'lockholm-second']) await link.call('generateKey', { label });
      return link.call('encrypt', { ...key, plaintext });
    });
    await withBroker(token, async (link) => {
      const other = { ...key, sealed, label: 'lockholm-second' };
      await assert.rejects(link.call('decrypt', other), { code: 'invalid-ciphertext' });
      assert.deepEqual((await link.call('decrypt', { ...key, sealed })).plaintext, plaintext);
      await link.call('destroyKey', key);
      await assert.rejects(link.call('decrypt', { ...key, sealed }), { code: 'device' });
    });
    assert.deepEqual(keysIn(token).toSorted(), ['lockholm-seal', 'lockholm-second']);
  });

test('a TPM serves a seal with a key from its own tools, and no key store', async () => {
  await using token = await startTpmToken();
  await assert.rejects(
    firstSeal('pkcs11', sealSettings(token)),
    /create an AES-256 key with the label lockholm-seal/,
  );
  token.addKey('lockholm-seal');
  assert.deepEqual(await verdictOf(token), [true, false]);
  await reopen(await firstSeal('pkcs11', sealSettings(token)), token);
});

test('a rotation of the seal keeps the key in the token', async () => {
  using token = createToken('softhsm');
  const settings = sealSettings(token);
  const first = await firstSeal('pkcs11', settings);
  await reopen(await changeSeal(first, { change: 'rotate' }, settings), token);
  await reopen(first, token);
  assert.deepEqual(keysIn(token), ['lockholm-seal']);
});

test('a wrong PIN or a missing mechanism fails the check with its cure, and leaves no key', async () => {
  using token = createToken('softhsm');
  const wrong = `${token.pinFile}.wrong`;
  writeFileSync(wrong, 'wrong-pin');
  const refused = await check(token, '--pin-file', wrong);
  assert.deepEqual([refused.code, /refused the PIN.*Check the PIN/s.test(refused.stderr)], [1, true]);

  const configuration = token.settings.environment?.SOFTHSM2_CONF ?? '';
  writeFileSync(configuration, 'slots.mechanisms = CKM_AES_KEY_GEN,CKM_AES_GCM\n', { flag: 'a' });
  await assert.rejects(firstSeal('pkcs11', sealSettings(token)), /lacks CKM_AES_CBC: enable it/);
  assert.deepEqual(keysIn(token), []);
});
