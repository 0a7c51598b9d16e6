/**
 * Every kind of problem that needs the operator. Health checks, `lockholm status`, the metric `lockholm_problem`, the
 * alert rules and docs/operate/alerts.md all derive from this table. A row without a detector is a type error (monitor.ts).
 */

import { treeProblems } from '../../log/problems.ts';

export interface ProblemRow {
  /** `unready` and `degraded` appear in health checks, and their alerts are critical. */
  readonly level: 'unready' | 'degraded' | 'critical' | 'warning';
  /** How long the problem must last before its alert fires. */
  readonly minutes: number;
  /** Health checks show this to any client. */
  readonly summary: string;
  readonly advice: string;
}

/** The most urgent come first. */
export const problemRows = {
  Sealed: {
    level: 'unready',
    minutes: 2,
    summary: 'The server is sealed, and waits for its custodians or for the program of a slot.',
    advice:
      '`lockholm seal show` says what it waits for. Custodians send their shares with `lockholm unseal`.',
  },
  Starting: {
    level: 'unready',
    minutes: 10,
    summary: 'The server has not finished starting.',
    advice: 'Read its log. A large init file can take this long. Clients cannot connect until it is applied.',
  },
  DatabaseUnavailable: {
    level: 'unready',
    minutes: 1,
    summary: 'PostgreSQL does not answer this node, so every call fails.',
    advice:
      'The log has the cause. Check the database, the network and the password. Do not restart the node: ' +
      'it resumes automatically.',
  },
  ClockOffset: {
    level: 'unready',
    minutes: 1,
    summary:
      'The clock of this node differs from that of the database, so it refuses calls and does not lead.',
    advice: 'Find out which of the two is wrong, and synchronise it. The node resumes automatically.',
  },
  JournalUnwritable: {
    level: 'unready',
    minutes: 1,
    summary: 'The journal cannot be written, so every call fails.',
    advice:
      'Find the cause in the log. If the disk is full, free some space; the next successful call ends the problem. ' +
      'After an I/O error, repair the disk and restart the server.',
  },
  StartedOnRefusedRows: {
    level: 'unready',
    minutes: 0,
    summary: 'The server started on rows that contradict the journal, so it serves only its operator.',
    advice: 'Follow `lockholm rows check`, then restart the server.',
  },
  DiskFull: {
    level: 'unready',
    minutes: 0,
    summary: 'The disk under the database or the journal is full.',
    advice:
      'Enlarge the disk, or free at least 8 MiB outside the data folder. The server resumes automatically, ' +
      'and nothing that it acknowledged is lost.',
  },
  EngineUnavailable: {
    level: 'unready',
    minutes: 1,
    summary: 'An engine does not answer, so keys cannot be used.',
    advice:
      'The server restarts it automatically. If the problem lasts, look for `child-restart` in the log, ' +
      'and check whether the machine has run out of memory.',
  },
  HsmTampered: {
    level: 'degraded',
    minutes: 0,
    summary: 'The files of an HSM were altered or rolled back, and it halted or erased itself.',
    advice:
      'Treat it as an intrusion until you find another cause, such as a failing disk. Copy its folder under `hsm/` ' +
      'as evidence, and inform the tenant. Once the machine is trusted again, the tenant deletes the HSM and creates another.',
  },
  ClusterUnavailable: {
    level: 'degraded',
    minutes: 2,
    summary: 'An HSM cluster is locked or does not run, so KMS keys in it cannot be used.',
    advice:
      '`lockholm status` shows the state of each HSM and the command that fixes it. ' +
      'After a restart, attended HSMs need the unlock code of their tenant.',
  },
  CertificateUnusable: {
    level: 'degraded',
    minutes: 0,
    summary: 'The TLS certificate in use is expired or otherwise invalid, so clients refuse to connect.',
    advice:
      'Check the clock, then replace the files of `tls-cert` and `tls-key`. The server loads them within seconds.',
  },
  SealSlotFailing: {
    level: 'critical',
    minutes: 5,
    summary: 'The program or device of a slot does not open the seal, so the next start may stay sealed.',
    advice:
      '`lockholm seal show --check` tries it again, and says why it fails. Do not restart the server until it works, ' +
      'or until another slot is added and proved.',
  },
  KeyStoreUnusable: {
    level: 'critical',
    minutes: 5,
    summary: 'A custom key store has failed to connect, so its keys cannot be used.',
    advice:
      '`lockholm status` shows the error code. The tenant disconnects the store, follows docs/use/custom-key-store.md ' +
      'or external-key-store.md for that code, and connects it again.',
  },
  ExternalKeyStoreFailing: {
    level: 'warning',
    minutes: 5,
    summary: 'The latest call to the proxy of a connected external key store has failed.',
    advice:
      'The log has the endpoint and the cause. Check the network and `xks-allow-list`, and tell the tenant, who runs the proxy.',
  },
  DeviceUnusable: {
    level: 'critical',
    minutes: 2,
    summary: 'The device of an HSM cluster is absent, fails or has no valid PIN, so its keys cannot be used.',
    advice:
      '`lockholm status` shows the cause, and `lockholm hsm device check` probes the device. Calls resume automatically ' +
      'once it works. After its PIN has changed, the tenant runs `lockholm hsm device login`.',
  },
  UploadsRefused: {
    level: 'critical',
    minutes: 1,
    summary: 'The disk has no space left for S3 uploads.',
    advice:
      'Enlarge the disk, or have tenants delete objects. `lockholm storage usage` shows which accounts use the space, ' +
      'and `lockholm storage limit` limits them.',
  },
  ObjectBucketFailing: {
    level: 'critical',
    minutes: 2,
    summary: 'The bucket that has the content of objects does not answer, or refuses requests.',
    advice:
      'S3 answers 503 when it needs content; the other services are not affected. Check the store, the network and the ' +
      'file in `--objects-credentials`. The server resumes automatically.',
  },
  ObjectBucketDisputed: {
    level: 'warning',
    minutes: 5,
    summary: 'Nothing is deleted from the bucket, because another copy of this server may need its content.',
    advice:
      'The data folder was copied or moved, the machine was rebooted, or the marker in the bucket has changed. Reads ' +
      'and writes are not affected. If no other copy will ever run again, run `lockholm storage claim` on this server.',
  },
  VolumesFailing: {
    level: 'critical',
    minutes: 1,
    summary: 'The volume host does not answer, or cannot read or write volumes.',
    advice:
      '`lockholm status` shows the cause. If the disk is full, enlarge it or have tenants delete snapshots; writes then resume. ' +
      'After an I/O error, repair the disk and restart the server.',
  },
  VolumeNotServed: {
    level: 'critical',
    minutes: 5,
    summary: 'An attached volume could not be opened again after a restart.',
    advice:
      'Look for `cannot be served` in the log. Usually its KMS key is disabled, its key store is disconnected or its grant was revoked. ' +
      'The tenant corrects that or detaches the volume; the server retries every minute.',
  },
  VolumeBackupStale: {
    level: 'critical',
    minutes: 60,
    summary: 'A volume or snapshot has not been backed up for more than a day.',
    advice:
      'Look for `not captured` in the log, and check that the repository is fast enough for the blocks that change in a day. ' +
      'The server retries every ten minutes.',
  },
  NoLeader: {
    level: 'critical',
    minutes: 1,
    summary: 'No node is known to lead, so rotations, deletions and other background work may have stopped.',
    advice:
      '`lockholm status` lists the nodes. A node can lead only if its clock is right and it can write to the database.',
  },
  JournalTruncated: {
    level: 'critical',
    minutes: 0,
    summary: 'Entries were removed from the end of the journal before this start.',
    advice:
      'If you have the files, stop the server and put them back. Otherwise find out who removed them, ' +
      'and compare the journal with your shipped copy.',
  },
  JournalTampered: {
    level: 'critical',
    minutes: 0,
    summary: 'Events were forged in the database, or removed from it, within the last seven days.',
    advice:
      'Find out who can write to the database. `lockholm audit tail --event JournalTampered` shows when it happened, ' +
      'and the table `lockholm.log_refused` has what was forged.',
  },
  RowsRefused: {
    level: 'critical',
    minutes: 0,
    summary: 'Rows of the database were put back or removed, so calls that need them fail.',
    advice:
      'Find out who can write to the database. `lockholm rows check` lists the rows, with the next steps.',
  },
  StateUnreadable: {
    level: 'critical',
    minutes: 5,
    summary: 'The state of HSMs, key stores and backups cannot be read, so their problems may be missed.',
    advice:
      'If an engine is unavailable, fix that first. Otherwise look in the log for a database error ' +
      'or a row that is not authentic, and check whether the machine is overloaded.',
  },
  BackupFailing: {
    level: 'critical',
    minutes: 5,
    summary: 'The backup repository cannot be written or pruned.',
    advice:
      'Check that its disk is mounted and has space, or that its bucket can be reached; `lockholm status` shows the reason. ' +
      'The server then catches up. ' +
      'While it cannot be written, new key material is refused and changes are in no backup.',
  },
  ...treeProblems,
  BackupStale: {
    level: 'warning',
    minutes: 30,
    summary: 'There is no backup of the last hour, or of the last 26 hours without a repository.',
    advice:
      'Set up backups as docs/operate/backup.md describes. If they are set up, check that their target is mounted and has space. ' +
      'If this disk fails, keys created since the last backup are lost, with all data under them.',
  },
  BackupIncomplete: {
    level: 'warning',
    minutes: 30,
    summary: 'The latest keys and users of an HSM cluster may be missing from the backup.',
    advice:
      '`lockholm status` shows why the cluster cannot be backed up. If it is locked, have its tenant unlock it.',
  },
  ReplicationAsynchronous: {
    level: 'warning',
    minutes: 30,
    summary: 'PostgreSQL replicates asynchronously, so a failover can lose keys and undo revocations.',
    advice: 'Set `synchronous_standby_names` on the primary, and fail over only to a synchronous standby.',
  },
  CommitsLost: {
    level: 'warning',
    minutes: 0,
    summary:
      'A loss of commits was accepted within the last seven days, so revoked rights may be valid again.',
    advice:
      '`lockholm audit tail --event LostCommitsAccepted` shows when. Have every tenant repeat the revocations ' +
      'and the disabling of keys from the time before the failover.',
  },
  NotPromoted: {
    level: 'warning',
    minutes: 30,
    summary: 'The server was restored and not promoted, so it writes no backup and runs no HSM or timer.',
    advice:
      'If it replaces a lost server, promote it as docs/operate/backup.md describes. If this is a drill, stop it when you are done.',
  },
  AccountsSuspended: {
    level: 'warning',
    minutes: 30,
    summary: 'Accounts are still suspended after a restore.',
    advice:
      'The restore may have brought back access that was revoked. Review and resume each account as docs/operate/backup.md describes.',
  },
  HsmUnavailable: {
    level: 'warning',
    minutes: 10,
    summary: 'An HSM is locked, halted, erased, unreachable, out of disk space or without its device.',
    advice:
      'Its cluster works as long as another HSM is active. `lockholm status` shows the cause and the command that fixes it.',
  },
  NodeLost: {
    level: 'warning',
    minutes: 5,
    summary: 'A node has stopped sending heartbeats without shutting down, so fewer nodes serve the calls.',
    advice:
      '`lockholm status` names its host and data folder. The problem ends when a node starts there, or after a day. ' +
      'If you have replaced the node under another host name, silence the alert until then.',
  },
  DiskLow: {
    level: 'warning',
    minutes: 10,
    summary: 'A disk has less than 10% and less than 50 GiB free.',
    advice:
      'Enlarge the disk before calls fail. `lockholm storage usage` shows the space that S3 uses. ' +
      'The journal grows without limit unless `journal-retention-days` is set. On nodes, raise `store-size` with the disk, and run `lockholm reload`.',
  },
  StoreSizeUnknown: {
    level: 'warning',
    minutes: 5,
    summary: 'The room in PostgreSQL is not known, so one account can fill it without a warning.',
    advice:
      "Set `store-size` on every node to the size of the database's disk, less the room for its write-ahead log.",
  },
  CertificateRejected: {
    level: 'warning',
    minutes: 5,
    summary: 'The files of the TLS certificate cannot be used, so the previous certificate stays in use.',
    advice:
      '`lockholm status` shows why. Correct the files before the next restart, because the previous certificate is only in memory.',
  },
  CertificateExpiring: {
    level: 'warning',
    minutes: 10,
    summary: 'The TLS certificate has less than 14 days and less than a quarter of its lifetime left.',
    advice:
      'Find out why it was not renewed, and replace the files of `tls-cert` and `tls-key`. No restart is needed.',
  },
  ClusterCertificateExpiring: {
    level: 'warning',
    minutes: 10,
    summary: 'The certificate of an HSM cluster, or of its CA, expires within 90 days.',
    advice:
      'Inform the tenant now. After that date, clients and key stores refuse to connect to the cluster. ' +
      'Its certificate cannot be replaced, so the tenant must re-encrypt its data under keys of a new cluster first.',
  },
  AuthenticationFailures: {
    level: 'warning',
    minutes: 0,
    summary: 'At least 50 requests failed authentication within a minute.',
    advice:
      '`lockholm audit tail --json --event AuthenticationFailed` shows their addresses and access keys. ' +
      'Correct the credentials or the clock of your own clients, and block other addresses. The problem ends after five quiet minutes.',
  },
  CallsThrottled: {
    level: 'warning',
    minutes: 5,
    summary: 'Calls of an account are throttled to save journal space.',
    advice:
      '`lockholm audit tail --json --event CallsThrottled` shows the callers. Stop the flood, ' +
      'or raise `journal-budget` if the calls are wanted.',
  },
  ErasureFailed: {
    level: 'warning',
    minutes: 15,
    summary: 'Deleted secrets may still be in the files of the database.',
    advice:
      'Stop other programs that read the database, and check that the disk has space for a copy of it. The server retries automatically.',
  },
  JobFailing: {
    level: 'warning',
    minutes: 15,
    summary: 'A background job, such as a rotation or a deletion, is failing.',
    advice: 'Look for `job-failed` in the log, and fix the cause. The server retries automatically.',
  },
  SettingsNotApproved: {
    level: 'warning',
    minutes: 15,
    summary: 'Some settings are not applied, because the custodians have not approved them.',
    advice:
      'Find out who changed them. Undo the change, or request it with `lockholm custodians settings`. ' +
      'Remove `init`: a server with custodians never applies it.',
  },
  SettingsDiffer: {
    level: 'warning',
    minutes: 15,
    summary: 'This node was started with other settings than those that all nodes share.',
    advice:
      'If its own values are right, run `lockholm reload` on it to apply them to all. Otherwise correct them. ' +
      'Restart each node that still reports this.',
  },
  ReviewsOverdue: {
    level: 'warning',
    minutes: 0,
    summary: 'Approved actions have awaited review for more than 30 days.',
    advice: 'List them with `lockholm review`, and have a reviewer who took no part sign a finding on each.',
  },
  ClockInDoubt: {
    level: 'warning',
    minutes: 5,
    summary: 'Scheduled deletions are paused, because the clock jumped.',
    advice:
      'Compare the clock with another one. If it is wrong, correct it. If it is right, run `lockholm clock acknowledge --yes`.',
  },
} as const satisfies Record<string, ProblemRow>;

export type ProblemKind = keyof typeof problemRows;
export const problemKinds = Object.keys(problemRows) as readonly ProblemKind[];

export interface Problem extends ProblemRow {
  readonly kind: ProblemKind;
  /** What was observed. It may name tenants and paths, except at level `unready`, where health checks show it. */
  readonly detail: string;
}
