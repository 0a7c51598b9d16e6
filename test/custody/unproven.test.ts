/** Histories and copies that rule out a "No". */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, test } from 'node:test';
import { DAY_MS } from '../../src/core/clock.ts';
import { rootArn } from '../../src/core/ids.ts';
import type { Declared } from '../../src/custody/declarations.ts';
import { declarationsFor } from '../../src/custody/tenant/declarations.ts';
import { ISSUED, UNKNOWN_HOLDER } from '../../src/platform/audit/views/receipts.ts';
import { importing, plain } from '../kms/importing.ts';
import { ACCOUNT, OTHER_ACCOUNT, startKms } from '../support/kms.ts';
import { backupAt, declare, type Given, HOST, machine, reporterOf, withCredential } from './collected.ts';

const kms = await startKms();
after(() => kms.stop());
const newKey = async (): Promise<string> => (await kms.call('CreateKey')).KeyMetadata.Arn;
const ability = async (who: string, key: string, given: Given = {}) =>
  (await reporterOf(kms, given).ask(who, key)).ability;

test('a key counts as usable by the users of another key with the same material', async () => {
  const { emptyKey, importInto } = importing(() => kms);
  const spec = { KeySpec: 'HMAC_256', KeyUsage: 'GENERATE_VERIFY_MAC' };
  const [key, twin, bytes] = [(await emptyKey(spec)).Arn, (await emptyKey(spec)).Arn, randomBytes(32)];
  for (const each of [key, twin]) await importInto(each, bytes);
  const declared = (await reporterOf(kms).about(key)).subjects[0]?.facts.flatMap((fact) =>
    fact.fact === 'came' ? declare('sole', { party: 'tenant', material: fact.material }) : [],
  );
  assert.ok(declared);
  assert.equal(await ability(OTHER_ACCOUNT, key, { declared }), 'no');
  await kms.call('CreateGrant', {
    KeyId: twin,
    GranteePrincipal: rootArn(OTHER_ACCOUNT),
    Operations: ['GenerateMac'],
  });
  const signed = { Message: plain, MacAlgorithm: 'HMAC_SHA_256' };
  const { Mac } = await kms.call('GenerateMac', { KeyId: twin, ...signed });
  assert.ok((await kms.call('VerifyMac', { KeyId: key, Mac, ...signed })).MacValid);
  assert.equal(await ability(OTHER_ACCOUNT, key, { declared }), 'yes');
});

test('a restore loses the record of later reads', async () => {
  const [earlier, backups] = [await newKey(), [backupAt(kms.clock.time, { kind: 'unknown' })]];
  kms.clock.time += 1000;
  assert.equal(await ability(OTHER_ACCOUNT, earlier, { backups }), 'not known');
  assert.equal(await ability(OTHER_ACCOUNT, await newKey(), { backups }), 'no');
});

test('sessions and access keys from a gap in the journal can use later keys', async () => {
  const withGap = (last: number): Given => ({
    sources: {
      receipts: async (topic) =>
        topic === ISSUED ? [{ holder: UNKNOWN_HOLDER, of: '', first: 0, last }] : [],
    },
  });
  const [key, { time }] = [await newKey(), kms.clock];
  const found = [
    await ability(OTHER_ACCOUNT, key, withGap(time - DAY_MS)),
    await ability(OTHER_ACCOUNT, key, withGap(time - 2 * DAY_MS)),
  ];
  await withCredential(kms);
  kms.clock.time += 2 * DAY_MS;
  found.push(await ability(OTHER_ACCOUNT, await newKey(), withGap(time)));
  assert.deepEqual(found, ['not known', 'no', 'not known']);
});

test('anybody may have taken credentials while a folder was served with --dev', async () => {
  assert.equal(
    await ability('anybody', await newKey(), { sources: { isDevFolder: () => true } }),
    'not known',
  );
});

test('a former reader of the data folder may have kept its keys', async () => {
  const firm = ['staff', 'service-account', 'keeper', 'root', 'build', 'tenant', 'root-credential'];
  const declared = firm.map((party) => declare('law', { party, law: 'EU' }));
  const storage = [
    declare('party', { party: 'Disks Inc', kind: 'backup-provider', owner: 'Disks Inc' }),
    declare('law', { party: 'Disks Inc', law: 'US' }),
    declare('reader', { party: 'Disks Inc', place: 'data-folder' }),
  ];
  const key = await newKey();
  kms.clock.time += 1000;
  const since = (from: number, facts: readonly Declared[]) => ({
    from,
    facts,
    host: HOST,
    user: machine.user,
  });
  const declarations = async () => [since(0, [...declared, ...storage]), since(kms.clock.time, declared)];
  assert.equal(await ability('US authority', key, { declared }), 'no');
  assert.equal(await ability('US authority', key, { declared, sources: { declarations } }), 'not known');
});

test('an answer warns of declarations that were lost', async () => {
  const sources = { declarationsEntries: () => [{ time: 1 }] };
  const { notes } = await reporterOf(kms, { sources }).ask('anybody', await newKey());
  assert.match(notes.join(), /missing from the database/);
});

test('a tenant sees the law of every party that is named after its account', () => {
  const law = [declare('law', { party: `account ${ACCOUNT}`, law: 'US' })];
  const viewer = { id: ACCOUNT, name: 'acme', others: new Set<string>(), isForeign: () => false };
  assert.deepEqual(declarationsFor(viewer, law), law);
});
