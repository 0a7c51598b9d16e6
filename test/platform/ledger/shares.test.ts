/** The parts outside the ledger that keep one account from taking what others need. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { setImmediate } from 'node:timers/promises';
import { MIB } from '../../../src/base/lru-cache.ts';
import { asParty } from '../../../src/base/scheduling/party.ts';
import type { CloudHsm } from '../../../src/cloudhsm/dependencies.ts';
import { AuditHeads } from '../../../src/cloudhsm/lifecycle/audit-heads.ts';
import { type BackupRecord, chargedBytesOf } from '../../../src/cloudhsm/model/backup.ts';
import type { StoredCluster } from '../../../src/cloudhsm/model/cluster.ts';
import { PART_BYTES, PartBudget } from '../../../src/platform/bucket/upload.ts';
import { EntrySums, entriesOf } from '../../../src/platform/database/charges.ts';
import type { RowsChange } from '../../../src/platform/database/rows-contract.ts';

test("one account's uploads to a bucket leave a quarter of the budget to others", async () => {
  const budget = new PartBudget(4 * PART_BYTES);
  const served: string[] = [];
  const parts = ['a', 'a', 'a', 'a (anonymous)', 'b'].map((party) =>
    asParty(party, () => budget.acquire()).finally(() => served.push(party)),
  );
  await setImmediate();
  assert.deepEqual(served, ['a', 'a', 'a', 'b']);
  for (const part of parts) (await part).shrinkTo(0);
});

test('accounts take turns at a spent budget for uploads, and memory is returned only once', async () => {
  const budget = new PartBudget(2 * PART_BYTES);
  const served: string[] = [];
  const acquire = (party: string) => asParty(party, () => budget.acquire()).finally(() => served.push(party));
  const [first, second] = [await acquire('x'), await acquire('y')];
  const waiting = ['a', 'a', 'a', 'b'].map(acquire);
  first.shrinkTo(1);
  await setImmediate();
  assert.deepEqual(served, ['x', 'y']);
  for (const bytes of [0, 0, PART_BYTES, 0]) first.shrinkTo(bytes);
  await setImmediate();
  assert.deepEqual(served, ['x', 'y', 'a']);
  await Promise.all(waiting.map(async (part) => (await part).shrinkTo(0)));
  assert.deepEqual(served, ['x', 'y', 'a', 'b', 'a', 'a']);
  second.shrinkTo(0);
});

const account = '111122223333';
const OWN_MACHINE = 'machine_a';

/** Returns the charge after a host has reported that the files of an HSM have grown from 1 MiB to 3.5 MiB. */
async function chargeOfGrowth(machine?: string) {
  const hsms = [{ id: 'hsm-a', state: 'ACTIVE', logBytes: MIB, machine }];
  const cluster = { id: 'row', value: { account, region: 'us-east-1', id: 'cluster-a', hsms } };
  const status = {
    identity: Buffer.alloc(1),
    fileBytes: 3.5 * MIB,
    audit: { sequence: 1, hash: 'a'.repeat(64) },
  };
  const changes: RowsChange[] = [];
  const parts = {
    host: { state: () => 'active', status: () => status },
    events: { commit: (change: RowsChange) => changes.push(change) },
    clock: { now: () => 0 },
  };
  await new AuditHeads().record(cluster as unknown as StoredCluster, parts as unknown as CloudHsm);
  const [charged] = new EntrySums(changes.flatMap(entriesOf)).entries;
  return [charged?.account, charged?.contentBytes];
}

test("the growth of an HSM's files is charged to its account, unless the machine is its own", async () => {
  assert.deepEqual(await chargeOfGrowth(), [account, 2 * MIB]);
  assert.deepEqual(await chargeOfGrowth(OWN_MACHINE), [account, -MIB]);
});

test("a backup on a tenant's own machine is free, and no stated size overflows the ledger", () => {
  const backup = {
    state: 'READY',
    elsewhere: OWN_MACHINE,
    content: { size: Number.MAX_SAFE_INTEGER },
  } as BackupRecord;
  assert.equal(chargedBytesOf(backup), 0);
  assert.equal(chargedBytesOf({ ...backup, machines: [OWN_MACHINE, 'other'] }), 2 ** 32);
});
