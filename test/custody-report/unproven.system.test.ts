/** Histories and copies that rule out a "No". */
import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { after, test } from 'node:test';
import { DAY_MS } from '../../src/base/clock.ts';
import { rootArn } from '../../src/base/ids.ts';
import type { Declared } from '../../src/custody-report/sources/records/declarations.ts';
import { declarationsFor } from '../../src/custody-report/sources/tenant/declarations.ts';
import { toIsoTime } from '../../src/custody-rules/basis.ts';
import { recordExport } from '../../src/kms/model/export-receipts.ts';
import { confirmDeclarations } from '../../src/operator/custody/confirm-declarations.ts';
import { ISSUED, UNKNOWN_HOLDER } from '../../src/platform/audit/views/deliveries.ts';
import { RESTORE_ROW, restoreTable } from '../../src/platform/auth/suspension/restore-record.ts';
import { importing, plain } from '../kms/importing.ts';
import { newCall } from '../support/calls.ts';
import { ACCOUNT, type CallOptions, OTHER_ACCOUNT, startKms } from '../support/kms.ts';
import { deleteRow, overwriteRow } from '../support/rows.ts';
import { backupAt, declare, type Given, HOST, machine, reporterOf, withCredential } from './collected.ts';

const kms = await startKms();
after(() => kms.stop());
const newKey = async (): Promise<string> => (await kms.call('CreateKey')).KeyMetadata.Arn;
const level = async (who: string, key: string, given: Given = {}) =>
  (await reporterOf(kms, given).ask(who, key)).level;

const importingAs = (options: CallOptions) =>
  importing(() => ({
    ...kms,
    call: (name, input) => kms.call(name, input, options),
  }));

test('a key counts as usable by the users of another key with the same material', async () => {
  const { emptyKey, importInto } = importing(() => kms);
  const spec = { KeySpec: 'HMAC_256', KeyUsage: 'GENERATE_VERIFY_MAC' };
  const key = (await emptyKey(spec)).Arn;
  const twin = (await emptyKey(spec)).Arn;
  const bytes = randomBytes(32);
  for (const each of [key, twin]) await importInto(each, bytes);
  const declared = (await reporterOf(kms).about(key)).subjects[0]?.facts.flatMap((fact) =>
    fact.fact === 'came' ? declare('sole', { party: 'tenant', material: fact.material }) : [],
  );
  assert.ok(declared);
  assert.equal(await level(OTHER_ACCOUNT, key, { declared }), 'no');
  await kms.call('CreateGrant', {
    KeyId: twin,
    GranteePrincipal: rootArn(OTHER_ACCOUNT),
    Operations: ['GenerateMac'],
  });
  const signed = { Message: plain, MacAlgorithm: 'HMAC_SHA_256' };
  const { Mac } = await kms.call('GenerateMac', { KeyId: twin, ...signed });
  assert.ok((await kms.call('VerifyMac', { KeyId: key, Mac, ...signed })).MacValid);
  assert.equal(await level(OTHER_ACCOUNT, key, { declared }), 'until-revoked');
});

test('a sole holder may have imported the same material into another account', async () => {
  const bytes = randomBytes(32);
  const importAs = async (options: CallOptions) => {
    const { emptyKey, importInto } = importingAs(options);
    const { Arn } = await emptyKey();
    return { arn: Arn, material: (await importInto(Arn, bytes)).KeyMaterialId };
  };
  const { arn, material } = await importAs({});
  const declared = [declare('sole', { party: 'tenant', material })];
  const askAsTenant = async () => {
    const answer = await reporterOf(kms, { declared, sources: { viewer: ACCOUNT } }).ask('anybody', arn);
    return { ...answer, diagrams: await answer.diagrams() };
  };
  const before = await askAsTenant();
  assert.deepEqual([before.level, await level('anybody', arn, { declared })], ['not-known', 'no']);
  const twin = await importAs({ account: OTHER_ACCOUNT });
  assert.deepEqual(await askAsTenant(), before);
  assert.equal(await level('anybody', arn, { declared }), 'not-known');
  const heldBy = (party: string) =>
    level('anybody', arn, { declared: [...declared, declare('sole', { party, material: twin.material })] });
  assert.deepEqual([await heldBy('tenant'), await heldBy('rival')], ['not-known', 'no']);
  const abroad = await importAs({ region: 'us-east-1' });
  assert.ok(JSON.stringify((await reporterOf(kms).about(arn)).subjects[0]?.facts).includes(abroad.material));
});

test('keys of two accounts that imported the same key of an HSM are copies of each other', async () => {
  const bytes = randomBytes(32);
  const from = {
    clusterId: 'cluster-1',
    hsmId: 'hsm-1',
    handle: '0000000000000001',
    lineage: 'one',
    time: 1,
    origin: 'generated',
  } as const;
  const [own, twin] = await Array.fromAsync([ACCOUNT, OTHER_ACCOUNT], async (account) => {
    const { emptyKey, request } = importingAs({ account });
    const input = await request((await emptyKey()).Arn, bytes);
    const wrappedHash = hash('sha256', input.EncryptedKeyMaterial);
    await kms.rows.commit(await recordExport(kms.rows, ACCOUNT, { ...from, wrappedHash }));
    return kms.call('ImportKeyMaterial', input, { account });
  });
  const facts = (await reporterOf(kms).about(own.KeyId)).subjects[0]?.facts;
  assert.ok(facts?.some((fact) => fact.fact === 'material' && fact.material === twin.KeyMaterialId));
});

test("a tenant's machine cannot vouch for the import of another account", async () => {
  const from = { clusterId: 'cluster-1', hsmId: 'hsm-1', handle: '2', time: 1, origin: 'generated' } as const;
  for (const claimedBy of [ACCOUNT, OTHER_ACCOUNT]) {
    const { emptyKey, request } = importingAs({ account: ACCOUNT });
    const input = await request((await emptyKey()).Arn, randomBytes(32));
    const wrappedHash = hash('sha256', input.EncryptedKeyMaterial);
    await kms.rows.commit(
      await recordExport(kms.rows, claimedBy, { ...from, lineage: claimedBy, wrappedHash, claimedBy }),
    );
    const { KeyId } = await kms.call('ImportKeyMaterial', input);
    const { subjects } = await reporterOf(kms).about(KeyId);
    assert.equal(JSON.stringify(subjects[0]?.lineage).includes('cluster-1'), claimedBy === ACCOUNT);
  }
});

test('a restore loses the record of later reads', async () => {
  const earlier = await newKey();
  const backups = [backupAt(kms.clock.time, { kind: 'unknown' })];
  kms.clock.time += 1000;
  assert.equal(await level(OTHER_ACCOUNT, earlier, { backups }), 'not-known');
  assert.equal(await level(OTHER_ACCOUNT, await newKey(), { backups }), 'no');
});

test('the gap of a restore is named with its period, and gets no advice that deletes anything', async () => {
  const key = await newKey();
  const [from, to] = [kms.clock.time, kms.clock.time + 3_600_000];
  const backups = [
    backupAt(from, { kind: 'unknown', completed: to }),
    backupAt(from, { kind: 'repository' }),
  ];
  const answer = await reporterOf(kms, { backups }).ask(OTHER_ACCOUNT, key);
  assert.equal(answer.level, 'not-known');
  const text = JSON.stringify(answer);
  assert.ok(text.includes(`between ${toIsoTime(from)} and ${toIsoTime(to)}`), text);
  assert.match(text, /restored from a backup/);
  assert.doesNotMatch(text, /backup delete|remove backups|key rekey/);
});

test('no answer is "No" until the declarations that a restore may lack are confirmed', async (t) => {
  const key = await newKey();
  t.after(() => deleteRow(kms.rows, restoreTable.name, RESTORE_ROW));
  await overwriteRow(kms.rows, restoreTable.name, RESTORE_ROW, { time: 1, mayLackFacts: true });
  for (const sources of [{}, { viewer: ACCOUNT }]) {
    const answer = await reporterOf(kms, { sources }).ask(OTHER_ACCOUNT, key);
    assert.equal(answer.level, 'not-known');
    assert.match(JSON.stringify(answer), /custody declare --confirm/);
    assert.doesNotMatch(JSON.stringify(answer), /backup delete|key rekey/);
  }
  const material = async () => {
    const [subject] = (await reporterOf(kms).about(key)).subjects;
    return subject?.rows.filter(
      ({ cells }) => cells.M.answer === 'nobody on record' || cells.M.answer === 'needs',
    );
  };
  assert.deepEqual(await material(), []);
  await confirmDeclarations(kms).run({}, newCall({ commit: (change) => kms.rows.commit(change) }), null);
  assert.equal(await level(OTHER_ACCOUNT, key), 'no');
  assert.ok((await material())?.length);
});

test('sessions and access keys from a gap in the journal can use later keys', async () => {
  const withGap = (last: number): Given => ({
    sources: {
      deliveries: async (topic) =>
        topic === ISSUED ? [{ holder: UNKNOWN_HOLDER, of: '', first: 0, last }] : [],
    },
  });
  const key = await newKey();
  const { time } = kms.clock;
  const found = [
    await level(OTHER_ACCOUNT, key, withGap(time - DAY_MS)),
    await level(OTHER_ACCOUNT, key, withGap(time - 2 * DAY_MS)),
  ];
  await withCredential(kms);
  kms.clock.time += 2 * DAY_MS;
  found.push(await level(OTHER_ACCOUNT, await newKey(), withGap(time)));
  assert.deepEqual(found, ['not-known', 'no', 'not-known']);
});

test('anybody may have taken credentials while a folder was served with --dev', async () => {
  assert.equal(await level('anybody', await newKey(), { sources: { isDevFolder: () => true } }), 'not-known');
});

test('a former reader of the data folder may have kept its keys', async () => {
  const firm = ['staff', 'service-account', 'seal-holder', 'root', 'build', 'tenant', 'root-credential'];
  const declared = [
    ...firm.map((party) => declare('jurisdiction', { party, jurisdiction: 'EU' })),
    declare('provider', { party: 'root', host: HOST }),
  ];
  const storage = [
    declare('party', { party: 'Disks Inc', kind: 'backup-provider', owner: 'Disks Inc' }),
    declare('jurisdiction', { party: 'Disks Inc', jurisdiction: 'US' }),
    declare('reader', { party: 'Disks Inc', place: 'data-folder' }),
  ];
  const key = await newKey();
  kms.clock.time += 1000;
  const since = (from: number, facts: readonly Declared[]) => ({
    from,
    event: '',
    facts,
    host: HOST,
    user: machine.user,
  });
  const declarations = async () => [since(0, [...declared, ...storage]), since(kms.clock.time, declared)];
  assert.equal(await level('US authority', key, { declared }), 'no');
  assert.equal(await level('US authority', key, { declared, sources: { declarations } }), 'not-known');
});

test('lost declarations make an answer not known, with a warning', async () => {
  const sources = { declarationsEntries: () => [{ time: 1 }] };
  const answer = await reporterOf(kms, { sources }).ask('anybody', await newKey());
  assert.equal(answer.level, 'not-known');
  assert.match(answer.warnings.join(), /missing from the database/);
});

test('a tenant sees the jurisdiction of every party that is named after its account', () => {
  const jurisdiction = [declare('jurisdiction', { party: `account ${ACCOUNT}`, jurisdiction: 'US' })];
  const viewer = { id: ACCOUNT, name: 'acme', others: new Set<string>(), isForeign: () => false };
  assert.deepEqual(declarationsFor(viewer, jurisdiction), jurisdiction);
});
