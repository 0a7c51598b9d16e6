/**
 * The alerts about the audit log, its Merkle tree, the external witnesses that cosign the tree, and the
 * database rows that contradict the log.
 */

import type { Clock } from '@lockholm/base/clock';
import { DAY_MS } from '@lockholm/base/clock';
import { countedEntries } from '@lockholm/base/text/counted';
import type { FreshRows } from '@lockholm/platform/audit/fresh-rows/fresh-rows';
import { witnessName } from '@lockholm/platform/audit/log-tree';
import type { Audit } from '@lockholm/platform/audit/open-audit';
import type { ApiProcessRows } from '@lockholm/platform/database/rows-contract';
import type { Problems } from '@lockholm/platform/service/problems';
import { listed } from '@lockholm/platform/service/problems';
import { type Gap, listGaps } from './history/gaps.ts';
import type { serveAuditLogReads } from './journal-token.ts';
import { findTampering } from './tampering.ts';
import type { ServerTree, TreeStatus } from './tree/tree.ts';

export interface WatchedLog {
  readonly clock: Clock;
  readonly rows: ApiProcessRows;
  readonly audit: Pick<Audit, 'missingEntries' | 'journal'>;
  readonly freshRows: FreshRows;
  readonly tree: ServerTree;
  /** The operation that reads the audit log. Present if the log is not in the data folder. */
  readonly journalOperation: Awaited<ReturnType<typeof serveAuditLogReads>> | undefined;
}

interface LogState {
  readonly tree: TreeStatus;
  readonly tampering: string | undefined;
  readonly lastGap: Gap | undefined;
}

export const logProblems: Problems<WatchedLog, LogState> = {
  read: async ({ tree, rows }) => ({
    tree: await tree.status(),
    tampering: await findTampering(rows),
    lastGap: (await listGaps(rows)).at(-1),
  }),
  kinds: {
    StartedOnRefusedRows: {
      alert: 'RecoveryMode',
      level: 'unready',
      minutes: 0,
      summary:
        'The server started with database rows that contradict the audit log, so it accepts only operator commands.',
      advice: 'Run `lockholm recover` and follow its steps, then restart the server.',
      detect: ({ freshRows }) =>
        freshRows.mode === 'recovery' ? 'rows of the database contradict the audit log' : undefined,
    },
    AuditLogTruncated: {
      alert: 'AuditLogAltered',
      level: 'critical',
      minutes: 0,
      summary: 'Entries were removed from the end of the audit log before this start.',
      advice:
        'If you have the files, stop the server and put them back. Otherwise find out who removed them, ' +
        'and compare the audit log with your external copy.',
      detect: ({ audit }) => (audit.missingEntries > 0 ? countedEntries(audit.missingEntries) : undefined),
    },
    AuditLogTampered: {
      alert: 'AuditLogAltered',
      level: 'critical',
      minutes: 0,
      summary: 'Events were forged in the database, or removed from it, within the last seven days.',
      advice:
        'Find out who can write to the database. `lockholm audit tail --event JournalTampered` shows when it happened, ' +
        'and the file `journal/refused` or the table `lockholm.log_refused` has what was forged.',
      detect: ({ clock, audit }) => inLastWeek(clock, audit.journal.tamperedAt),
    },
    RowsRefused: {
      level: 'critical',
      minutes: 0,
      summary:
        'Rows of the database that affect authorization were changed, rolled back or removed outside Lockholm.',
      advice:
        'Find out who can write to the database, and check its disk. `lockholm admin scrub --report` lists the repaired rows. ' +
        'If a row was not repaired, calls that need it fail, and `lockholm recover` gives the next steps. When you know the cause, run `lockholm admin scrub --acknowledge`.',
      detect: ({ freshRows: { refused, mode } }, state) =>
        refused.size > 0 || mode === 'recovery' ? `${refused.size} found so far` : state?.tampering,
    },
    CheckpointFailing: {
      level: 'critical',
      minutes: 5,
      summary:
        'Audit log checkpoints are not being signed, so later changes to the log could not be detected.',
      advice:
        'If `lockholm status` shows a full disk or an outage, fix that. Otherwise run `lockholm audit verify`. If the audit log or the database was changed or rolled back, treat it as an intrusion. ' +
        'Restore a backup, or accept the audit log as it is with `lockholm recover`.',
      detect: (_, state) => state?.tree.problem,
    },
    WitnessDisagrees: {
      alert: 'AuditLogAltered',
      level: 'critical',
      minutes: 0,
      summary: 'A witness claims to have cosigned a log that this one does not extend.',
      advice:
        'Either the log was rolled back or rewritten, or the witness is wrong. Run `lockholm audit verify` with a checkpoint ' +
        'that you saved, and ask the other witnesses. If it was rolled back, revoked access works again: restore a backup, ' +
        'or accept the loss with `lockholm recover`.',
      detect: (_, stored) => witnessProblems(stored, true),
    },
    WitnessFailing: {
      level: 'warning',
      minutes: 15,
      summary: 'A witness is not cosigning the checkpoints. Approved actions may be refused.',
      advice:
        'Check its URL and key. After a restore, give it the new key from `lockholm audit checkpoint`. ' +
        'The server retries each minute.',
      detect: (_, stored) => witnessProblems(stored, false),
    },
    AuditLogGap: {
      level: 'warning',
      minutes: 0,
      summary: 'Within the last day the database lost events, and perhaps objects.',
      advice:
        '`lockholm audit verify` shows the times. Have tenants check the objects that they wrote or deleted then. ' +
        'If there was no failover, find out who can write to the database. A synchronous standby prevents such losses.',
      detect: ({ clock }, state) => {
        const { to = 0 } = state?.lastGap ?? {};
        return to > clock.now() - DAY_MS ? `last at ${new Date(to).toISOString()}` : undefined;
      },
    },
  },
};

const inLastWeek = (clock: Clock, time = 0) =>
  time > clock.now() - 7 * DAY_MS ? `last at ${new Date(time).toISOString()}` : undefined;

const witnessProblems = (stored: LogState | undefined, isDisagreement: boolean) =>
  listed(
    (stored?.tree.checkpoint?.witnesses ?? [])
      .filter(({ problem, disagrees = false }) => problem !== undefined && disagrees === isDisagreement)
      .map(({ key, problem }) => `${witnessName(key)}: ${problem}`),
  );
