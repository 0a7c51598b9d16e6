/** Passes backups between HSM and host in parts, because a backup is larger than one message may be. */
import { createHash, type KeyObject } from 'node:crypto';
import type { Wrap } from '../files/superblock.ts';
import { HsmError } from '../protocol/errors.ts';
import type { HostReply, HostRequest } from '../protocol/host-messages.ts';
import type { UnlockedHsm } from '../unlocked-hsm.ts';
import { listKeys, MAX_BACKUP, makeBackup, parseBackup, type SealedBackup } from './backup.ts';

const MAX_PART = 512 * 1024;
const NOTHING = Buffer.alloc(0);

/** Buffers one outgoing and one incoming backup in memory. */
export class BackupTransfer {
  #made: Buffer = NOTHING;
  #parts: Buffer[] = [];
  #size = 0;
  /** The backup that is waiting to be restored, if any. */
  received: SealedBackup | undefined;

  /** Creates a backup and keeps it for `read`. Throws `full`. */
  make(hsm: UnlockedHsm, wrapsOf: (key: KeyObject) => readonly Wrap[]): HostReply<'backup'> {
    const keys = hsm.vault.count('key');
    const made = makeBackup(hsm, wrapsOf);
    hsm.audit.write('BACKUP', { details: { keys } });
    this.#made = made;
    const sha256 = createHash('sha256').update(made).digest();
    return { size: made.length, sha256, keys, handles: listKeys(hsm) };
  }

  read({ offset, length }: HostRequest<'readBackup'>): HostReply<'readBackup'> {
    return { part: this.#made.subarray(offset, offset + Math.min(length, MAX_PART)) };
  }

  /**
   * Appends a part of an incoming backup. If the total is too long, discards all parts and throws `refused`.
   */
  write(part: Uint8Array): void {
    this.#size += part.length;
    if (this.#size > MAX_BACKUP) {
      this.#dropParts();
      throw new HsmError('refused', 'the backup is longer than 64 MiB');
    }
    this.#parts.push(Buffer.from(part));
  }

  /**
   * Assembles the written parts. Throws `refused` unless they form a backup with this cluster certificate.
   */
  finish(clusterCertificate: string): SealedBackup {
    const blob = Buffer.concat(this.#parts);
    this.#dropParts();
    const sealed = parseBackup(blob);
    if (sealed.header.clusterCertificate !== clusterCertificate)
      throw new HsmError('refused', 'the backup belongs to another family of clusters');
    this.received = sealed;
    return sealed;
  }

  #dropParts(): void {
    this.#parts = [];
    this.#size = 0;
  }
}
