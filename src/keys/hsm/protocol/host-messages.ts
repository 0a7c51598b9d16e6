/**
 * The messages between an HSM and the host process that runs it (link.ts). The operator controls the host, so
 * no message contains a key in plaintext. The key of a backup leaves the HSM only in wrapped form.
 *
 * An HSM's *store* is the set of encrypted files with its users and keys, written as a log of records. The
 * host keeps a *rollback mark*, the log's latest position, so that outdated files are detected. The cluster's
 * HSMs are its *members*. A *receipt* is a signed record of a key export, and a *device* is a hardware HSM.
 */

import {
  bytes,
  checked,
  type FieldType,
  flag,
  list,
  optional,
  struct,
  text,
  u8,
  u32,
  u64,
} from '@lockholm/base/wire/codec';
import { digestFallbackField } from '@lockholm/base/wire/digest-fallback';
import { define, empty } from '@lockholm/base/wire/link';
import { keyListField } from './key-list.ts';
import { HANDLE, isTime, LINEAGE, quorumStatus } from './values.ts';

/** A position in the log: the number of records, and the tag of the last one. */
const position = { records: u64, tag: bytes } as const;

/** The number of changes that each other member is known to have made. */
const others = list(struct({ hsmId: text, changes: u64 }));

/** How an HSM creates its store. The value is ignored if the store exists. */
export const bootstraps = ['first', 'join', 'restore'] as const;
export type Bootstrap = (typeof bootstraps)[number];

/** The number of the last entry of the audit log, and the SHA-256 of its line, hexadecimal. */
export const auditHead = struct({ sequence: u64, hash: text });

/** The most receipts in one reply. A receipt is about 2 KiB, and a page must fit into a frame of 1 MiB. */
export const EXPORTS_PAGE = 100;
export const UNWRAPPED_PAGE = 500;

// The following fields are validated, because the server stores their values, and a tenant's machine may be
// hostile.
const exportId = checked(text, 'id of an export', (value) => /^[0-9a-f]{16}\/[0-9a-f]{64}$/.test(value));
const handle = checked(text, 'handle', (value) => HANDLE.test(value));
const lineage = checked(text, 'lineage', (value) => LINEAGE.test(value));

export const exportList = struct({ exports: list(struct({ id: exportId, receipt: bytes }), EXPORTS_PAGE) });
/** `created`: milliseconds since 1970. `origin` indexes keyOrigins. */
export const unwrappedList = struct({
  keys: list(struct({ handle, lineage, created: checked(u64, 'time', isTime), origin: u8 }), UNWRAPPED_PAGE),
});

/** The requests that the host sends to the HSM. */
export const toHsm = {
  /**
   * The first message, sent once.
   * - `bootstrap` indexes bootstraps. `mode` applies to the first HSM of a cluster.
   * - `mark`: this HSM's last rollback mark, with `records` 0 if there is none. If its store is older, the
   *   HSM halts.
   * - `others`: `changes` from the other members' marks. This HSM is `behind` until it has received that
   *   many.
   * - `device`: the name of the device that holds the cluster's keys.
   */
  start: define(
    1,
    struct({
      clusterId: text,
      hsmId: text,
      bootstrap: u8,
      mode: u8,
      mark: struct(position),
      others,
      device: optional(text),
    }),
    empty,
  ),
  /**
   * Returns the HSM's status. Certificates are PEM, and empty if there is none.
   * - `csr`: the cluster's signing request, until the cluster is initialized.
   * - `identity`: the HSM's public key (SPKI, DER).
   * - `changes`: the number of changes that this HSM has made.
   * - `members`: the approved members, including this HSM.
   * - `exports`: the number of key exports, plus the keys that `unwrapped` lists and the receipts that await
   *   `exportsRecorded`.
   */
  describe: define(
    2,
    empty,
    struct({
      state: u8,
      mode: u8,
      reason: text,
      csr: text,
      clusterCertificate: text,
      trustAnchor: text,
      certificate: text,
      identity: bytes,
      mark: struct(position),
      changes: u64,
      members: list(text),
      online: list(text),
      users: u32,
      keys: u32,
      exports: u32,
      activated: flag,
      /** Why the cluster's device cannot be used; otherwise empty. */
      deviceProblem: text,
      audit: auditHead,
      /** Absent if there is no quorum. A locked HSM reads it from the unencrypted header of its store. */
      quorum: optional(quorumStatus),
      /** Present if the HSM signs digests in JavaScript. */
      digestFallback: optional(digestFallbackField),
    }),
  ),
  /**
   * Installs the cluster's certificate and its CA (PEM). Fails with `refused` unless the certificate matches
   * the cluster's key and the CA signed it.
   */
  initialize: define(3, struct({ certificate: text, trustAnchor: text }), empty),
  /**
   * Approves a joining member in place of an administrator. Allowed only with automatic unlock.
   */
  approveMember: define(4, struct({ hsmId: text, identity: bytes }), empty),
  /** Removes a deleted HSM from the cluster, so that creating a key no longer requires it. */
  removeMember: define(5, struct({ hsmId: text }), empty),
  /** Returns the key list (key-list.ts). Fails with `state` unless the HSM is active. */
  listKeys: define(6, empty, struct({ handles: keyListField })),
  /**
   * Creates a backup and keeps it for `readBackup`, replacing any earlier one. `handles` is the backup's key
   * list.
   */
  backup: define(7, empty, struct({ size: u32, sha256: bytes, keys: u32, handles: keyListField })),
  readBackup: define(8, struct({ offset: u32, length: u32 }), struct({ part: bytes })),
  /**
   * Sends one part of a backup to an HSM in state `restoring`. After the last part, the host sends `restore`,
   * which fails with `refused` unless the backup has the given cluster certificate.
   */
  writeBackup: define(9, struct({ part: bytes }), empty),
  restore: define(10, struct({ clusterCertificate: text }), empty),
  /** Returns up to `limit` lines of the HSM's audit log, starting at entry number `first`. */
  readAudit: define(11, struct({ first: u64, limit: u32 }), struct({ lines: list(text) })),
  /**
   * Returns up to 100 export receipts that follow the id `after`, including those of deleted keys. A receipt
   * that was removed to free quota is empty. Receipts contain no secret, and an erased HSM returns them until
   * its process ends.
   */
  exports: define(13, struct({ after: text }), exportList),
  /**
   * Lists up to 500 secret and private keys whose origin is not `generated`, starting after the handle
   * `after`.
   */
  unwrapped: define(14, struct({ after: text }), unwrappedList),
  /**
   * The server has durably recorded these receipts, so the HSM may remove those of deleted keys to free a
   * quota.
   */
  exportsRecorded: define(15, struct({ ids: list(text) }), empty),
  /**
   * Updates the list `others` of `start`. An HSM in state `behind` becomes active if it has all those
   * changes.
   */
  recheckOthers: define(20, struct({ others }), empty),
  /**
   * While the disk or the account is out of space, the audit log may grow only by a daily allowance. Every
   * change writes to the audit log, so that limits the other files too.
   */
  setDiskLow: define(21, struct({ isLow: flag }), empty),
  /**
   * Disconnects and refuses all clients, or lifts that pause. During a pause the HSM acknowledges no change.
   */
  pauseClients: define(22, struct({ isPaused: flag }), empty),
  /** Writes the counts of key uses and forgets every key. The process then ends. */
  stop: define(12, empty, empty),
} as const;

/** The requests that the HSM sends to the host. */
export const toHost = {
  /**
   * Reports a new rollback mark. The host MUST store the mark durably before it replies, and send it with the
   * next `start`. The HSM acknowledges a change only after this reply.
   */
  mark: define(1, struct({ ...position, changes: u64 }), empty),
  /** The HSM has entered another state; `describe` has the details. */
  changed: define(2, struct({ state: u8 }), empty),
  /**
   * Requests a socket to the broker, the process that drives the cluster's device. The socket arrives over
   * IPC. Fails as `device` if the host has no such device.
   */
  broker: define(3, empty, empty),
} as const;

type ToHsmMessages = typeof toHsm;
export type HostMessageName = keyof ToHsmMessages;
export type HostRequest<N extends HostMessageName> = FieldType<ToHsmMessages[N]['request']>;
export type HostReply<N extends HostMessageName> = FieldType<ToHsmMessages[N]['reply']>;
export type RollbackMark = FieldType<(typeof toHost)['mark']['request']>;
