/** Missing declarations are named, each with a command that works and makes the report more exact. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { registerCustody } from '../../src/cli/commands/custody/index.ts';
import { assumptionsOf } from '../../src/custody-report/evaluate/report/assumptions.ts';
import { missingOptions } from '../../src/custody-report/present/report/assumptions.ts';
import type { Declared } from '../../src/custody-report/sources/records/declarations.ts';
import { loadSettings } from '../../src/settings/settings.ts';
import { importing } from '../kms/importing.ts';
import { inThisProcess } from '../support/command-line.ts';
import { startKms, type TestKms } from '../support/kms.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { declare, type Given, reporterOf, withCredential } from './collected.ts';

let kms: TestKms;
before(async () => {
  kms = await startKms();
  await withCredential(kms);
});
after(() => kms.stop());
const { emptyKey, importInto } = importing(() => kms);

const asked = async (arn: string, given: Given) => {
  const report = await reporterOf(kms, given).about(arn);
  return { report, open: new Map(report.unknown.map((each) => [each.about, each])) };
};
/** Runs a suggested command on an empty settings file, and returns what it declares. */
async function declaredBy(command: string): Promise<readonly Declared[]> {
  const folder = await temporaryFolder();
  const config = join(folder.path, 'lockholm.yaml');
  const words = command.replace('=COUNTRY', '=DE').replaceAll("'", '').split(' ').slice(1);
  const { code, stderr } = await inThisProcess(registerCustody, [...words, '--config', config], {});
  assert.equal(code, 0, `${command}: ${stderr}`);
  const { facts } = loadSettings({ flags: { config }, env: {}, cwd: folder.path });
  await folder.remove();
  return facts;
}

test('each suggested command works, and resolves its assumption for the first name', async () => {
  const { KeyId } = await emptyKey();
  await importInto(KeyId, Buffer.alloc(32, 7));
  const given = { declared: [], machine: { listensBeyondHost: true } };
  const { open } = await asked(KeyId, given);
  assert.equal(open.size, 8, [...open.keys()].join());
  for (const [about, { declare: proposed, names }] of open) {
    const declared = await declaredBy(proposed);
    const left = (await asked(KeyId, { ...given, declared })).open.get(about)?.names ?? [];
    assert.ok(!left.includes(names[0] ?? ''), `${about}: ${proposed}`);
  }
});

test("suggested declarations assign the tenant's people to the tenant", async () => {
  const arn = (await kms.call('CreateKey')).KeyMetadata.Arn;
  const kinds = ['staff', 'service-account', 'root', 'seal-holder', 'build'];
  const declared = kinds.map((kind) => declare('party', { party: `a ${kind}`, kind, owner: 'operator' }));
  const { open } = await asked(arn, { declared });
  const [declaration] = await declaredBy(open.get('who the people are')?.declare ?? '');
  assert.deepEqual(declaration?.about, { party: 'NAME', kind: 'root-credential', owner: 'tenant' });
});

test("the row of an authority has a hint until each party's jurisdiction is declared", async () => {
  const arn = (await kms.call('CreateKey')).KeyMetadata.Arn;
  const { report, open } = await asked(arn, { declared: [] });
  const undeclared = report.subjects[0]?.rows.find(({ actor }) => actor.kind === 'authority');
  assert.equal(undeclared?.cells.M.text, 'alone');
  assert.match(undeclared?.hint ?? '', /declare it for each: lockholm custody declare --jurisdiction /);
  const parties =
    [...open.values()].find(({ declare: proposed }) => proposed.includes('--jurisdiction'))?.names ?? [];
  const declared = parties.map((party) =>
    declare('jurisdiction', {
      party,
      jurisdiction: ['tenant', 'root-credential'].includes(party) ? 'DE' : 'US',
    }),
  );
  declared.push(declare('provider', { party: 'root', host: 'this' }));
  const rows = (await asked(arn, { declared })).report.subjects[0]?.rows ?? [];
  const authorities = rows.filter(({ actor }) => actor.kind === 'authority');
  assert.deepEqual(
    authorities.map(({ actor, cells, hint }) => [actor.id, cells.M.text, hint]),
    [
      ['authority:US', 'alone', undefined],
      ['authority:DE', 'O.', undefined],
    ],
  );
});

test("the operator's jurisdiction is not asked for again because of an unnamed former administrator", () => {
  const jurisdictions = { about: 'who is under which jurisdiction', assumed: '', declare: '' };
  assert.deepEqual(missingOptions([{ ...jurisdictions, names: ['root'] }]), []);
  assert.deepEqual(missingOptions([{ ...jurisdictions, names: ['root', 'staff'] }]), [
    '--jurisdiction COUNTRY',
  ]);
});

test('an empty report has no assumptions', () => {
  assert.deepEqual(assumptionsOf([]), []);
});
