/**
 * Unlocks HSMs with an unlock code, which never leaves the client: an attacker who poses as an HSM learns at
 * most the storage key of that HSM.
 *
 * An HSM's *store*, the set of files with its users and keys, is encrypted under its *storage key*. A locked
 * HSM sends the store's header (the *superblock*), which has a wrapped copy of that key. The client unwraps
 * the key with the tenant's unlock code, and sends it back.
 */
import type { KeyObject } from 'node:crypto';
import { type BackupHeader, isHeaderAuthentic, readBackupHeader } from '../backup/header.ts';
import type { Wrap } from '../files/superblock.ts';
import { isAuthentic, readSuperblock } from '../files/superblock.ts';
import { untrusted } from '../protocol/chain.ts';
import { HsmError } from '../protocol/errors.ts';
import { parseCode } from '../unlock/code.ts';
import { codeProof } from '../unlock/code-proof.ts';
import { openWithUnlockKey, publicUnlockKey, unlockKeyOf, wrapKinds } from '../unlock/wraps.ts';
import type { HsmConnection } from './connection.ts';
import type { HsmPeer } from './trust.ts';

export interface UnlockOptions {
  /**
   * The generation (write counter) of the store that this client last saw at the HSM. An older store is
   * refused, with the detail `reverted`.
   */
  readonly seen?: number;
}

/**
 * The number of attempts. An HSM whose store has outdated credentials rewrites it, and must be unlocked
 * again.
 */
const TRIES = 3;

/**
 * Unwraps the HSM's key with the unlock code and sends it to the HSM. Rejects with the HSM's errors, or with
 * `wrong-credential` for a wrong code, and `untrusted` for another HSM's store or backup.
 */
export async function unlock(
  connection: HsmConnection,
  code: string,
  options: UnlockOptions = {},
): Promise<void> {
  const unlockKey = keyOf(code);
  for (let tries = 1; ; tries += 1) {
    const { locked } = await connection.call('beginUnlock', {});
    const found = openLocked(Buffer.from(locked), unlockKey, connection.peer, options);
    const key = found.export();
    try {
      await connection.call('finishUnlock', { key });
      return;
    } catch (error) {
      const again = error instanceof HsmError && error.code === 'state' && tries < TRIES;
      if (!again) throw error;
    } finally {
      key.fill(0);
    }
  }
}

/** Proves to an unlocked HSM that the client has the unlock code. Rejects with HsmError. */
export async function proveUnlockCode(connection: HsmConnection, code: string): Promise<void> {
  const { wraps } = await connection.call('beginCodeProof', {});
  const kind = wrapKinds.indexOf('unlock-code');
  const secret = openAny(
    wraps.map((data) => ({ kind, data })),
    keyOf(code),
  );
  await connection.call('finishCodeProof', { proof: codeProof(secret) });
}

/** Derives the public unlock key (32 bytes). Throws `wrong-credential` if the text is not an unlock code. */
export const publicKeyOfCode = (code: string): Buffer => publicUnlockKey(keyOf(code));

/**
 * Unwraps the key in the superblock or backup header that a locked HSM sent. The MAC must prove that the key
 * belongs to that data; otherwise an impostor could have the client unwrap another HSM's key. Throws like
 * `unlock`.
 */
function openLocked(
  locked: Buffer,
  unlockKey: KeyObject,
  peer: Pick<HsmPeer, 'hsmId' | 'clusterId'>,
  { seen = 0 }: UnlockOptions,
): KeyObject {
  // An HSM without a certificate has no store yet, and restores a backup.
  if (peer.hsmId === '') return openHeader(headerIn(locked), unlockKey);
  const block = readSuperblock(locked);
  if (block === undefined) throw untrusted('it did not send the store of an HSM');
  if (block.hsmId !== peer.hsmId || block.clusterId !== peer.clusterId)
    throw untrusted(`it sent the store of ${block.hsmId} in ${block.clusterId}`);
  if (block.generation < seen)
    throw new HsmError(
      'untrusted',
      `its files are older than at your last login (generation ${block.generation} instead of ${seen})`,
      undefined,
      { kind: 'reverted' },
    );
  const key = openAny(block.wraps, unlockKey);
  if (!isAuthentic(block, key))
    throw untrusted('its store was altered, or the key in it belongs to other data');
  return key;
}

/**
 * Returns the key of a backup. Throws `wrong-credential` for a wrong code, and `untrusted` for an altered
 * header.
 */
export const openBackupKey = (header: BackupHeader, code: string): KeyObject =>
  openHeader(header, keyOf(code));

function openHeader(header: BackupHeader, unlockKey: KeyObject): KeyObject {
  const key = openAny(header.wraps, unlockKey);
  if (!isHeaderAuthentic(header, key)) throw untrusted('the key in its backup belongs to other data');
  return key;
}

function headerIn(locked: Buffer): BackupHeader {
  try {
    return readBackupHeader(locked, () => undefined).header;
  } catch {
    throw untrusted('it did not send a backup of an HSM');
  }
}

function openAny(wraps: readonly Wrap[], unlockKey: KeyObject): KeyObject {
  for (const wrap of wraps) {
    const key = wrapKinds[wrap.kind] === 'unlock-code' ? openWithUnlockKey(wrap, unlockKey) : undefined;
    if (key !== undefined) return key;
  }
  throw new HsmError('wrong-credential', 'this is not the unlock code of the HSM');
}

/** Derives the private unlock key from the text of an unlock code. */
function keyOf(code: string): KeyObject {
  const raw = parseCode(code);
  const key = unlockKeyOf(raw);
  raw.fill(0);
  return key;
}

/** Checks the length and the check byte of an unlock code, without an HSM. Throws `wrong-credential`. */
export function checkUnlockCode(code: string): void {
  parseCode(code).fill(0);
}
