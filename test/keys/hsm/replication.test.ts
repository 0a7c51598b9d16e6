/** Replication under partitions, crashes and joins, in the simulation of ./simulation/. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { sample } from '../../support/random.ts';
import { conflicts, deleteKeyThroughB, membersOf, runConflict } from './simulation/scenarios.ts';
import { createInitialCluster, runSeed, Simulation, useSimulatedMachines } from './simulation/simulation.ts';

// Own process: it replaces functions of node:fs and node:tls, and the timers.

const SEEDS = sample(12);

const machines = useSimulatedMachines();
after(() => machines[Symbol.dispose]());
const initial = await createInitialCluster();
const start = () => Simulation.start(0, initial);

for (const [name, conflict] of Object.entries(conflicts))
  test(`after a partition, ${name}`, async () => {
    await using simulation = await start();
    await runConflict(simulation, conflict);
  });

test('the removal of a member wins over the identity that it records after joining', async () => {
  await using simulation = await start();
  const { cluster, clients } = simulation;
  const [a, b, c] = membersOf(simulation);
  const joining = await cluster.start('hsm-new');
  await clients.approve(b, joining);
  await cluster.deliverAll();
  for (const other of [b, c, joining]) cluster.partition(a, other);
  await clients.resetPassword(b, 'bob');
  cluster.reconnect();
  await cluster.deliverAll();
  assert.equal(joining.state, 'active');
  await clients.removeMember(a, joining.id);
  cluster.heal(a, b);
  await simulation.check();
  assert.equal(c.vault.get('member', joining.id), undefined);
});

test('a deleted key is erased on a member that its author cannot reach, even if the author is lost', async () => {
  for (const isRetired of [false, true]) {
    await using simulation = await start();
    assert.equal(await deleteKeyThroughB(simulation, isRetired), false);
  }
});

test('a member gets a revocation that its position has passed in an interrupted transfer', async () => {
  await using simulation = await start();
  const { cluster, clients } = simulation;
  const [a, b, c] = membersOf(simulation);
  // B and C will send each other all objects at once. A link stops reading while it has over 1 MiB to send.
  for (let id = 0; id < 20; id += 1) a.vault.put('export', String(id), { receipt: Buffer.alloc(100_000) });
  await clients.changePassword(a, 'bob');
  await cluster.deliverAll();
  for (const other of [a, b]) cluster.partition(c, other);
  await clients.resetPassword(b, 'alice');
  await clients.changePassword(b, 'bob');
  await cluster.deliverAll();
  // A replaces the first change of B, and so sends only the second. C crashes before it stores that of A.
  cluster.partition(a, b);
  await clients.changePassword(a, 'alice');
  c.writesUntilCrash = 2;
  cluster.heal(a, c);
  await cluster.deliverAll();
  assert.equal(c.state, 'crashed');
  cluster.retire(a);
  const restarted = await cluster.start(c.id, c.saved);
  assert.equal(restarted.vault.sequence(b.id), b.vault.sequence(b.id));
  assert.notDeepEqual(restarted.vault.get('user', 'alice'), b.vault.get('user', 'alice'));
  cluster.heal(b, restarted);
  await simulation.check();
  assert.deepEqual(restarted.vault.get('user', 'alice'), b.vault.get('user', 'alice'));
});

test('a backup has a key that another member has counted, and is still sending', async () => {
  await using simulation = await start();
  const { cluster, clients } = simulation;
  const [a, b] = membersOf(simulation);
  await cluster.deliverAll();
  await clients.generateKey(b);
  const { keys } = b.machine.describe();
  assert.equal(a.machine.describe().keys, keys - 1);
  const [backup] = await Promise.all([a.machine.backup(), cluster.deliverAll()]);
  assert.equal(backup.keys, keys);
});

test('a backup is made although a link fails meanwhile', async () => {
  await using simulation = await start();
  const { cluster } = simulation;
  const [a, b] = membersOf(simulation);
  await cluster.deliverAll();
  const made = a.machine.backup();
  cluster.partition(a, b);
  await cluster.deliverAll();
  assert.equal((await made).keys, a.machine.describe().keys);
});

test('random partitions, crashes, joins and changes violate no invariant', async () => {
  for (let seed = 1; seed <= SEEDS; seed += 1) await runSeed(seed, initial);
});
