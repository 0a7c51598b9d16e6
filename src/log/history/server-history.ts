/** Gives the parts of a running server its history, and compares theirs with it. */

import type { ServerJournal } from '../../platform/audit/contract.ts';
import { compareHistory, eventAt, type ServerHistory } from '../../platform/audit/history.ts';
import type { Rows } from '../../platform/database/rows-contract.ts';
import type { EventParts } from '../../platform/service/server-event.ts';
import { ensureIdentity } from '../identity.ts';
import { listGaps } from './gaps.ts';

export function serverHistory(
  rows: Rows,
  { journal, clock }: EventParts & { readonly journal: ServerJournal },
  confirmedSince: () => Promise<number>,
): ServerHistory {
  async function stored() {
    const [{ log }, gaps] = [await ensureIdentity(rows), await listGaps(rows)];
    await journal.catchUp();
    return { log, gaps, first: journal.first, size: journal.size, read: journal.read.bind(journal) };
  }
  return {
    async current() {
      const { log, gaps, size } = await stored();
      const logged = { size, event: await eventAt(size - 1, journal) };
      return { log, gaps: gaps.at(-1)?.number ?? 0, time: clock.now(), logged };
    },
    compare: async (history) => compareHistory(history, await stored()),
    confirmedSince,
  };
}
