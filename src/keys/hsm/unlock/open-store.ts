/**
 * Opens an HSM's store, the encrypted files with its users and keys. It checks that nothing was altered, and
 * that the store is not older than its rollback mark, the host's record of the HSM's latest state.
 *
 * The store is encrypted under the *storage key*. Its unencrypted header, the *superblock*, has wrapped
 * copies of that key. The *vault* holds the decrypted content in memory.
 */
import type { KeyObject } from 'node:crypto';
import { errorOrigin, type Log } from '@lockholm/base/wire/process-log';
import type { SealedBackup } from '../backup/backup.ts';
import { isHeaderAuthentic } from '../backup/header.ts';
import type { AuditLog } from '../files/audit-log.ts';
import type { HsmStore } from '../files/store.ts';
import type { Wrap } from '../files/superblock.ts';
import { formatSuperblock, isAuthentic, type Superblock } from '../files/superblock.ts';
import { Vault } from '../files/vault.ts';
import { HsmError } from '../protocol/errors.ts';
import type { RollbackMark } from '../protocol/host-messages.ts';
import type { UnlockedHsm } from '../unlocked-hsm.ts';
import { openWithHost, wrapKinds } from './wraps.ts';

/** The vault on success. Otherwise `altered` names the damaged part, or `older` reports a rollback. */
export type Opened = { readonly vault: Vault } | { readonly altered: string } | { readonly older: true };

/** Reads the store with its storage key. Never throws for damaged files. */
export function openStore(
  hsmId: string,
  store: HsmStore,
  storageKey: KeyObject,
  audit: AuditLog,
  mark: Pick<RollbackMark, 'records' | 'tag'>,
  log: Log,
): Opened {
  const vault = new Vault(hsmId, store);
  // Set if the record that the mark names has other content than the mark expects.
  let forked = false;
  try {
    const records = store.open(storageKey, (number, tag) => {
      if (number === mark.records && !tag.equals(mark.tag)) forked = true;
    });
    vault.replay(records);
  } catch (error) {
    if (!(error instanceof HsmError)) log('store-refused', errorOrigin(error));
    return { altered: 'the log' };
  }
  if (store.facts === undefined || !audit.has(store.facts.audit)) return { altered: 'the audit log' };
  if (forked || store.log.end.records < mark.records) return { older: true };
  return { vault };
}

type OpenState = 'uninitialized' | 'initialized' | 'behind' | 'active';

/**
 * Returns the state that an HSM enters after opening its store. `others` has the number of changes that each
 * other member is known to have made.
 */
export function stateAfterOpening(
  hsm: UnlockedHsm,
  others: Parameters<UnlockedHsm['isBehind']>[0],
): OpenState {
  const { certificate, unlockKey } = hsm.cluster;
  if (certificate === '') return 'uninitialized';
  if (unlockKey.length === 0) return 'initialized';
  return hsm.isBehind(others) ? 'behind' : 'active';
}

/**
 * Unwraps a key with the host secret, which is derived from the server's seal. Returns undefined if that
 * secret opens none of the wrapped copies.
 */
export function openWithHostSecret(wraps: readonly Wrap[], hostSecret: KeyObject): KeyObject | undefined {
  for (const wrap of wraps) {
    const key = wrapKinds[wrap.kind] === 'host-secret' ? openWithHost(hostSecret, wrap) : undefined;
    if (key !== undefined) return key;
  }
  return undefined;
}

/**
 * Returns the bytes that a client needs to unlock the HSM: the header of the backup being restored, or else
 * the superblock. Throws `state` if there is neither.
 */
export function lockedParts(backup: SealedBackup | undefined, facts: Superblock | undefined): Buffer {
  if (backup !== undefined) return backup.aad;
  if (facts === undefined) throw new HsmError('state', 'the HSM has no store yet');
  return formatSuperblock(facts);
}

/**
 * Whether the key belongs to the backup being restored, or else to the store. Unauthenticated clients can
 * trigger this check, so it costs only one MAC.
 */
export function isKeyOf(
  backup: SealedBackup | undefined,
  facts: Superblock | undefined,
  key: KeyObject,
): boolean {
  if (backup === undefined) return facts !== undefined && isAuthentic(facts, key);
  return isHeaderAuthentic(backup.header, key);
}
