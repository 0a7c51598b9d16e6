/**
 * Chooses between the settings that a server has saved in its database (settings/saved.ts), and those in the
 * configuration file from which `lockholm init --restore` starts:
 * docs/reference/backup.md#the-restored-settings.
 *
 * The saved values are read from the database that was restored, or that has survived. A new node needs them
 * as much as a restored server, because it prunes the backup by its own `backup-days` once it leads.
 */

import { isDeepStrictEqual } from 'node:util';
import { type PendingRestore, rowOfProof, verifyRestored } from '@lockholm/backup/restore';
import { messageOf } from '@lockholm/base/errors';
import { assertDefined } from '@lockholm/base/ids';
import { unpadded } from '@lockholm/base/text/printable';
import type { FindShares } from '@lockholm/keys/seal/offline-unseal';
import type { Row } from '@lockholm/platform/database/contract';
import { readUnverifiedRows } from '@lockholm/platform/database/inspect';
import { decodeRow } from '@lockholm/platform/database/row-content';
import { decodeState, domainRow } from '@lockholm/seal-rotation/domain-keys/state-row';
import { withAuthenticator } from '@lockholm/server/key-host/command-engines';
import { openCommandKeys } from '@lockholm/server/key-host/commands';
import {
  findLongerPeriods,
  isLongerRetention,
  isRetention,
  pickRetentionPeriods,
  type RetentionPeriods,
  type SavedSetting,
  type SavedValues,
  savedSettings,
  writtenValue,
} from '@lockholm/settings/saved';
import { SAVED_SETTINGS_ROW, savedSettingsTable } from '@lockholm/settings/saved-row';
import type { Settings } from '@lockholm/settings/settings';
import { EXIT_FAILURE, Failure } from '../terminal/failure.ts';
import { print, printNotice, quoteForShell } from '../terminal/output.ts';
import { type RestorePlan, readEarlierRestore } from './plan.ts';

/** A setting whose saved value is not the planned one. Both values are as in the configuration file. */
interface Difference {
  readonly row: SavedSetting;
  readonly saved: unknown;
  readonly planned: unknown;
}

/**
 * Returns the plan with the saved values that the server must get, and prints each setting that differs. The
 * data MUST have been restored. Rejects with Failure if a value is needed, and cannot be verified.
 */
export async function chooseSavedSettings(plan: RestorePlan, findShares: FindShares): Promise<RestorePlan> {
  const { config, layout, source, readable } = plan;
  const isOwnFile = config === layout.settings;
  if (isOwnFile && source === 'survived') return plan;
  const pending = await readEarlierRestore(readable.data);
  // An attacker who has the seal can compute any MAC.
  const isTrusted = !pending?.isStolen && !pending?.predatesTheft;
  // Erasure is permanent, and a forged longer period only delays it. After a rollback, the configuration file
  // may be newer than the saved values.
  const isSafe = ({ row, saved, planned }: Difference): boolean =>
    isRetention(row)
      ? isLongerRetention(row.key, saved, planned) || (isTrusted && pending?.newestPoint !== null)
      : isTrusted;
  // This machine's own file is the operator's latest word, except on values that another node may have set.
  const isTaken = ({ row }: Difference): boolean =>
    !(row.key in plan.changes) && (!isOwnFile || (row.isShared && readable.store !== null));
  try {
    const restored = await findRow(readable, { table: savedSettingsTable.name, id: SAVED_SETTINGS_ROW });
    const later = pending?.laterSettings && rowOfProof(pending.laterSettings);
    const stored = [restored, later].filter((row) => row !== undefined);
    if (stored.length === 0) {
      print(`The server has not saved its settings, as before release 0.10, so all come from ${config}.`);
      return plan;
    }
    const values = afterRollback(valuesOf(restored), valuesOf(later));
    const differences = findDifferences(values, plan.settings);
    const taken = differences.filter((each) => isTaken(each) && isSafe(each));
    if (isTrusted && taken.length > 0) await verify(stored, pending, readable, findShares);
    if (!isOwnFile) printLaterChanges(valuesOf(restored), valuesOf(later));
    if (differences.length > 0) {
      print(
        isTrusted
          ? 'These settings differ:'
          : 'These settings differ, and the backup’s are not trusted, except for longer retention periods:',
      );
      for (const each of differences) print(`  ${describeDifference(each, taken.includes(each), plan)}`);
    }
    const parsed = taken.map(({ row, saved }) => [row.name, parseSaved(row, saved)]);
    return {
      ...plan,
      saved: Object.fromEntries(taken.map(({ row, saved }) => [row.key, saved])),
      // The systemd unit depends on some of them, such as the timeouts of a shutdown.
      settings: { ...plan.settings, ...Object.fromEntries(parsed) },
    };
  } catch (error) {
    const problem = `The server’s saved settings cannot be used. ${messageOf(error).replace(/\.$/, '')}.`;
    if (!isOwnFile && isTrusted)
      throw new Failure(
        `${problem}\nCorrect that, and repeat the command. Or install the recovery folder’s copy, check its retention periods and access settings, which may be outdated, and then repeat the command:\n` +
          `  install -D -m 600 ${quoteForShell(config)} ${quoteForShell(layout.settings)}`,
        EXIT_FAILURE,
        error,
      );
    printNotice(`${problem}\nAll settings come from ${config}.`);
    return plan;
  }
}

/**
 * For `lockholm backup restore`, which writes no configuration file: names the settings that control access
 * or erase data, and whose saved values differ from `settings`. The values are not verified.
 */
export async function showChangedProtections(settings: Settings): Promise<void> {
  try {
    const lines = findDifferences(await readSavedValues(settings), settings)
      .filter(({ row }) => row.needsApproval)
      .map(
        ({ row, saved, planned }) =>
          `  ${row.key}: ${describeValue(saved, planned)} in the backup, but ${describeValue(planned, saved)} here`,
      );
    if (lines.length > 0)
      printNotice(
        `Check these settings before you start the restored server. It cannot be promoted with a shorter retention period. The backup’s values are not verified.\n${lines.join('\n')}`,
      );
  } catch (error) {
    printNotice(`The server’s saved settings cannot be compared: ${messageOf(error)}`);
  }
}

/** Returns the restored server's retention periods that are longer than those of `settings`. */
export async function findLongerSavedPeriods(settings: Settings): Promise<RetentionPeriods> {
  // `showChangedProtections` reports a failure.
  return findLongerPeriods(await readSavedValues(settings).catch(() => ({})), settings);
}

/**
 * Returns the values of the restored time, with the later facts and any longer retention period. A rollback
 * undoes all other changes, because it may be meant to undo an intruder's.
 */
function afterRollback(restored: SavedValues, later: SavedValues): SavedValues {
  const longer = Object.entries(pickRetentionPeriods(later)).filter(
    ([key, days]) => !(key in restored) || isLongerRetention(key, days, restored[key]),
  );
  return { ...restored, ...Object.fromEntries(longer), ...('facts' in later && { facts: later.facts }) };
}

function printLaterChanges(restored: SavedValues, later: SavedValues): void {
  const changed = savedSettings.filter(
    ({ key }) => key in restored && key in later && !isDeepStrictEqual(restored[key], later[key]),
  );
  if (changed.length === 0) return;
  print('Of the settings that a backup includes, these changed after the restored time:');
  for (const { key } of changed) {
    const [before, after] = [restored[key], later[key]];
    print(`  ${key}: ${describeValue(before, after)} then, ${describeValue(after, before)} later`);
  }
  print('Of these changes, only those to the facts and longer retention periods are kept.');
}

const valuesOf = (row: Row | undefined): SavedValues => (row ? decodeRow<SavedValues>(row).value : {});

const readSavedValues = async (settings: Settings): Promise<SavedValues> =>
  valuesOf(await findRow(settings, { table: savedSettingsTable.name, id: SAVED_SETTINGS_ROW }));

const findRow = async (
  settings: Settings,
  { table, id }: Pick<Row, 'table' | 'id'>,
): Promise<Row | undefined> => (await readUnverifiedRows(settings, table)).find((row) => row.id === id);

/**
 * Compares the settings that are restored from the backup, and ignores all other saved values. Throws if a
 * value is invalid.
 */
function findDifferences(values: SavedValues, settings: Settings): readonly Difference[] {
  return savedSettings
    .filter(({ key }) => key in values)
    .map((row) => ({
      row,
      saved: writtenValue(row, parseSaved(row, values[row.key])),
      planned: writtenValue(row, settings[row.name]),
    }))
    .filter(({ saved, planned }) => !isDeepStrictEqual(saved, planned));
}

function parseSaved({ key, parse }: SavedSetting, value: unknown): unknown {
  try {
    return parse(value, '/');
  } catch (cause) {
    // The parser's message may quote the value, which is not verified yet.
    throw new Error(`The value of ${key} is not valid`, { cause });
  }
}

/**
 * Rejects unless the rows are authentic. After a restore, the archives must be authentic too. An earlier state
 * of a row also has a valid MAC, so an attacker who can write to the repository could substitute it.
 */
async function verify(
  rows: readonly Row[],
  pending: PendingRestore | undefined,
  settings: Settings,
  findShares: FindShares,
): Promise<void> {
  const { blob } = decodeState(assertDefined(await findRow(settings, domainRow), 'domain state'));
  using keys = await openCommandKeys(settings, findShares, 'The seal must verify them');
  if (!(await keys.backend.opensDomainState(blob)))
    throw new Error('The seal does not decrypt this database');
  await withAuthenticator(keys, blob, async (authenticator) => {
    if (pending !== undefined) await verifyRestored(pending, authenticator);
    if ((await authenticator.verify(rows)).includes(false)) throw new Error('They are damaged or forged');
  });
}

/** Returns a line such as `backup-days: 90 from the backup, not 7 from /media/safe/lockholm.yaml`. */
function describeDifference(
  { row: { key }, saved, planned }: Difference,
  isTaken: boolean,
  { config, changes, source }: RestorePlan,
): string {
  const ofServer = `${describeValue(saved, planned)} from the ${source === 'survived' ? 'database' : 'backup'}`;
  const ofPlan = `${describeValue(planned, saved)} from ${key in changes ? `--${key}` : config}`;
  return isTaken ? `${key}: ${ofServer}, not ${ofPlan}` : `${key}: ${ofPlan}, not ${ofServer}`;
}

/** Quotes a value. In a list of records, such as the facts, it only counts the items that `other` has too. */
function describeValue(value: unknown, other: unknown): string {
  const quote = (part: unknown): string => unpadded(JSON.stringify(part));
  if (!Array.isArray(value) || !Array.isArray(other) || typeof value[0] !== 'object') return quote(value);
  const own = value.filter((item) => !other.some((each) => isDeepStrictEqual(item, each)));
  return own.length === value.length
    ? quote(own)
    : `${quote(own)} and ${value.length - own.length} common items`;
}
