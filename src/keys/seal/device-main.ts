/**
 * The program of a pkcs11 slot: `device-main.ts <URI> <marker file> unwrap|create <slot>`. `unwrap` prints
 * the slot's key. `create` prints a new key, and then JSON that says how it is wrapped; its slot is
 * the one to be replaced, if any. A module is native code, so it runs in this process, which never has the
 * root key.
 */
import { existsSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { parseKeyUri } from '../../base/crypto/pkcs11-uri.ts';
import { messageOf } from '../../base/errors.ts';
import { assertDefined } from '../../base/ids.ts';
import { checkToken } from '../pkcs11/check.ts';
import type { Construction } from '../pkcs11/construction.ts';
import { Pkcs11Error } from '../pkcs11/errors.ts';
import type { TokenSession } from '../pkcs11/session.ts';
import { Pkcs11Token } from '../pkcs11/token.ts';
import type { GcmSample } from './file/document.ts';
import { EXIT_DENIED, SLOT_KEY_SIZE, type WrappedByDevice } from './program.ts';

const [, , uri = '', marker = '', action, json = ''] = process.argv;
const { object, pinFile, ...settings } = assertDefined(parseKeyUri(uri), 'URI');
const slot: WrappedByDevice & { readonly gcmSamples: readonly GcmSample[] } = JSON.parse(json);
const slotConstruction = slot.construction ?? 'aes-gcm';
const decode = (text = ''): Buffer => Buffer.from(text, 'base64');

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

function unwrap(session: TokenSession): Buffer | undefined {
  const cipher = session.findKey({ label: object, construction: slotConstruction });
  return cipher?.decrypt(decode(slot.deviceWrapped), decode(slot.salt));
}

/**
 * Returns the construction that the device's key has been used with, if any. A rotation keeps that key,
 * because its owner may have a backup of it, and would not know of another.
 */
function usedConstruction(token: Pkcs11Token, session: TokenSession): Construction | undefined {
  const isOffered = token.offers(slotConstruction === 'aes-gcm' ? 'AES_GCM' : 'AES_CBC');
  const opens = slot.deviceWrapped !== undefined && isOffered && unwrap(session)?.fill(0) !== undefined;
  if (opens) return slotConstruction;
  const hasUsedGcm = session.isEarlierKey(object) || slot.gcmSamples.some((each) => decrypts(session, each));
  return hasUsedGcm ? 'aes-gcm' : undefined;
}

/** Samples stay in the seal for ever, so a device whose AES-GCM fails must still get a slot. */
function decrypts(session: TokenSession, { deviceWrapped, salt }: GcmSample): boolean {
  try {
    const cipher = session.findKey({ label: object, construction: 'aes-gcm' });
    return cipher?.decrypt(decode(deviceWrapped), decode(salt))?.fill(0) !== undefined;
  } catch (error) {
    if (error instanceof Pkcs11Error) return false;
    throw error;
  }
}

function createKey(token: Pkcs11Token, session: TokenSession): Buffer {
  const used = usedConstruction(token, session);
  if (used === undefined) {
    const { sealProblem } = checkToken(session, { sealLabel: object, measureMs: 0 });
    if (sealProblem !== '') throw new Error(sealProblem);
  }
  const construction = used ?? 'xaes-256-gcm';
  const cipher = session.findKey({ label: object, construction }) ?? session.generateKey(object);
  const key = session.random(SLOT_KEY_SIZE);
  const deviceWrapped = cipher.encrypt(key, decode(process.env.SEAL_SALT)).toString('base64');
  return Buffer.concat([key, Buffer.from(JSON.stringify({ construction, deviceWrapped }))]);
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
  writeFileSync(3, action === 'create' ? createKey(token, session) : unwrapKey(session));
} catch (error) {
  process.stderr.write(`${messageOf(error)}\n`);
  process.exitCode ??= 1;
} finally {
  token?.close();
}
