/**
 * Records that database rows which affect authorization were changed outside the server and then repaired. A
 * repair removes the damage, but not the attacker who may have caused it, so the alert lasts until the
 * operator acknowledges it. The record is itself checked against the audit log, so removing or changing it
 * raises the same alert.
 */

import { isoTime, structure, text } from '@lockholm/base/aws/operator-shapes';
import { retryConflicts } from '@lockholm/platform/database/conflict';
import type { RowRef, TableName } from '@lockholm/platform/database/contract';
import { ignoreDamage } from '@lockholm/platform/database/damage';
import type { Rows } from '@lockholm/platform/database/rows-contract';
import { settingTable } from '@lockholm/platform/database/table';
import { operatorOperation } from '@lockholm/platform/service/operator/operation';

interface Tampering {
  readonly tables: readonly TableName[];
  /** The time of the last repair, in milliseconds since the epoch. */
  readonly time: number;
}

const tamperingTable = settingTable.as<Tampering>();
const TAMPERING_ROW = 'repaired-rows';

/**
 * Records that a row was tampered with. Call it before the repair, so that a crash cannot leave a repair
 * without an alert.
 */
export async function recordTampering(rows: Rows, { table, id }: RowRef, time: number): Promise<void> {
  // If the record itself is damaged, it raises the alert both before and after its repair.
  if (table === tamperingTable.name && id === TAMPERING_ROW) return;
  await retryConflicts(async () => {
    const last = await rows.get(tamperingTable, TAMPERING_ROW);
    const tables = [...new Set(last?.value.tables).add(table)];
    await rows.commit(tamperingTable.upsert(TAMPERING_ROW, last, { tables, time }));
  }).catch(ignoreDamage);
}

const describe = ({ tables, time }: Tampering): string =>
  `rows of ${tables.join(', ')} were changed outside Lockholm and repaired, last at ${isoTime(time)}`;

/** Describes the repairs that the operator has not acknowledged, if there are any. */
export const findTampering = (rows: Rows): Promise<string | undefined> =>
  rows.get(tamperingTable, TAMPERING_ROW).then(
    (found) => found && describe(found.value),
    (error: unknown) => ignoreDamage(error) ?? 'the record of repaired rows was changed',
  );

/** Ends the alert. `Acknowledged` describes the repairs, and is absent if there were none. */
export const acknowledgeRepairs = (rows: Rows) =>
  operatorOperation({
    name: 'AcknowledgeRepairs',
    input: structure({}),
    output: structure({ Acknowledged: text }, ['Acknowledged']),
    readOnly: false,
    audit: [],
    async run(_, call) {
      const found = await rows.get(tamperingTable, TAMPERING_ROW);
      if (found === undefined) return {};
      await call.commit(tamperingTable.delete(found));
      return { Acknowledged: describe(found.value) };
    },
  });
