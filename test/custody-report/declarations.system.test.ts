/** Tests who could have taken a copy, by the declarations of that time. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { hostname } from 'node:os';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { after, before, test } from 'node:test';
import { unpackReport } from '../../src/custody-report/format/packed.ts';
import type {
  Declaration,
  Declared,
  DeclaredSince,
} from '../../src/custody-report/sources/records/declarations.ts';
import { changedDeclaration, declarationsIn } from '../../src/custody-report/sources/records/declarations.ts';
import { alone, both } from '../custody-rules/verdicts.ts';
import { lockholm } from '../support/command-line.ts';
import { startKms, type TestKms } from '../support/kms.ts';
import { startServer } from '../support/server.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { backupAt, declare, HOST, machine, reporterOf, withCredential } from './collected.ts';
import { assertAlone, reportedCells } from './running.ts';

let kms: TestKms;
before(async () => {
  kms = await startKms();
  await withCredential(kms);
});
after(() => kms.stop());

const rootIs = (party: string) => [
  declare('party', { party, kind: 'root', owner: 'operator' }),
  declare('root', { party, host: HOST }),
];
const then = (from: number, facts: Declaration['facts']): DeclaredSince => ({
  from,
  event: '',
  facts,
  host: HOST,
  user: machine.user,
});

test('a former root is reported as a former administrator, with the period of exposure', async () => {
  const arn = (await kms.call('CreateKey')).KeyMetadata.Arn;
  const made = kms.clock.time;
  const ann = rootIs('ann');
  const bob = [...rootIs('bob'), declare('jurisdiction', { party: 'bob', jurisdiction: 'DE' })];
  const history = [then(made - 5, ann), then(made + 10, bob)];
  const given = { declared: bob, sources: { declarations: async () => history } };
  const [found] = (await reporterOf(kms, given).about(arn)).subjects;
  const exposed = found?.exposed.filter(({ party }) => party === 'ann' || party === 'bob');
  const iso = (time: number) => new Date(time).toISOString();
  assert.deepEqual(
    exposed?.map(({ party, from, to }) => [party, from, to]),
    [
      ['ann', iso(made), iso(made + 10)],
      ['bob', iso(made + 10), undefined],
    ],
  );
  const row = (id: string) => found?.rows.find(({ actor }) => actor.id === id);
  assert.deepEqual([row('ann')?.actor.kind, row('ann')?.cells.M.text], ['former-administrator', 'not known']);
  assert.equal(row('bob')?.cells.M.text, 'alone');
  assert.ok(!row('operator-as-one')?.actor.parties.includes('ann'));
});

test('a current root is not a former administrator, even if its owner is undeclared', async () => {
  const arn = (await kms.call('CreateKey')).KeyMetadata.Arn;
  const bob = [declare('root', { party: 'bob', host: HOST })];
  const declared = [...bob, declare('jurisdiction', { party: 'bob', jurisdiction: 'DE' })];
  const given = { declared, sources: { declarations: async () => [then(1, bob), then(2, declared)] } };
  const [found] = (await reporterOf(kms, given).about(arn)).subjects;
  const row = (id: string) => found?.rows.find(({ actor }) => actor.id === id)?.actor;
  assert.equal(row('bob')?.kind, 'party');
  assert.ok(row('operator-as-one')?.parties.includes('bob'), 'so it counts as the operator’s');
});

test('a former holder of the seal still counts as one, regardless of later declarations', async () => {
  const arn = (await kms.call('CreateKey')).KeyMetadata.Arn;
  const staff = [declare('party', { party: 'ann', kind: 'staff', owner: 'operator' })];
  const holder = declare('holder', { party: 'ann', secret: 'seal' });
  const keeps = async (history: readonly DeclaredSince[]) => {
    const given = { declared: staff, sources: { declarations: async () => history } };
    const [found] = (await reporterOf(kms, given).about(arn)).subjects;
    return found?.facts.some(
      (fact) => fact.fact === 'holder' && fact.party === 'ann' && fact.secret === 'seal',
    );
  };
  assert.equal(await keeps([then(1, [...staff, holder]), then(2, staff)]), true);
  assert.equal(await keeps([then(1, staff)]), false);
});

test('former holders of shares can still rebuild the seal, by the quorum of their time', async () => {
  const arn = (await kms.call('CreateKey')).KeyMetadata.Arn;
  const split = (...holders: string[]) => [
    ...holders.map((party) => declare('share', { party, secret: 'seal' })),
    declare('quorum', { secret: 'seal', k: String(holders.length) }),
  ];
  const declared = split('cem', 'dan', 'eve');
  const sources = { declarations: async () => [then(1, split('ann', 'bob')), then(2, declared)] };
  const backups = [backupAt(kms.clock.time)];
  const [found] = (await reporterOf(kms, { declared, sources, backups }).about(arn)).subjects;
  const ways = found?.rows.find(({ actor }) => actor.id === 'attacker-with-backup')?.cells.M.ways ?? [];
  assert.ok(ways.some(({ needs }) => needs.flatMap(({ of }) => of).join() === 'ann,bob'));
});

test('facts about the time before the first record are marked as assumed', async () => {
  const arn = (await kms.call('CreateKey')).KeyMetadata.Arn;
  const ann = rootIs('ann');
  const given = { declared: ann, sources: { declarations: async () => [then(kms.clock.time + 10, ann)] } };
  const [found] = (await reporterOf(kms, given).about(arn)).subjects;
  const facts = found?.facts.filter(
    (fact) => fact.fact === 'ever' && fact.party === 'ann' && fact.material === found.lineage[0]?.material,
  );
  assert.deepEqual(
    facts?.map(({ basis }) => basis.basis),
    ['assumed', 'recorded'],
  );
  assert.equal(found?.exposed.filter(({ party }) => party === 'ann').length, 1, 'shown as one time');
});

test('a declaration is recorded, in time order, if it differs from the previous one', async () => {
  const { rows } = kms;
  const put = async (now: number, facts: Declaration['facts']) => {
    const change = await changedDeclaration(
      rows,
      now,
      { facts, host: HOST, user: machine.user },
      `entry ${now}`,
    );
    if (change !== undefined) await rows.commit(change);
  };
  await put(10, rootIs('ann'));
  await put(20, rootIs('ann'));
  // The clock was set back.
  await put(5, rootIs('bob'));
  const found = await declarationsIn(rows);
  assert.deepEqual(
    found.map(({ from, facts }) => [from, facts[0]?.about.party]),
    [
      [10, 'ann'],
      [11, 'bob'],
    ],
  );
});

test('a restart with different facts keeps the parties declared earlier', async () => {
  const folder = await temporaryFolder();
  const data = join(folder.path, 'data');
  const config = join(folder.path, 'lockholm.yaml');
  const by = { 'declared-by': 'A', 'declared-at': '2026-11-24' };
  const serve = async (party: string, refusesRows = false) => {
    const root = { fact: 'root', party, host: hostname(), ...by };
    await writeFile(config, JSON.stringify({ facts: [root] }));
    return startServer({ data, args: ['--config', config], refusesRows });
  };
  try {
    await (await serve('ann')).stop();
    let server = await serve('bob');
    try {
      const { stdout } = await lockholm(['audit', 'tail', '--json', '--data', data]);
      assert.match(stdout, /DeclarationsChanged/);
      const report = await lockholm(['custody', 'report', '--json', '--data', data]);
      const { declaredBefore, declared } = unpackReport(JSON.parse(report.stdout));
      assert.deepEqual(
        [...declaredBefore.flatMap(({ facts }) => facts), ...declared.map(({ fact }) => fact)],
        [`root(ann, ${hostname()})`, `root(bob, ${hostname()})`],
      );
      // An attacker who can write to the database cannot remove her from the report unnoticed, not even by
      // changing the list of entries.
      await server.stop();
      const db = new DatabaseSync(join(data, 'lockholm.db'));
      db.exec("DELETE FROM row WHERE id = (SELECT min(id) FROM row WHERE tbl = 'declaration')");
      const list = "DELETE FROM row WHERE tbl = 'derived' AND id = 'views/root'";
      assert.equal(db.prepare(list).run().changes, 1);
      db.close();
      server = await serve('bob', true);
      const condition = ['--fail-if', 'provider only-through'];
      const check = await lockholm(['custody', 'report', '--json', ...condition, '--data', data]);
      assert.match(unpackReport(JSON.parse(check.stdout)).warnings.join(), /are missing from the database/);
      assert.equal(check.code, 1);
      assert.match(check.stderr, /Some subjects could not be evaluated/);
    } finally {
      await server.stop();
    }
  } finally {
    await folder.remove();
  }
});

/** As somebody writes it into the settings, about a machine that is called kms-1. */
const declaredTo = async (...declared: readonly Declared[]) => {
  const arn = (await kms.call('CreateKey')).KeyMetadata.Arn;
  const report = await reporterOf(kms, { declared }).about(arn);
  const [found] = report.subjects;
  const cells = (id: string) => reportedCells(found, [id])[0];
  return { cells, warnings: report.warnings, found };
};
const hoster = declare('party', { party: 'Hoster', kind: 'host-provider', owner: 'Hoster' });

test('a declaration about an unknown machine applies to this one, with a warning at the top', async () => {
  for (const host of [HOST, 'this']) {
    const { cells, warnings } = await declaredTo(hoster, declare('provider', { party: 'Hoster', host }));
    assert.deepEqual([cells('Hoster'), warnings], [both(alone), []]);
  }
  const { cells, warnings, found } = await declaredTo(
    hoster,
    declare('provider', { party: 'Hoster', host: 'vm-7' }),
    declare('root', { party: 'Example', host: 'vm-7' }),
  );
  assert.deepEqual(cells('Hoster'), both(alone));
  assert.deepEqual(cells('operator-as-one'), both(alone), 'the operator’s root is there all the same');
  assert.match(warnings.join(), /provider\(Hoster, vm-7\).*no machine vm-7.*called kms-1, or this/);
  assertAlone(found, 'M', 'Hoster');
});

test('an unknown name in a declaration is interpreted as the worst case', async () => {
  for (const [fact, about, worst] of [
    ['account', { user: 'lokholm' }, { user: machine.user }],
    ['holder', { secret: 'Seal' }, { secret: 'seal' }],
    ['reader', { place: 'data' }, { place: 'data-folder' }],
  ] as const) {
    const { found, warnings } = await declaredTo(hoster, declare(fact, { party: 'Hoster', ...about }));
    const counted = found?.facts.find((each) => each.fact === fact && each.party === 'Hoster');
    assert.deepEqual({ ...counted, ...worst }, counted, fact);
    assert.equal(warnings.length, 1, fact);
  }
  const owned = await declaredTo(
    declare('party', { party: 'Bob', kind: 'root', owner: 'Operations' }),
    declare('root', { party: 'Bob', host: HOST }),
  );
  const operator = owned.found?.rows.find(({ actor }) => actor.id === 'operator-as-one')?.actor;
  assert.ok(operator?.parties.includes('Bob'), 'nobody declared who Operations is');
});

test('a declaration does not override facts that the server observed', async () => {
  const seal = { path: '/stick/seal', isThere: true, inDataFolder: false };
  const over = { place: 'seal-file', kind: 'seal', until: '2026-01-01' };
  const declared = [
    declare('place', over),
    declare('chooses', { party: 'release', process: 'engine', mode: 'tenant' }),
  ];
  const arn = (await kms.call('CreateKey')).KeyMetadata.Arn;
  const { subjects, warnings } = await reporterOf(kms, { declared, machine: { seal } }).about(arn);
  assert.deepEqual(reportedCells(subjects[0], ['staff', 'attacker-with-disk']), [both(alone), both(alone)]);
  assert.match(warnings.join(), /seal-file is still where it was/);
  const chooses = subjects[0]?.facts.filter((fact) => fact.fact === 'chooses' && fact.process === 'engine');
  assert.ok(chooses?.some((fact) => 'party' in fact && fact.party === 'root'));
});

test('a share without a declared quorum counts as the whole seal', async () => {
  const arn = (await kms.call('CreateKey')).KeyMetadata.Arn;
  const declared = [declare('share', { party: 'ann', secret: 'seal' })];
  const backups = [backupAt(kms.clock.time)];
  const [found] = (await reporterOf(kms, { declared, backups }).about(arn)).subjects;
  const ways = found?.rows.find(({ actor }) => actor.id === 'attacker-with-backup')?.cells.M.ways ?? [];
  assert.ok(ways.some(({ needs }) => needs.length === 1 && needs[0]?.of.includes('ann')));
});

test('a former holder of a share without a quorum still has the whole seal', async () => {
  const arn = (await kms.call('CreateKey')).KeyMetadata.Arn;
  const history = [then(1, [declare('share', { party: 'ann', secret: 'seal' })]), then(2, [])];
  const given = { sources: { declarations: async () => history }, backups: [backupAt(kms.clock.time)] };
  const [found] = (await reporterOf(kms, given).about(arn)).subjects;
  const ways = found?.rows.find(({ actor }) => actor.id === 'attacker-with-backup')?.cells.M.ways ?? [];
  assert.ok(ways.some(({ needs }) => needs.length === 1 && needs[0]?.of.includes('ann')));
});

test('of two nodes that record the same declaration at once, one conflicts', async () => {
  const { rows } = kms;
  const declaration = { facts: rootIs('cleo'), host: HOST, user: machine.user };
  const [first, second] = await Promise.all(
    [100, 101].map((now) => changedDeclaration(rows, now, declaration, `entry ${now}`)),
  );
  await rows.commit(first ?? assert.fail());
  await assert.rejects(rows.commit(second ?? assert.fail()), { code: 'conflict' });
});
