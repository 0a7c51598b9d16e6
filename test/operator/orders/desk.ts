/**
 * Legal orders without a server: real rows and archives, and a service whose only resources are a note and a
 * secret.
 */
import { dirname } from 'node:path';
import { after } from 'node:test';
import { ensureIdentity } from '../../../src/audit-tree/identity.ts';
import { createIdentity, recipientOf } from '../../../src/base/crypto/age.ts';
import { assertDefined, HOME_REGION } from '../../../src/base/ids.ts';
import { archivesInFolder } from '../../../src/operator/orders/archive-store.ts';
import { ordersSubsystem } from '../../../src/operator/orders/index.ts';
import type { OrderParts } from '../../../src/operator/orders/parts.ts';
import {
  itemsOf,
  type Order,
  type OrderJob,
  orderTable,
  requireOrder,
} from '../../../src/operator/orders/records.ts';
import type { EventFacts } from '../../../src/platform/audit/contract.ts';
import { accountTable } from '../../../src/platform/auth/accounts.ts';
import { openRows } from '../../../src/platform/database/rows.ts';
import { actionTable } from '../../../src/platform/service/custodians/actions.ts';
import { RULES_ROW, rulesTable } from '../../../src/platform/service/custodians/rules.ts';
import { ACCOUNT } from '../../platform/audit/sample.ts';
import { HmacAuthenticator } from '../../platform/database/hmac-authenticator.ts';
import { temporaryStore } from '../../platform/database/temporary.ts';
import { jobContext, newCall } from '../../support/calls.ts';
import { withFaults } from '../../support/faults.ts';
import { overwriteRow } from '../../support/rows.ts';

export const NOW = Date.parse('2027-01-01');
export const arnOf = (resource: string) => `arn:aws:notes:${HOME_REGION}:${ACCOUNT}:${resource}`;
export const RULES = { actions: { disclose: {} }, maxNoticeDelayDays: 30 };
const Recipient = await recipientOf(await createIdentity());

const { store, file, destroy } = await temporaryStore();
after(destroy);
export const rows = await openRows(store, new HmacAuthenticator());
await overwriteRow(rows, accountTable.name, ACCOUNT, { id: ACCOUNT });

export const setRules = (rules: object) => overwriteRow(rows, rulesTable.name, RULES_ROW, { rules });

export async function openDesk() {
  await setRules(RULES);
  const statement = { id: 'action', log: (await ensureIdentity(rows)).log };
  await overwriteRow(rows, actionTable.name, statement.id, { statement, accounts: [] });
  const note = {
    exists: true,
    size: 4,
    protection: { by: 'service' } as object,
    items: () => [{ name: '', version: '1', size: note.size, protection: note.protection }],
    async *read(): AsyncGenerator<Uint8Array> {
      yield Buffer.from('text');
    },
  };
  const resources = [
    { arn: () => arnOf('note/'), find: () => (note.exists ? {} : undefined), disclosure: note },
    { arn: () => arnOf('secret/'), find: () => ({}), disclosure: { withheld: 'It is a key.' } },
  ];
  const events: string[] = [];
  const parts = {
    rows: withFaults(rows, { commit: ({ event: _, ...change }) => rows.commit(change) }),
    archives: archivesInFolder(dirname(file)),
    services: [{ definition: { resources } }],
    keys: {
      obstacle: async () => undefined,
      decrypt: async () => ({ plaintext: Buffer.from('plain'), keyArn: 'key' }),
    },
    clock: { now: () => NOW },
    encodeEvent: (facts: EventFacts) => facts,
    journal: { append: async ({ name }: EventFacts) => events.push(name) },
    progress: new Map(),
    wakeJobs: () => undefined,
  } as unknown as OrderParts;

  async function call(name: string, input: object) {
    const operation = ordersSubsystem.operatorOperations(parts).find((each) => each.name === name);
    const facts = {
      ...newCall({ time: NOW, commit: (change) => rows.commit(change) }),
      approved: { statement },
    };
    return assertDefined(operation, name).run(input, facts, null);
  }

  async function open(input: object = {}) {
    const terms = {
      AccountId: ACCOUNT,
      Authority: 'Court',
      Jurisdiction: 'Jurisdiction',
      Basis: 'Basis',
      DocumentHash: 'ff',
    };
    const given = { ...terms, Recipient, Scope: [arnOf('note/a')], ...input };
    const { OrderId: id } = (await call('OpenOrder', given)) as { OrderId: string };
    const read = async () => (await requireOrder(rows, id)).value;
    return {
      id,
      read,
      items: () => Array.fromAsync(itemsOf(rows, id), ({ value }) => value),
      call: (name: string, more: object = {}) => call(name, { OrderId: id, ...more }),
      overwrite: async (change: Partial<Order>) =>
        overwriteRow(rows, orderTable.name, id, { ...(await read()), ...change }),
      run: async (job: OrderJob, now = NOW) =>
        ordersSubsystem.jobs(parts)[job]?.run({ id, kind: job, due: now, payload: {} }, jobContext(now)),
      hasArchive: () => parts.archives.has({ order: id, attempt: 1 }),
    };
  }

  async function approve(input: object = {}) {
    const order = await open(input);
    await order.call('ProduceOrder');
    return order;
  }
  return { parts, note, events, call, open, approve };
}
