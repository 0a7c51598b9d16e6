/**
 * Outbox rows carry a MAC over their id and envelope (docs/formats/store.md). Without it, an attacker who can write the
 * database could put an event into the journal that never happened.
 */
import type { OutboxEvent, OutboxRow } from './contract.ts';
import type { MacFacts, RowAuthenticator } from './rows-contract.ts';

/** The input of the MAC. No table is named `outbox`, so no other row has the same input. */
export const outboxFacts = ({ id, envelope }: OutboxEvent): MacFacts => ({
  table: 'outbox',
  id,
  version: 1,
  content: envelope,
});

/** Adds the MAC to an event. Its copies are not included: each needs its own row. */
export async function outboxRow(
  { id, envelope, body }: OutboxEvent,
  authenticator: Pick<RowAuthenticator, 'authenticate'>,
): Promise<OutboxRow> {
  const [mac] = await authenticator.authenticate([outboxFacts({ id, envelope, body })]);
  if (mac === undefined) throw new Error(`no MAC was made for event ${id}`);
  return { id, envelope, body, mac };
}
