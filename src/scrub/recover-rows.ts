/**
 * The operations behind `lockholm recover --rows`, which handle the rows that the scrub (the background task
 * that repairs damage) must not repair without the operator: docs/operations/recovery.md.
 *
 * The server refuses a row whose state contradicts the audit log, for example an old version or a missing
 * row. Such a row is not repaired automatically, because it may be the audit log that lost its last entries.
 * The operator has two options:
 * - Restore the backup's copy. This needs no approval, because it only restores the state in the audit log.
 * - Accept the row as it is, or mark a damaged row as lost. This can undo a revocation, so the custodians
 *   (the people who approve sensitive operations) must approve.
 *
 * If the database is corrupt, a row that seems missing may only be unreachable, and a restore would recover
 * it. In that case rows can be restored from the backup, but never accepted or marked as lost.
 */

import { hash } from 'node:crypto';
import { ACCEPTED_ROW, acceptedTable } from '@lockholm/audit-tree/operations/refused-rows';
import { INDEX_JOB } from '@lockholm/audit-tree/rebuild-indexes';
import { readPendingRestore } from '@lockholm/backup/api-process';
import { restoreCommand } from '@lockholm/backup/inspect';
import { count, flag, listOf, oneOf, structure, text } from '@lockholm/base/aws/operator-shapes';
import { ServiceError } from '@lockholm/base/errors';
import type { FreshRows, RefusedRow } from '@lockholm/platform/audit/fresh-rows/fresh-rows';
import { keyOf, stateOf } from '@lockholm/platform/audit/fresh-rows/state-map';
import { retryConflicts } from '@lockholm/platform/database/conflict';
import { ignoreCorruption, type Row, type RowRef } from '@lockholm/platform/database/contract';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import { schedule } from '@lockholm/platform/jobs/job-record';
import { copyEventTo } from '@lockholm/platform/service/custodians/copy-event';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';
import {
  type CorruptionParts,
  describeCorruption,
  reportAsCorruption,
  requireIntactStructure,
  requireNoCorruption,
} from './corruption.ts';
import type { Finding, ScrubRecords } from './records.ts';
import type { Repairer } from './repairer.ts';
import type { RowRepairs } from './rows.ts';

const MAX_LISTED = 1000;

export interface RecoveryParts extends CorruptionParts {
  /** The name of the database, if it is not in the data folder. A restore then needs an empty database. */
  readonly database: string | undefined;
  readonly freshRows: FreshRows;
  readonly rows: Rows;
  readonly records: ScrubRecords;
  readonly repairs: RowRepairs;
  readonly repairer: Pick<Repairer, 'repair' | 'noteRepair'>;
}

const digestInput = structure({ Digest: { type: 'string', max: 64 } });

const checked = structure(
  {
    Count: count,
    /**
     * The first 1,000 rows. A row is outdated (`old`), `missing`, or present although it should not exist
     * (`revived`). `damaged` means that the scrub found no good copy on its last attempt.
     */
    Rows: listOf(
      structure({
        Table: text,
        Id: text,
        Kind: oneOf('old', 'missing', 'revived', 'damaged'),
        InBackup: flag,
      }),
    ),
    /** Set if the repository could not be read, so that it may have rows that are not marked `InBackup`. */
    IsBackupUnavailable: flag,
    /** Names the damaged entries of the audit log that have no good copy. */
    LostEntries: listOf(text),
    /** Whether the audit log has lost its record of some rows, so that the list may be incomplete. */
    Incomplete: flag,
    /** Whether the server is in recovery mode, in which it serves only the operator until it is restarted. */
    RecoveryMode: flag,
    /** Whether `lockholm recover --keep` has kept this database, and waits for its rows to be accepted. */
    IsKept: flag,
    /** Identifies exactly these rows, in the states in which they were found. */
    Digest: text,
    /** The cause and the next step, if the database is corrupt. */
    Corruption: text,
    /**
     * The command that restores to an earlier TIME, or for a kept database, from the FORMER-REPOSITORY.
     * Present only for a single server with a backup repository.
     */
    RestoreCommand: text,
  },
  ['Corruption', 'RestoreCommand'],
);

export const recoveryOperations = (parts: RecoveryParts) => [
  checkRows(parts),
  putBackRows(parts),
  acceptRows(parts),
];

const checkRows = (parts: RecoveryParts) =>
  operatorOperation({
    name: 'CheckRows',
    input: structure({}),
    output: checked,
    readOnly: true,
    audit: [],
    async run() {
      const { refused, damaged, blocks, isIncomplete, digest, hasAny } = await findUnusable(parts).catch(
        reportAsCorruption(parts),
      );
      if (hasAny) await parts.store.verify().catch(ignoreCorruption);
      // The rows can be listed, and accepted, while the repository is unavailable.
      const copies = await findCopies(parts, { refused, damaged }).catch(() => undefined);
      if (!copies?.size) requireNoCorruption(parts);
      const corruption = describeCorruption(parts);
      const IsKept = await isDatabaseKept(parts);
      const RestoreCommand = adviseRestore(parts, IsKept);
      const all = [...refused, ...damaged.map((row) => ({ ...row, kind: 'damaged' as const }))];
      return {
        Count: all.length,
        Rows: all.slice(0, MAX_LISTED).map((row) => ({
          Table: row.table,
          Id: row.id,
          Kind: row.kind,
          InBackup: copies?.has(keyOf(row)) === true,
        })),
        IsBackupUnavailable: copies === undefined,
        LostEntries: blocks.map(({ name }) => name),
        Incomplete: isIncomplete,
        RecoveryMode: parts.freshRows.mode === 'recovery',
        IsKept,
        Digest: digest,
        ...(corruption !== undefined && { Corruption: corruption }),
        ...(RestoreCommand !== undefined && { RestoreCommand }),
      };
    },
  });

function adviseRestore({ settings, database }: RecoveryParts, isKept: boolean): string | undefined {
  // The settings of a kept database may name another repository by now.
  if (isKept) return restoreCommand({ ...settings, backup: 'REPOSITORY' });
  if (settings.backup === null || database !== undefined) return undefined;
  return restoreCommand(settings, { at: 'TIME' });
}

const putBackRows = (parts: RecoveryParts) =>
  operatorOperation({
    name: 'PutBackRows',
    input: digestInput,
    output: structure({ Count: count }),
    readOnly: false,
    audit: ['Digest'],
    async run({ Digest }) {
      const { freshRows, repairs, repairer } = parts;
      const copies = await findCopies(parts, await requireSame(parts, Digest));
      for (const { copy, found } of copies.values()) {
        const { table, id } = copy;
        // A corrupt database has its own alert, and may be unable to store this one.
        if (parts.store.damage() === undefined) await repairs.alertIfDeciding(copy);
        await repairs.write(copy, found, copy).catch(reportAsCorruption(parts));
        await repairer.noteRepair({ kind: 'row', table, id }, `row ${table} ${id}`);
      }
      await freshRows.compare();
      return { Count: copies.size };
    },
  });

const acceptRows = (parts: RecoveryParts) =>
  operatorOperation({
    name: 'AcceptRows',
    input: digestInput,
    output: structure({ Count: count }),
    readOnly: false,
    approval: {
      // Every tenant receives this description, so it must not name any row.
      async describe({ Digest }) {
        const { refused, damaged, blocks, isIncomplete } = await requireSame(parts, Digest);
        const effects = [
          `Accept the rows that contradict the journal: ${refused.length}, which "lockholm recover" lists under the digest ${Digest}.`,
          damaged.length > 0 && `Delete the damaged rows that have no good copy: ${damaged.length}.`,
          blocks.length > 0 && `Give up the damaged segments of the audit log: ${blocks.length}.`,
          isIncomplete && 'Accept that an unknown number of other rows may have been removed or put back.',
          'Access that was revoked may work again.',
        ];
        return { effects: effects.filter((effect) => effect !== false), accounts: 'all', boundTo: [] };
      },
    },
    audit: ['Digest'],
    async run({ Digest }, call) {
      const { freshRows, rows, records, repairer } = parts;
      await requireIntactStructure(parts);
      const { refused, damaged, blocks, isIncomplete } = await requireSame(parts, Digest);
      await copyEventTo('all', call, rows);
      // If the row that records acceptances is itself refused or damaged, it can be written only after this
      // acceptance.
      const isRecordUnusable = [...refused, ...damaged].some(
        ({ table, id }) => table === acceptedTable.name && id === ACCEPTED_ROW,
      );
      const record = async () =>
        acceptedTable.upsert(ACCEPTED_ROW, await rows.get(acceptedTable, ACCEPTED_ROW), { time: call.time });
      const rebuild = schedule({ id: 'all', kind: INDEX_JOB, due: call.time, payload: {} });
      await call.commit(joinChanges(rebuild, isRecordUnusable ? {} : await record()));
      await freshRows.accept(await markRowsLost(parts, { refused, damaged }, call.time));
      if (isRecordUnusable) await retryConflicts(async () => rows.commit(await record()));
      if (isIncomplete) freshRows.log.isIncomplete = false;
      await retryConflicts(freshRows.log.save);
      await repairer.repair(damaged.map(({ table, id }) => ({ kind: 'row', table, id })));
      for (const block of blocks)
        await records.setFinding(block.suspect, { ...block, state: 'loss-accepted' });
      return { Count: refused.length + damaged.length };
    },
  });

/**
 * Returns the rows that contradict the audit log, the damaged rows and log segments without a good copy, and
 * a digest of them all.
 */
async function findUnusable({ freshRows, records, repairs }: RecoveryParts) {
  await freshRows.holdIfIncomplete();
  const refused = await freshRows.compare();
  const { isIncomplete } = freshRows.log;
  const damaged: Row[] = [];
  const blocks: Finding[] = [];
  for await (const finding of records.findings()) {
    const { suspect, state } = finding;
    if (state !== 'lost' || damaged.length >= MAX_LISTED) continue;
    if (suspect.kind === 'log') blocks.push(finding);
    // If the audit log's hash (state) of a row is unknown, the scrub cannot repair the row even if a good
    // copy exists. So do not offer to delete it.
    if (suspect.kind !== 'row' || (await freshRows.stateInJournal(suspect)) === 'unknown') continue;
    const row = await repairs.readDamaged(suspect);
    if (row !== undefined) damaged.push(row);
  }
  const lost = [...damaged.map((row) => `${keyOf(row)} ${stateOf(row)}`), ...blocks.map(({ name }) => name)];
  const digest = hash('sha256', JSON.stringify([isIncomplete, refused, ...lost]), 'hex').slice(0, 32);
  return {
    refused,
    damaged,
    blocks,
    isIncomplete,
    digest,
    hasAny: isIncomplete || refused.length + lost.length > 0,
  };
}

/**
 * Returns the unusable rows. Throws RowsChangedException unless they are exactly those that `digest`
 * identifies.
 */
async function requireSame(parts: RecoveryParts, digest: string) {
  const found = await findUnusable(parts);
  if (found.digest === digest && found.hasAny) return found;
  throw new ServiceError(
    'RowsChangedException',
    'These are not the rows that are refused now. List them again with: lockholm recover',
  );
}

const isDatabaseKept = async ({ settings }: RecoveryParts): Promise<boolean> =>
  (await readPendingRestore(settings.data))?.store === 'kept';

/**
 * Returns the backup's copies whose state matches the audit log, by key. A copy is omitted if the stored row
 * is at least as new, because the stored row may be a change that only the database still has.
 *
 * Damaged rows are looked up again, and their copies need the same corroborating evidence as in the scrub.
 * Their findings may be outdated, for example if the audit log's row states were incomplete at the time.
 *
 * The refused rows of a kept database get no copies. That database also lacks the rows that the audit log
 * does not track, so a key would come back without the job that destroys it.
 */
async function findCopies(
  parts: RecoveryParts,
  { refused, damaged }: { readonly refused: readonly RefusedRow[]; readonly damaged: readonly Row[] },
) {
  const { freshRows, repairs } = parts;
  const replaceable = (await isDatabaseKept(parts)) ? [] : refused.filter(({ kind }) => kind !== 'revived');
  const wanted = [...replaceable.slice(0, MAX_LISTED), ...damaged];
  const stored = new Map(damaged.map((row) => [keyOf(row), row]));
  const copies = new Map<string, { readonly copy: Row; readonly found: Row | undefined }>();
  for (const [key, copy] of wanted.length === 0 ? [] : await repairs.lookUp(wanted)) {
    const found = stored.get(key) ?? (await freshRows.readUnchecked(copy));
    const isReplaceable = stored.has(key) || (found?.version ?? 0) < copy.version;
    if (isReplaceable && (await repairs.isCorroborated(copy, stored.get(key))))
      copies.set(key, { copy, found });
  }
  return copies;
}

/**
 * Marks rows as lost: deletes the damaged rows, and writes placeholders for damaged and missing rows if their
 * table defines one. Returns the states that the audit log must accept. Until it has accepted them, those
 * rows are refused, so an interruption grants no access.
 */
async function markRowsLost(
  { freshRows, repairs }: RecoveryParts,
  { refused, damaged }: { readonly refused: readonly RefusedRow[]; readonly damaged: readonly Row[] },
  now: number,
): Promise<readonly RefusedRow[]> {
  const asFound = ({ table, id }: RowRef, row: Row | undefined): RefusedRow => ({
    table,
    id,
    kind: row === undefined ? 'missing' : 'old',
    owner: undefined,
    found: { version: row?.version ?? 0, state: stateOf(row) },
  });
  const accepted: RefusedRow[] = [];
  for (const row of refused) {
    const placeholder = row.kind === 'missing' ? await repairs.placeholderFor(row, now) : undefined;
    if (placeholder !== undefined) await repairs.write(row, undefined, placeholder);
    accepted.push(placeholder === undefined ? row : asFound(row, placeholder));
  }
  for (const row of damaged) {
    const placeholder = await repairs.placeholderFor(row, now);
    await repairs.write(row, row, placeholder);
    if ((await freshRows.stateInJournal(row)) !== 'not-deciding') accepted.push(asFound(row, placeholder));
  }
  return accepted;
}
