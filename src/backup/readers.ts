/**
 * Reads a running server's own repository, to repair the server from it. api-process.ts opens the repository.
 *
 * Whoever can write to a repository can forge its files. Pass a recovery point through `openAuthentic` before
 * you trust it. `readRecords` checks an archive's hash only at its end, so commit nothing before then.
 */

// For the scrub: intact copies of single items, and checks of the repository's own files.

export type { BackupCopies, Finding, GoodCopies, RepairedFile, RequiredRow } from './copies/contract.ts';
export type { Captures } from './volumes/captures.ts';

// Finding and authenticating recovery points. Each is stored as an archive: records, and a summary.

export type { Archive } from './repository/archive.ts';
export { findNewestRecoveryPoint } from './repository/newest.ts';
export type { RecoveryPoint } from './repository/recovery-point.ts';
export { pointName, type Repository, requireRepository } from './repository/repository.ts';
export type { SealedSource } from './write/source.ts';
export { openAuthentic } from './write/verify-macs.ts';

// Reading a recovery point's rows and audit events, and the files that its rows name.

export { readRecords } from './repository/archive.ts';
export { readCopy } from './repository/copies.ts';
export { entriesOfRecord } from './repository/point-entries.ts';
export { rowOfRecord } from './repository/recovery-point.ts';
export { copyName } from './repository/repository.ts';
export { unnumberedIn } from './repository/unnumbered.ts';

// Comparing a database with the repository.

export { findNewestTheft, lacksTheft } from './restore/later-theft.ts';
export { behindText, hasPoint } from './write/rollback-check.ts';

// The only write: a database that has caught up claims the repository, which stops the former writer.

export { claimRepository, POSITION_LEAP } from './write/claim.ts';
