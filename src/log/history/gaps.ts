/** The record of the times from which the journal may lack events. */
import type { Gap } from '../../platform/audit/history.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import { settingTable } from '../../platform/database/table.ts';

const gapsTable = settingTable.as<{ readonly gaps: readonly Gap[] }>();
const ROW_ID = 'gaps';

/** Returns the latest gaps, oldest first. */
export const listGaps = async (rows: Pick<Rows, 'get'>): Promise<readonly Gap[]> =>
  (await rows.get(gapsTable, ROW_ID))?.value.gaps ?? [];
