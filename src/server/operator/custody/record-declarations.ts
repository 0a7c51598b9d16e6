/** Records the declarations of the settings when a server starts with them. */

import { hostname } from 'node:os';
import { processUser } from '../../../base/processes/process-user.ts';
import { THIS } from '../../custody/collect/declared.ts';
import { changedDeclaration, type Declared } from '../../custody/records/declarations.ts';
import { DECLARATIONS_CHANGED } from '../../platform/audit/views/declarations.ts';
import type { Rows, RowsChange } from '../../platform/database/rows-contract.ts';
import { joinChanges } from '../../platform/database/table.ts';
import { commitWithEvent, type EventParts, encodeServerEvent } from '../../platform/service/server-event.ts';

/**
 * Stores and journals the declared facts, the host and the user, unless they are the same as last time. Nodes
 * pass the condition under which `facts` are current, and record their hosts elsewhere
 * (server/custody/collect/node-hosts.ts).
 */
export async function recordDeclarations(
  parts: EventParts & { readonly rows: Rows },
  facts: readonly Declared[],
  sharedWhile?: RowsChange,
): Promise<void> {
  const { rows, clock } = parts;
  const declaration = sharedWhile
    ? { facts, host: THIS, user: '' }
    : { facts, host: hostname(), user: processUser() };
  const event = encodeServerEvent(parts, DECLARATIONS_CHANGED, { facts: facts.length });
  const change = await changedDeclaration(rows, clock.now(), declaration, event.id);
  if (change === undefined) return;
  await commitWithEvent(parts, event, () =>
    rows.commit({ ...joinChanges(change, sharedWhile ?? {}), event }),
  );
}
