/** The simulation of replication, with members that run the real code of 0.5.0. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { skipWithoutEarlierCommit } from '../../support/earlier-release.ts';
import { requirePrograms, skipFile } from '../../support/programs.ts';
import { Violation } from './simulation/invariants.ts';
import { currentRelease, loadEarlierRelease } from './simulation/release.ts';
import { conflicts, deleteKeyThroughB, membersOf, runConflict } from './simulation/scenarios.ts';
import { createInitialCluster, runSeed, Simulation, useSimulatedMachines } from './simulation/simulation.ts';

await requirePrograms('git', 'tar');
await skipFile(skipWithoutEarlierCommit());

const MIXED_SEEDS = 8;

const earlier = await loadEarlierRelease();
const machines = useSimulatedMachines();
after(() => machines[Symbol.dispose]());
const initial = await createInitialCluster(earlier);

test('in 0.5.0, a partition undoes each kind of revocation', async () => {
  for (const [name, conflict] of Object.entries(conflicts)) {
    await using simulation = await Simulation.start(0, initial, [earlier]);
    await assert.rejects(runConflict(simulation, conflict), { invariant: 'revocation' }, name);
  }
});

test('in 0.5.0, a deleted key stays on a member that its author did not reach', async () => {
  await using simulation = await Simulation.start(0, initial, [earlier]);
  await assert.rejects(deleteKeyThroughB(simulation, true), /the key \w+ was revoked, but is valid on hsm-c/);
});

test('random seeds find both faults of 0.5.0', async () => {
  const missing = new Set([/the user \w+ was revoked/, /the key \w+ was revoked/]);
  for (let seed = 1; missing.size > 0; seed += 1) {
    assert.ok(seed <= 100, `not found: ${[...missing].join(', ')}`);
    await runSeed(seed, initial, [earlier]).catch((error: unknown) => {
      if (!(error instanceof Violation)) throw error;
      for (const fault of missing) if (fault.test(error.message)) missing.delete(fault);
    });
  }
});

test('a deletion on an upgraded member wins over password changes on a member that runs 0.5.0', async () => {
  await using simulation = await Simulation.start(0, initial, [currentRelease, earlier, earlier]);
  const { cluster, clients } = simulation;
  const [a, b, c] = membersOf(simulation);
  for (const other of [a, b]) cluster.partition(c, other);
  await clients.deleteUser(a, 'alice');
  await cluster.deliverAll();
  for (let count = 0; count < 5; count += 1) await clients.changePassword(c, 'alice');
  for (const other of [a, b]) cluster.heal(c, other);
  await simulation.check();
  for (const { vault } of [a, b, c]) assert.equal(vault.get('user', 'alice'), undefined);
});

test('a deletion passes between members on 0.5.0 and upgraded ones, in both directions', async () => {
  for (const releases of [
    [earlier, earlier, currentRelease],
    [earlier, currentRelease, earlier],
  ]) {
    await using simulation = await Simulation.start(0, initial, releases);
    assert.equal(await deleteKeyThroughB(simulation, true), false);
  }
});

test('a cluster with members on 0.5.0 converges, through upgrades and downgrades', async () => {
  for (let seed = 1; seed <= MIXED_SEEDS; seed += 1) await runSeed(seed, initial, [earlier, currentRelease]);
});
