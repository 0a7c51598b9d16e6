/** The report counts a quorum of administrators only if no one person can get around it. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { DAY_MS } from '../../src/base/clock.ts';
import { Clusters } from '../../src/custody-report/sources/hsms/clusters.ts';
import type { Declared } from '../../src/custody-report/sources/records/declarations.ts';
import type { KnownBackup } from '../../src/custody-report/sources/sources.ts';
import { recordUnwrapped } from '../../src/kms/model/export-receipts.ts';
import { ACCOUNT, REGION, startKms } from '../support/kms.ts';
import { overwriteRow } from '../support/rows.ts';
import { backupAt, declare, machine, reporterOf } from './collected.ts';

const kms = await startKms();
after(() => kms.stop());

const NOW = kms.clock.now();
const daysAgo = (days: number): number => NOW - days * DAY_MS;
/** Jobs that expire backups may run this many days late. */
const LATE = 1 / 24;
const dateIn = (days: number): string => new Date(daysAgo(-days)).toISOString().slice(0, 10);
const ID = 'cluster-first222222';
const RESTORED = 'cluster-second22222';
const quorum = { size: 2, since: 1, hasGivenPasswords: false, holderSince: daysAgo(5) };
const hsmOf = (id: string) => ({ id: `hsm-of-${id}`, state: 'ACTIVE', created: 0 });

interface Case {
  readonly cluster?: object;
  /** Without it, the second cluster of the family is deleted. */
  readonly restored?: object;
  /** Without it, the backup from before the holder's code is deleted. */
  readonly earlier?: object;
  readonly serverBackups?: readonly KnownBackup[];
  readonly declared?: readonly Declared[];
  readonly isWeakerNow?: boolean;
}

/** Returns a reporter about a cluster whose quorum counts, after these changes. */
async function reporterWith({
  cluster,
  restored,
  earlier,
  serverBackups = [],
  declared = [],
  isWeakerNow,
}: Case) {
  const put = (table: 'hsm-cluster' | 'hsm-backup', id: string, value: object) =>
    overwriteRow(kms.rows, table, `${ACCOUNT}/${REGION}/${id}`, {
      ...{ account: ACCOUNT, region: REGION, id, family: ID, created: daysAgo(30) },
      ...value,
    });
  const active = { state: 'ACTIVE', start: 'manual', retentionDays: 20 };
  await put('hsm-cluster', ID, { ...active, hsms: [hsmOf(ID)], quorum, ...cluster });
  await put('hsm-cluster', RESTORED, {
    ...active,
    ...(restored
      ? { hsms: [hsmOf(RESTORED)], ...restored }
      : { state: 'DELETED', hsms: [], deleted: daysAgo(29) }),
  });
  const ready = { clusterId: ID, state: 'READY', content: { keys: 1, hostOpens: false } };
  await put('hsm-backup', 'backup-later', { ...ready, created: daysAgo(1) });
  await put('hsm-backup', 'backup-earlier', {
    ...ready,
    created: daysAgo(10),
    ...(earlier ?? { state: 'DELETED', deletion: daysAgo(3) }),
  });
  const hsm = new Clusters({
    rows: kms.rows,
    now: () => NOW,
    otherMachine: undefined,
    isOtherHere: () => false,
    stateOf: () => 'active',
    isAutoUnlock: () => false,
    weakenQuorum: () => (isWeakerNow ? { quorum: null } : undefined),
    recordExports: async () => true,
    machine: async () => machine,
    serverBackups: async () => serverBackups,
    copied: async () => new Set(),
  });
  return reporterOf(kms, { hsm, declared, backups: serverBackups });
}

const ask = async (who: string, given: Case = {}) => (await reporterWith(given)).ask(who, ID);
const repository = (days: number, more: Partial<KnownBackup> = {}) =>
  backupAt(daysAgo(days), { id: 'repository', kind: 'repository', completed: undefined, days: 7, ...more });
const person = (party: string, kind = 'hsm-administrator') =>
  declare('party', { party, kind, owner: 'tenant' });

test('with a quorum that has no gap, users and administrators can only use the keys', async () => {
  for (const who of ['HSM user', 'HSM administrator']) {
    const { level, caveats } = await ask(who);
    assert.equal(level, 'until-revoked');
    assert.match(caveats.join(), /assumes that each HSM administrator is a different person/);
  }
  for (const who of ['you', 'provider', 'root-attacker']) assert.equal((await ask(who)).level, 'permanently');
  const [subject] = (await (await reporterWith({})).about(ID)).subjects;
  assert.match(subject?.notes.join() ?? '', /only if 2 administrators approve/);
  assert.doesNotMatch(subject?.notes.join() ?? '', /does not count/);
});

const remoteImage = (since: number) =>
  [{ clusterId: ID, machine: 'own', target: 'recovery-key', since, hostOpens: false }] as const;

/** Each gap, with the reason that the answer gives, and whether steps close it. */
const gaps: Readonly<Record<string, readonly [Case, RegExp, boolean]>> = {
  'an unlock code that was not replaced': [
    { cluster: { quorum: { ...quorum, holderSince: undefined } } },
    /may have the unlock code/,
    true,
  ],
  'an unlock code that was saved on a machine since': [
    { cluster: { secretsOn: { server: daysAgo(2), elsewhere: daysAgo(1) } } },
    /may have the unlock code/,
    true,
  ],
  'a password that another administrator chose': [
    { cluster: { quorum: { ...quorum, hasGivenPasswords: true } } },
    /another one chose/,
    true,
  ],
  'automatic unlock mode': [{ cluster: { start: 'automatic' } }, /unlocks automatically/, true],
  'a restored cluster without the quorum': [
    { restored: {} },
    /second22222 has the same keys and no quorum/,
    true,
  ],
  'an earlier backup': [{ earlier: {} }, new RegExp(`expire by ${dateIn(12 + LATE)}`), true],
  'an earlier backup that awaits its deletion': [
    { earlier: { state: 'PENDING_DELETION', deletion: daysAgo(-3) } },
    new RegExp(`expire by ${dateIn(4)}`),
    true,
  ],
  'an earlier backup that never expires': [
    { earlier: { neverExpires: true } },
    /backup-earlier will not expire/,
    true,
  ],
  'an earlier backup that was copied to another Region': [
    { earlier: { source: {} } },
    /backup-earlier will not expire/,
    true,
  ],
  'an earlier backup on a machine that cannot be reached': [
    { earlier: { state: 'DELETED', deletion: 0, machines: ['own'] } },
    /backup-earlier will not expire/,
    true,
  ],
  'a deleted backup that the server’s backup still has': [
    { serverBackups: [repository(4)] },
    new RegExp(`expire by ${dateIn(6 + LATE)}`),
    true,
  ],
  'an earlier image in an on-demand backup': [
    { serverBackups: [backupAt(daysAgo(20), { hsmImages: { [ID]: false } })] },
    /server’s backup b-\d+ will not expire/,
    true,
  ],
  'an earlier image from another machine': [
    { serverBackups: [repository(2, { remoteImages: remoteImage(daysAgo(6)) })] },
    /earlier backups/,
    true,
  ],
  'a server’s backup in a bucket': [
    { serverBackups: [repository(4, { where: 'bucket' })] },
    /in a bucket will not expire/,
    false,
  ],
  'exports that are not on record': [{ cluster: { unheard: true } }, /may have exported keys/, false],
  'a device': [{ cluster: { device: 'token' } }, /PIN of the device/, false],
  'an HSM that was lost before': [
    { cluster: { lost: [{ ...hsmOf('lost'), deleted: daysAgo(6) }] } },
    /lost an earlier HSM/,
    false,
  ],
  'a backup that another account restored': [
    { earlier: { state: 'DELETED', deletion: 0, restoredBy: ['111111111111'] } },
    /another account/,
    false,
  ],
  'a holder who is declared to be a user too': [
    {
      declared: [person('Dana', 'crypto-user'), declare('holder', { party: 'Dana', secret: `unlock:${ID}` })],
    },
    /declared holder/,
    false,
  ],
};

for (const [name, [given, reason, hasSteps]] of Object.entries(gaps))
  test(`a quorum does not count with ${name}`, async () => {
    const { level, caveats, steps } = await ask('HSM administrator', given);
    assert.equal(level, 'permanently');
    assert.match(caveats.join(), reason);
    assert.equal(steps.length > 0, Boolean(hasSteps));
  });

test('under a quorum, the answer blames the earlier backups, and has the command that deletes each', async () => {
  const { because, steps } = await ask('HSM user', { earlier: {} });
  assert.match(because, /may get around the quorum through an earlier backup/);
  assert.match(steps.join('\n'), /shorten the wait.*\n.*delete-backup .* backup-earlier\nWait until/);
  assert.match((await ask('HSM user', { cluster: { quorum: undefined } })).because, /export the key through/);
});

test('later backups, clusters and losses leave the quorum counted', async () => {
  const { level } = await ask('HSM administrator', {
    cluster: {
      secretsOn: { server: daysAgo(6), elsewhere: daysAgo(5) },
      lost: [{ ...hsmOf('lost'), deleted: daysAgo(4) }],
    },
    restored: { quorum },
    serverBackups: [repository(2, { hsmImages: { [ID]: false }, remoteImages: remoteImage(daysAgo(4)) })],
  });
  assert.equal(level, 'until-revoked');
});

test('a quorum stops counting as soon as an HSM reports less, before the row follows', async () => {
  assert.equal((await ask('HSM user', { isWeakerNow: true })).level, 'permanently');
});

test('without a quorum, the report offers one to your people, and not against the provider', async () => {
  const reporter = await reporterWith({ cluster: { quorum: undefined }, earlier: { neverExpires: true } });
  const { level, next, steps, after: then, diagrams } = await reporter.ask('HSM user', ID);
  assert.deepEqual(
    [level, next, then?.level],
    [
      'permanently',
      'Set a quorum of HSM administrators. Follow docs/kms/hsm-quorum-authentication.md, and then ask again.',
      undefined,
    ],
  );
  // No test runs these steps, so the diagram does not say that they stop a path either.
  const nodes = (await diagrams()).flatMap(({ Nodes }) => Nodes);
  assert.ok(nodes.length > 0);
  assert.deepEqual(
    nodes.flatMap(({ CutBy }) => CutBy ?? []),
    [],
  );
  assert.deepEqual(
    steps.filter((step) => /^[a-z]/.test(step)),
    [
      `lockholm hsm quorum 2 --cluster-id ${ID}`,
      `lockholm hsm unlock-code replace --cluster-id ${ID}`,
      `aws cloudhsmv2 tag-resource --region ${REGION} --resource-id ${ID} --tag-list Key=lockholm:secrets-on,Value=holder`,
      `aws cloudhsmv2 delete-backup --region ${REGION} --backup-id backup-earlier`,
    ],
  );
  assert.match(steps.join('\n'), /erase them from the machines.*\n.*Value=holder/);
  assert.match(steps.at(-1) ?? '', new RegExp(`^Wait until ${dateIn(22 + LATE)}`));
  assert.doesNotMatch((await reporter.ask('provider', ID)).steps.join(), /quorum/);
  assert.deepEqual((await reporter.ask('you', ID)).steps, []);
  assert.match((await reporter.about(ID)).subjects[0]?.notes.join() ?? '', /custody ask "HSM user"/);
});

test('a government that can order a quorum of administrators can take the keys', async () => {
  const jurisdiction = (party: string, name: string) =>
    declare('jurisdiction', { party, jurisdiction: name });
  const home = [
    jurisdiction('owner', 'DE'),
    jurisdiction('operator', 'DE'),
    declare('provider', { party: 'root', host: 'this' }),
  ];
  const three = ['Ann', 'Bob', 'Cem'].map((name) => person(name));
  const levelWith = async (...declared: readonly Declared[]) =>
    (await ask('US government', { declared: [...home, ...declared] })).level;
  assert.equal(await levelWith(...three, jurisdiction('Ann', 'US')), 'until-revoked');
  assert.equal(
    await levelWith(...three, jurisdiction('Ann', 'US'), jurisdiction('Bob', 'US')),
    'permanently',
  );
  assert.equal(
    await levelWith(person('Acme'), jurisdiction('Acme', 'US')),
    'permanently',
    'one name for all of them',
  );
  assert.equal(
    await levelWith(jurisdiction('hsm-administrator', 'US')),
    'permanently',
    'one jurisdiction for all of them',
  );
});

test('a quorum gets no credit for data, or for a key that was read before it was stored', async () => {
  const key = { clusterId: ID, hsmId: hsmOf(ID).id, handle: '00000000000000a1', lineage: 'ab'.repeat(16) };
  const reporter = await reporterWith({});
  await kms.rows.commit(await recordUnwrapped(kms.rows, ACCOUNT, { ...key, time: NOW, origin: 'readable' }));
  assert.equal((await reporter.ask('HSM user', `${ID}/0x${key.handle}`)).level, 'permanently');
  const [subject] = (await reporter.about(ID)).subjects;
  for (const text of [(await reporter.ask('HSM user', ID)).caveats, subject?.notes])
    assert.match(
      String(text),
      /only keys that the HSMs generated as unreadable.*download.*Require keys in HSMs/,
    );
});
