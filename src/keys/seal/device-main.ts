/**
 * The program of a pkcs11 slot: `device-main.ts <URI> <marker file> [wrapped key]`. It prints the slot's key,
 * which the device unwraps. Without a wrapped key it creates one, and prints that after the key. A module is
 * native code, so it runs in this process, which never has the root key.
 */
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { parseKeyUri } from '../../base/crypto/pkcs11-uri.ts';
import { messageOf } from '../../base/errors.ts';
import { assertDefined } from '../../base/ids.ts';
import { Pkcs11Error } from '../pkcs11/errors.ts';
import type { TokenSession } from '../pkcs11/session.ts';
import { Pkcs11Token } from '../pkcs11/token.ts';
import { EXIT_DENIED, SLOT_KEY_SIZE } from './program.ts';

const [, , uri = '', marker = '', wrapped] = process.argv;
const { object, pinFile, ...settings } = assertDefined(parseKeyUri(uri), 'URI');
const salt = Buffer.from(process.env.SEAL_SALT ?? '', 'base64');

/**
 * Devices lock after a few wrong PINs, so the marker keeps a refused one from being tried after a restart
 * too.
 */
function logIn(token: Pkcs11Token): TokenSession {
  const { ino, mtimeNs } = statSync(pinFile, { bigint: true });
  const version = `${ino} ${mtimeNs}\n`;
  const advice = `it is not tried again until ${pinFile} changes`;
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

function createKey(session: TokenSession): Buffer {
  const key = session.random(SLOT_KEY_SIZE);
  return Buffer.concat([
    key,
    session.encrypt(session.findKey(object) ?? session.generateKey(object), key, salt),
  ]);
}

function unwrapKey(session: TokenSession, sealed: Buffer): Buffer {
  const handle = session.findKey(object);
  const key = handle === undefined ? undefined : session.decrypt(handle, sealed, salt);
  if (key === undefined)
    throw new Error(`the token does not have the key ${object} that this slot was made with`);
  return key;
}

let token: Pkcs11Token | undefined;
try {
  token = new Pkcs11Token(settings);
  const session = logIn(token);
  // Modules may print to standard output, so the key has a descriptor of its own.
  writeFileSync(
    3,
    wrapped === undefined ? createKey(session) : unwrapKey(session, Buffer.from(wrapped, 'base64')),
  );
} catch (error) {
  process.stderr.write(`${messageOf(error)}\n`);
  process.exitCode ??= 1;
} finally {
  token?.close();
}
