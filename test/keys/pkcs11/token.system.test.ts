/** The binding against two real modules, with `pkcs11-tool` as a second opinion. */
import assert from 'node:assert/strict';
import { after, describe, test } from 'node:test';
import type { TokenSession } from '../../../src/keys/pkcs11/session.ts';
import { Pkcs11Token, type TokenSettings } from '../../../src/keys/pkcs11/token.ts';
import { requirePrograms } from '../../support/programs.ts';
import { createToken, tokenKinds, tokenPrograms } from '../../support/tokens.ts';

await requirePrograms(...tokenPrograms);

const text = Buffer.from('attack at dawn');
const aad = Buffer.from('context');

for (const kind of tokenKinds) {
  describe(kind, () => {
    const device = createToken(kind);
    after(() => device[Symbol.dispose]());

    function opened<T>(use: (token: Pkcs11Token) => T, changes: Partial<TokenSettings> = {}): T {
      const token = new Pkcs11Token({ ...device.settings, ...changes });
      try {
        return use(token);
      } finally {
        token.close();
      }
    }
    const loggedIn = <T>(use: (session: TokenSession) => T, changes: Partial<TokenSettings> = {}): T =>
      opened((token) => use(token.login(Buffer.from(device.pin))), changes);

    test('a generated key is never extractable, and decrypts after the module is loaded again', () => {
      const sealed = loggedIn((session) => session.encrypt(session.generateKey('first'), text, aad));
      assert.match(
        device.tool('--list-objects', '--type', 'secrkey'),
        /label: +first\n.*\n.*\n.*never extractable/,
      );
      loggedIn((session) => {
        const key = session.findKey('first') ?? assert.fail();
        assert.deepEqual(session.decrypt(key, sealed, aad), text);
        session.destroyKey(key);
        assert.equal(session.findKey('first'), undefined);
      });
    });

    test('an altered message does not decrypt, and the session stays usable', () =>
      loggedIn((session) => {
        const key = session.generateKey('altered');
        const sealed = session.encrypt(key, text, aad);
        for (const at of sealed.keys()) {
          const altered = sealed.map((byte, index) => (index === at ? byte ^ 1 : byte));
          assert.equal(session.decrypt(key, altered, aad), undefined);
          assert.equal(session.decrypt(key, sealed.subarray(0, at), aad), undefined);
        }
        assert.equal(session.decrypt(key, sealed, text), undefined);
        assert.deepEqual(session.decrypt(key, sealed, aad), text);
        session.destroyKey(key);
        assert.throws(() => session.decrypt(key, sealed, aad), { code: 'failed' });
      }));

    test('no IV repeats, within a session or between two', () => {
      const ivs = ['one', 'two'].flatMap((label) =>
        loggedIn((session) => {
          const key = session.generateKey(label);
          return Array.from({ length: 50 }, () => session.encrypt(key, text, aad).toString('hex', 0, 12));
        }),
      );
      assert.equal(new Set(ivs).size, 100);
    });

    test('nothing is encrypted with an IV of zeros if the token is wrongly said to generate IVs', () => {
      const encrypt = (session: TokenSession) => session.encrypt(session.generateKey('zeros'), text, aad);
      assert.throws(() => loggedIn(encrypt, { generatesIv: true }), /does not generate IVs/);
    });

    test('an extractable key and an ambiguous label are refused', () => {
      device.tool('--keygen', '--key-type', 'AES:32', '--label', 'loose', '--sensitive', '--extractable');
      loggedIn((session) => {
        assert.throws(() => session.findKey('loose'), { code: 'key', message: /extractable/ });
        session.generateKey('twin');
        session.generateKey('twin');
        assert.throws(() => session.findKey('twin'), { code: 'key', message: /several/ });
      });
    });

    test('a wrong PIN, label or module is named', () => {
      assert.deepEqual(
        opened((token) => token.missingMechanisms()),
        [],
      );
      assert.throws(() => opened((token) => token.login(Buffer.from('wrong-pin'))), { code: 'wrong-pin' });
      assert.throws(() => opened(() => 0, { token: 'other' }), { code: 'no-token' });
      assert.throws(() => opened(() => 0, { module: device.pinFile }), { code: 'module' });
      device.unplug();
      assert.throws(() => opened(() => 0), { name: 'Pkcs11Error' });
      device.plugIn();
    });
  });
}
