/**
 * A helper program that lets a PKCS #11 token, such as a hardware HSM, protect the seal (the file with the
 * root key). Each *slot* of the seal is one unseal method with a key of its own, and this program wraps and
 * unwraps the key of the pkcs11 slot. A PKCS #11 module is native code, so it runs in this separate process,
 * which never has the root key.
 *
 * Usage: `device-main.ts <URI> <marker file> unwrap|create <slot as JSON>`
 *
 * `unwrap` prints the slot's key. `create` prints a new key, followed by JSON that describes how the key is
 * wrapped. For `create`, the slot argument is the slot to be replaced, if any.
 */
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { parseKeyUri } from '@lockholm/base/crypto/pkcs11-uri';
import { messageOf } from '@lockholm/base/errors';
import { assertDefined } from '@lockholm/base/ids';
import { checkToken } from '../pkcs11/check.ts';
import { Pkcs11Error } from '../pkcs11/errors.ts';
import type { TokenSession } from '../pkcs11/session.ts';
import { Pkcs11Token } from '../pkcs11/token.ts';
import { EXIT_DENIED, SLOT_KEY_SIZE, type WrappedByDevice } from './program.ts';

const [, , uri = '', marker = '', action, json = ''] = process.argv;
const { object, pinFile, ...settings } = assertDefined(parseKeyUri(uri), 'URI');
const slot: WrappedByDevice = JSON.parse(json);
const decode = (text = ''): Buffer => Buffer.from(text, 'base64');

/**
 * Logs in to the token. Tokens lock after a few wrong PINs, so the marker file records a refused PIN, and
 * that PIN is not retried even after a restart.
 */
function logIn(token: Pkcs11Token): TokenSession {
  const { ino, mtimeNs } = statSync(pinFile, { bigint: true });
  const version = `${ino} ${mtimeNs}\n`;
  const advice = `it is not tried again until ${pinFile} changes (spaces, blank lines and a byte order mark in it count)`;
  if (existsSync(marker) && readFileSync(marker, 'utf8') === version)
    throw new Error(`the token refused the PIN, and ${advice}`);
  try {
    return token.login(Buffer.from(readFileSync(pinFile, 'utf8').replace(/\r?\n$/, '')));
  } catch (error) {
    if (!(error instanceof Pkcs11Error && error.code === 'wrong-pin')) throw error;
    // If the marker cannot be written, this exit code stops the retries.
    process.exitCode = EXIT_DENIED;
    writeFileSync(marker, version, { mode: 0o600, flush: true });
    process.exitCode = 1;
    throw new Error(`the token refused the PIN, and ${advice}`, { cause: error });
  }
}

function unwrap(session: TokenSession): Buffer | undefined {
  const cipher = session.findKey(object);
  return cipher?.decrypt(decode(slot.deviceWrapped), decode(slot.salt));
}

/**
 * Creates and wraps the key of a new slot. A rotation of the seal keeps the token's key, because the operator
 * may have a backup of it, and would not know to back up a new key. The token is checked unless it opens the
 * slot that is being replaced.
 */
function createKey(session: TokenSession): Buffer {
  const isProven = slot.deviceWrapped !== undefined && unwrap(session)?.fill(0) !== undefined;
  if (!isProven) {
    const { sealProblem } = checkToken(session, { sealLabel: object, measureMs: 0 });
    if (sealProblem !== '') throw new Error(sealProblem);
  }
  const cipher = session.findKey(object) ?? session.generateKey(object);
  const key = session.random(SLOT_KEY_SIZE);
  const deviceWrapped = cipher.encrypt(key, decode(process.env.SEAL_SALT)).toString('base64');
  return Buffer.concat([key, Buffer.from(JSON.stringify({ deviceWrapped }))]);
}

function unwrapKey(session: TokenSession): Buffer {
  const key = unwrap(session);
  if (key === undefined)
    throw new Error(`the token does not have the key ${object} that this slot was made with`);
  return key;
}

let token: Pkcs11Token | undefined;
try {
  token = new Pkcs11Token(settings);
  const session = logIn(token);
  // Modules may print to standard output, so the key has a descriptor of its own.
  writeFileSync(3, action === 'create' ? createKey(session) : unwrapKey(session));
} catch (error) {
  process.stderr.write(`${messageOf(error)}\n`);
  process.exitCode ??= 1;
} finally {
  token?.close();
}
