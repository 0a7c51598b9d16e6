/** Makes an accepted loss of commits known to the operator and to every account: docs/formats/store-postgres.md. */

import { rootArn } from '../core/ids.ts';
import { accountTable } from '../platform/auth/accounts.ts';
import { retryConflicts } from '../platform/database/conflict.ts';
import type { Queryable } from '../platform/database/postgres/database.ts';
import type { Rows } from '../platform/database/rows-contract.ts';
import { scanAll } from '../platform/database/scan-all.ts';
import { settingTable } from '../platform/database/table.ts';
import { commitWithEvent, type EventParts, encodeServerEvent } from '../platform/service/server-event.ts';

const lossTable = settingTable.as<{ readonly commits: readonly string[]; readonly time: number }>();
const ROW_ID = 'lost-commits';
const EVENT = 'LostCommitsAccepted';

/** Returns when a loss was last accepted, in milliseconds since the epoch, or 0. */
export const lossAcceptedAt = async (rows: Rows): Promise<number> =>
  (await rows.get(lossTable, ROW_ID))?.value.time ?? 0;

/** Journals the losses that this or an interrupted start has accepted. Call it before the node listens. */
export async function recordAcceptedLoss(database: Queryable, rows: Rows, events: EventParts): Promise<void> {
  const [head] = await database.query<{ commits: string[] }>(
    'SELECT unrecorded::text[] AS commits FROM lockholm.head',
  );
  if (!head?.commits.length) return;
  const { commits } = head;
  await retryConflicts(async () => {
    const before = await rows.get(lossTable, ROW_ID);
    if (commits.every((commit) => before?.value.commits.includes(commit))) return;
    const copies = await Array.fromAsync(scanAll(rows, accountTable, ''), ({ value: { id } }) =>
      encodeServerEvent(events, EVENT, { commits }, [rootArn(id)], id),
    );
    const change = lossTable.upsert(ROW_ID, before, { commits, time: events.clock.now() });
    await commitWithEvent(events, { ...encodeServerEvent(events, EVENT, { commits }), copies }, (event) =>
      rows.commit({ ...change, event }),
    );
  });
  await database.query("UPDATE lockholm.head SET unrecorded = '{}' WHERE unrecorded <@ $1::uuid[]", [
    commits,
  ]);
}
