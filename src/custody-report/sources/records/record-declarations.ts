/**
 * Records the facts that the settings declare for the custody report, so that the report can also cover
 * earlier times.
 */

import { hostname } from 'node:os';
import { processUser } from '@lockholm/base/processes/process-user';
import { THIS } from '@lockholm/custody-rules/names';
import { DECLARATIONS_CHANGED } from '@lockholm/platform/audit/views/declarations';
import type { Rows, RowsChange } from '@lockholm/platform/database/rows-contract';
import { joinChanges } from '@lockholm/platform/database/table';
import { commitWithEvent, type EventParts, encodeServerEvent } from '@lockholm/platform/service/server-event';
import type { Settings } from '@lockholm/settings/settings';
import { changedDeclaration, suppliedIssuersOf } from './declarations.ts';
import { hostIdentity } from './host-identity.ts';

/**
 * Stores and logs the declared facts, the suppliers of the identity providers' keys, and the server's host
 * and user, unless they are the same as last time.
 *
 * In a high-availability cluster, `sharedWhile` is the commit condition that the shared settings are still
 * current. Nodes record their hosts elsewhere (custody-report/sources/records/node-hosts.ts).
 */
export async function recordDeclarations(
  parts: EventParts & { readonly rows: Rows },
  { data, facts, webIdentityKeys }: Pick<Settings, 'data' | 'facts' | 'webIdentityKeys'>,
  sharedWhile?: RowsChange,
): Promise<void> {
  const { rows, clock } = parts;
  const machine = sharedWhile
    ? { host: THIS, user: '' }
    : { host: hostname(), user: processUser(), identity: await hostIdentity(data) };
  const declaration = { facts, issuers: suppliedIssuersOf(webIdentityKeys), ...machine };
  const event = encodeServerEvent(parts, DECLARATIONS_CHANGED, { facts: facts.length });
  const change = await changedDeclaration(rows, clock.now(), declaration, event.id);
  if (change === undefined) return;
  await commitWithEvent(parts, event, () =>
    rows.commit({ ...joinChanges(change, sharedWhile ?? {}), event }),
  );
}
