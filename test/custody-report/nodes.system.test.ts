/** The report of several nodes on PostgreSQL: their hosts, the database's administrator, and its history. */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { DAY_MS } from '../../src/base/clock.ts';
import { sealRemediation } from '../../src/custody-report/evaluate/advise/seal-remediation.ts';
import type { Declared } from '../../src/custody-report/sources/records/declarations.ts';
import { recordNodeHost, withNodes } from '../../src/custody-report/sources/records/node-hosts.ts';
import type { NodeHost } from '../../src/custody-report/sources/sources.ts';
import { factsOfKind, isAttacker } from '../../src/custody-rules/facts.ts';
import { People } from '../../src/custody-rules/people.ts';
import { both, needs } from '../custody-rules/verdicts.ts';
import { importing } from '../kms/importing.ts';
import { temporaryRows } from '../platform/database/temporary.ts';
import { startKms } from '../support/kms.ts';
import { commandOnly, declare, HOST, machine, reporterOf, withCredential } from './collected.ts';
import { reportedCells } from './running.ts';

const byQuorum = {
  ...machine.seal,
  isThere: false,
  inDataFolder: false,
  needsQuorum: true,
};

async function setUp(t: TestContext, own = machine) {
  const kms = await startKms();
  t.after(() => kms.stop());
  await withCredential(kms);
  const join = (host: Partial<NodeHost>, generation = 1) =>
    recordNodeHost(kms.rows, { ...own, ...host }, generation, kms.clock.time);
  await join({});
  const { Arn } = (await kms.call('CreateKey')).KeyMetadata;
  async function report(more: readonly Declared[] = [], generation = 1) {
    const declared = [...commandOnly, ...more];
    const sources = {
      machine: () => withNodes(own, kms.rows, generation),
      declarations: async () => [{ from: 0, event: '', facts: declared, host: 'this', user: '' }],
    };
    const { subjects, warnings, custodians } = await reporterOf(kms, { declared, sources }).about(Arn);
    const subject = subjects[0] ?? assert.fail();
    const { facts, notes } = subject;
    const roots = factsOfKind(facts, 'root').filter(({ party }) => !isAttacker(party));
    return {
      subject,
      facts,
      warnings,
      custodians,
      notes: notes.join('\n'),
      roots: roots.map(({ party, host }) => `${party}@${host}`).sort(),
    };
  }
  return { kms, Arn, join, report };
}

test('the administrator of the database counts although none is declared, and needs the seal', async (t) => {
  const { report } = await setUp(t);
  const { subject, notes } = await report();
  assert.deepEqual(reportedCells(subject, ['database-provider']), [both(needs('seal holder'))]);
  assert.match(notes, /undo a revocation by putting back the rows and the audit log together/);
  const declared = await report([
    declare('party', { party: 'dba', kind: 'database-provider', owner: 'dba' }),
    declare('holder', { party: 'dba', secret: 'seal' }),
  ]);
  assert.equal(reportedCells(declared.subject, ['dba'])[0]?.material, 'alone');
});

test('destroyed material is in the history of the database until its declared retention has passed', async (t) => {
  const { kms, Arn, report } = await setUp(t);
  await kms.call('ScheduleKeyDeletion', { KeyId: Arn, PendingWindowInDays: 7 });
  const { pass, runJobs } = importing(() => kms);
  await pass(8);
  await runJobs();
  const isRecoverable = async (...declared: readonly Declared[]) => {
    const { subject, notes } = await report(declared);
    const isStored = subject.lineage[0]?.inBackups.includes('database');
    assert.equal(/recoverable with the seal from the database’s history/.test(notes), isStored);
    return isStored;
  };
  const retention = (days: string, place = 'database') => declare('retention', { place, days });
  kms.clock.time += 29 * DAY_MS;
  assert.equal(await isRecoverable(retention('30')), true);
  kms.clock.time += 2 * DAY_MS;
  assert.equal(await isRecoverable(retention('30')), false);
  assert.equal(await isRecoverable(retention('30'), retention('90')), true);
  assert.equal(await isRecoverable(retention('30', 'data-folder')), true);
  assert.equal(
    await isRecoverable(declare('place', { place: 'database', kind: 'backup', until: '2020-01-01' })),
    true,
  );
  assert.equal(await isRecoverable(), true);
});

test('a declaration for one host does not hold for the hosts of other nodes', async (t) => {
  const { join, report } = await setUp(t);
  await join({ host: 'kms-2' });
  const root = (party: string, host: string) => declare('root', { party, host });
  assert.deepEqual((await report([root('ana', HOST)])).roots, [`ana@${HOST}`, 'root@kms-2']);
  const each = await report([root('ana', HOST), root('ben', 'kms-2')]);
  assert.deepEqual([each.roots, each.warnings], [[`ana@${HOST}`, 'ben@kms-2'], []]);
  assert.deepEqual((await report([root('ana', 'this'), root('ben', 'kms-2')])).roots, [
    `ana@${HOST}`,
    'ana@kms-2',
    'ben@kms-2',
  ]);

  const cloud = [declare('provider', { party: 'cloud', host: 'this' })];
  const { subject } = await report([...cloud, root('ana', 'kms-2')]);
  assert.equal(reportedCells(subject, ['cloud'])[0]?.material, 'alone');
});

test('many hosts that no declaration names add no facts', async (t) => {
  const { join, report } = await setUp(t);
  const before = (await report()).facts.length;
  for (let i = 0; i < 20; i++) await join({ host: `pod-${i}` });
  assert.equal((await report()).facts.length, before);
});

test('the weakest seal of any node counts until the seal is rotated', async (t) => {
  const { join, report } = await setUp(t, { ...machine, seal: byQuorum });
  const isInClear = async (generation: number) =>
    factsOfKind((await report([], generation)).facts, 'stored').some(({ secret }) => secret === 'seal');
  assert.equal(await isInClear(1), false);
  await join({ host: 'kms-2', seal: machine.seal });
  assert.equal(await isInClear(1), true);
  await join({}, 2);
  assert.equal(await isInClear(2), false);
});

test('the notes on the seal cover the slots of every node', async (t) => {
  const { join, report } = await setUp(t, { ...machine, seal: { ...byQuorum, heldSlots: ['quorum-1'] } });
  await join({ host: 'kms-2', seal: { ...byQuorum, heldSlots: ['pkcs11-1'] } });
  const notes = (await report()).custodians.join('\n');
  assert.match(notes, /a share of the seal or a credential that unseals the server could act together/);
});

test('the advice on the seal is for the weakest node', async (t) => {
  const own = {
    ...machine,
    seal: { ...machine.seal, slots: ['quorum-1'], earlierSealSteps: ['Move the earlier seals.'] },
  };
  const { kms, join } = await setUp(t, own);
  const steps = async () =>
    sealRemediation(await withNodes(own, kms.rows, 1), new People([]), [], {}).steps.join(' ');
  assert.match(await steps(), /^Move the earlier seals\. On several nodes/);
  await join({ host: 'kms-2', seal: machine.seal });
  assert.match(await steps(), /^lockholm seal remove file/);
});

test('a node counts the database even without the rows of hosts', async (t) => {
  const rows = await temporaryRows(t);
  assert.equal((await withNodes(machine, rows, 1)).nodes, undefined);
  assert.equal((await withNodes(machine, rows, 1, true)).nodes?.since, 0);
});
