/**
 * Completes a page of the custody report with the parts that concern the whole server: the state of the audit
 * log, the backups, the operator's declarations about people and machines, the assumptions made in their
 * absence, and reference costs.
 */

import { leafHash } from '@lockholm/audit-verifier/log/entry';
import { toIsoTime } from '@lockholm/custody-rules/basis';
import { type Fact, factText } from '@lockholm/custody-rules/facts';
import type { DeclarationsEntry } from '@lockholm/platform/audit/views/declarations';
import { type Collector, declaredFacts } from '../collect/index.ts';
import { backupExists, type KnownBackup } from '../collect/state.ts';
import {
  allPrices,
  assumptionsOf,
  classicCosts,
  type ReporterParts,
  reviewSafeguards,
} from '../evaluate/index.ts';
import { type Omitted, REPORT_FORMAT, REPORT_VERSION, type ReportPage } from '../evaluate/results.ts';
import { custodianNotes } from '../present/index.ts';
import { describeLog } from './checkpoint.ts';

export async function assemblePage(
  parts: ReporterParts,
  collector: Collector,
  { subjects, omitted, warnings }: Pick<ReportPage, 'subjects' | 'omitted' | 'warnings'>,
): Promise<ReportPage> {
  const { journal, now } = parts;
  const { machine, history, backups } = collector;
  await journal.catchUp();
  // The journal is the audit log's storage layer, so this is the number of audit log entries.
  const entries = journal.size;
  const log = await describeLog(parts.tree);
  return {
    format: REPORT_FORMAT,
    version: REPORT_VERSION,
    validAt: {
      time: toIsoTime(now()),
      journalEntries: entries,
      logHead: await headOf(journal, entries),
      ...(log.checkpoint && { checkpoint: log.checkpoint }),
    },
    host: machine.host,
    endpoint: machine.endpoint,
    stopped: parts.isStopped === true,
    warnings: [...warnings, ...log.warnings],
    custodians: custodianNotes(await reviewSafeguards(collector, parts)),
    subjects,
    backups: backupsOf(backups),
    omitted,
    declared: [...declaredFacts(parts.declared).map(declaredOf), ...backups.flatMap(declaredDeletion)],
    declaredBefore: history.slice(0, -1).map(({ from, facts }, i) => ({
      from: toIsoTime(from),
      to: toIsoTime(history[i + 1]?.from ?? from),
      facts: declaredFacts(facts).map(factText),
    })),
    unknown: assumptionsOf(
      [...new Set(subjects.map(({ facts }) => facts))].map((facts) => ({ at: toIsoTime(now()), facts })),
    ),
    cost: { figures: classicCosts(), prices: allPrices },
  };
}

/** Returns the leaf hash of the audit log's last entry in hexadecimal, or '' if the log is empty. */
async function headOf(journal: ReporterParts['journal'], entries: number): Promise<string> {
  if (entries === 0) return '';
  for await (const { envelope } of journal.read(entries - 1)) return leafHash(envelope).toString('hex');
  return '';
}

/**
 * Lists a backup deleted with `--gone` as a declaration, because the only evidence is the operator's word.
 */
const declaredDeletion = ({ id, deleted }: KnownBackup): ReportPage['declared'] =>
  deleted?.how === 'declared'
    ? [
        {
          fact: `backup ${id} is gone, with every copy of it`,
          by: 'the operator',
          at: toIsoTime(deleted.time),
        },
      ]
    : [];

/** Sorts existing backups first, by creation time, so that packed.ts can store them as ranges. */
const backupsOf = (backups: readonly KnownBackup[]): ReportPage['backups'] =>
  backups
    .toSorted((a, b) => Number(!backupExists(a)) - Number(!backupExists(b)) || a.created - b.created)
    .map(({ id, path, created, deleted }) => ({
      id,
      path,
      created: toIsoTime(created),
      ...(deleted === undefined ? {} : { deleted: toIsoTime(deleted.time) }),
    }));

/**
 * Returns the report's entry for declarations that are missing from the database. They make every answer
 * incomplete, because a person named in them may still have the seal.
 */
export const missingOf = ({ id, time }: DeclarationsEntry): Omitted => ({
  name: `declarations of ${toIsoTime(time)}`,
  reason:
    id === undefined
      ? `Declarations from before ${toIsoTime(time)} may be missing from the database: the audit log has no entries of that time any more, and the list of them is gone. This report may omit people who could have taken a copy then.`
      : `The declarations of ${toIsoTime(time)} are missing from the database, although the audit log records them (entry ${id}): they were deleted, or the database is older than the audit log. This report omits people who could have taken a copy then.`,
  empty: false,
});

const declaredOf = (fact: Fact): ReportPage['declared'][number] => ({
  fact: factText(fact),
  ...(fact.basis.basis === 'declared' ? { by: fact.basis.by, at: fact.basis.at } : { by: '', at: '' }),
});
