/**
 * Creates the services of an HSM that has just been unlocked (users, keys, quorum and others), and shuts them
 * down when it drops its keys.
 *
 * The *vault* holds the HSM's stored objects in memory. The *superblock* is the unencrypted header of its
 * files.
 */

import { isDeepStrictEqual } from 'node:util';
import { signWith } from './certificates.ts';
import { quorumStatusOf } from './files/administrators.ts';
import type { Vault } from './files/vault.ts';
import { DeviceClient, type DeviceHooks } from './keys/device.ts';
import { Keys } from './keys/keys.ts';
import { ReceiptQuota } from './keys/receipt-quota.ts';
import { UseCounts } from './keys/use-counts.ts';
import type { Hsm } from './operations/operation.ts';
import { isFull } from './protocol/errors.ts';
import type { RollbackMark } from './protocol/host-messages.ts';
import { Quorum } from './quorum/quorum.ts';
import { RollbackMarkWriter } from './rollback-mark.ts';
import { UnlockedHsm, type UnlockedHsmParts } from './unlocked-hsm.ts';
import { Users } from './users/users.ts';

export interface OpenParts extends Pick<UnlockedHsmParts, 'ids' | 'audit' | 'peers' | 'sessions'> {
  /** Sends the host a rollback mark, a record of the HSM's latest state that reveals outdated files. */
  readonly mark: (mark: RollbackMark) => Promise<unknown>;
  readonly device: DeviceHooks;
  /**
   * Called when the quorum (the number of administrators who must approve sensitive actions) in the HSM's
   * status has changed.
   */
  readonly quorumChanged: () => void;
}

/**
 * Creates the services that operations use, and starts signing the audit log. The vault must already be
 * loaded.
 */
export function openHsm(vault: Vault, { mark, device, quorumChanged, ...parts }: OpenParts): Hsm {
  const { audit, peers, sessions } = parts;
  const rollbackMark = new RollbackMarkWriter(
    () => ({ ...vault.store.log.end, changes: vault.sequence(vault.hsmId) }),
    mark,
  );
  const flushMark = () => rollbackMark.flush();
  const hsm = new UnlockedHsm({ ...parts, vault, uses: new UseCounts(audit), flushMark });
  const keys = new Keys(hsm);
  const quorum = new Quorum(hsm);
  copyQuorumToSuperblock(vault);
  vault.changed = (kind, id) => {
    if (kind === 'attribute') keys.attributeChanged(id);
    if (kind === 'member') peers.closeUnapproved();
    if (kind === 'key' && vault.get('key', id) === undefined) hsm.uses.end(id);
    if (kind === 'device') device.changed();
    // A session ends when its user's password changes, whichever member changed it.
    if (kind === 'user') sessions.endOthers(id, vault.get('user', id)?.version);
    if (kind === 'user' && vault.get('user', id) === undefined) quorum.forgetUser(id);
    if (kind === 'quorum') quorum.clear();
    if ((kind === 'user' || kind === 'quorum') && copyQuorumToSuperblock(vault)) quorumChanged();
  };
  audit.signWith((signed) => signWith(hsm.identity.key)(signed));
  return {
    hsm,
    users: new Users(hsm),
    keys,
    receipts: new ReceiptQuota(hsm, keys),
    device: new DeviceClient(hsm, device),
    quorum,
  };
}

/**
 * Copies the quorum's status to the superblock, where a locked HSM can read it. Returns whether the copy was
 * outdated.
 */
function copyQuorumToSuperblock(vault: Vault): boolean {
  const quorum = quorumStatusOf(vault);
  if (quorum === undefined || isDeepStrictEqual(quorum, vault.store.facts?.quorum)) return false;
  try {
    vault.store.update({ quorum });
  } catch (error) {
    // The change itself is stored. The next change of a user, or the next start, repeats the copy.
    if (!isFull(error)) throw error;
  }
  return true;
}

/**
 * Writes the counts that are only in memory to the audit log, and disconnects from the hardware HSM, if any.
 */
export function closeHsm({ hsm, users, device }: Hsm): void {
  device.close();
  hsm.uses.close();
  users.close();
}
