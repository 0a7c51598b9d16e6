/**
 * An unlock code and an administrator's password that were saved on the machine of the server or of the HSMs.
 */

import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { SECRETS_TAG } from '../../src/base/aws/secrets-tag.ts';
import { locateThisMachine } from '../../src/cli/hsm-client/secrets-location.ts';
import { recordSecretsTag } from '../../src/cloudhsm/lifecycle/saved-secrets.ts';
import { describeUncopiedSecrets } from '../../src/cloudhsm/lifecycle/uncopied-secrets.ts';
import type { ClusterRecord, SecretsHistory } from '../../src/cloudhsm/model/cluster.ts';
import { Clusters as ClusterRows } from '../../src/cloudhsm/model/cluster-lookup.ts';
import { recordSavedSecrets } from '../../src/cloudhsm/operator/record-saved-secrets.ts';
import { findingsOf } from '../../src/custody-report/present/report/findings.ts';
import { overviewText } from '../../src/custody-report/present/terminal/overview.ts';
import { Clusters } from '../../src/custody-report/sources/hsms/clusters.ts';
import { newCall } from '../support/calls.ts';
import { ACCOUNT, REGION, startKms } from '../support/kms.ts';
import { overwriteRow } from '../support/rows.ts';
import { declare, HOST, machine, reporterOf } from './collected.ts';

const kms = await startKms();
after(() => kms.stop());

const FIRST = 'cluster-first222222';
const RESTORED = 'cluster-second22222';
const declared = [
  declare('party', { party: 'hoster', kind: 'host-provider', owner: 'hoster' }),
  declare('provider', { party: 'hoster', host: HOST }),
  declare('party', { party: 'tenant', kind: 'tenant', owner: 'tenant' }),
  declare('root', { party: 'tenant', host: 'own' }),
];
const hsm = new Clusters({
  rows: kms.rows,
  now: () => 100,
  otherMachine: 'own',
  isOtherHere: () => false,
  stateOf: () => 'active',
  isAutoUnlock: () => false,
  recordExports: async () => true,
  machine: async () => machine,
  serverBackups: async () => [],
  copied: async () => new Set(),
});
const reporter = (sources = {}) => reporterOf(kms, { hsm, declared, sources });

/** Stores a cluster on the tenant's machine, which no key store uses. */
const put = (id: string, secretsOn: SecretsHistory, more = {}) =>
  overwriteRow(kms.rows, 'hsm-cluster', `${ACCOUNT}/${REGION}/${id}`, {
    account: ACCOUNT,
    region: REGION,
    id,
    family: FIRST,
    state: 'ACTIVE',
    start: 'manual',
    retentionDays: 90,
    created: 0,
    elsewhere: 'own',
    machines: [{ id: 'own', names: ['own'], since: 0 }],
    hsms: [{ id: `hsm-of-${id}`, state: 'ACTIVE', created: 0 }],
    secretsOn,
    ...more,
  });

async function materialAnswer(who: string, sources = {}) {
  const { subjects } = await reporter(sources).about(FIRST);
  return subjects[0]?.rows.find(({ actor }) => actor.id === who)?.cells.M.answer;
}

const THIEF = 'attacker-with-disk';
const OPERATORS = ['operator-as-one', 'root', 'hoster'];

for (const [title, history, readers] of [
  ['kept elsewhere help nobody', { elsewhere: 1 }, []],
  ['on the server serve a thief and the operator', { server: 1 }, [THIEF, ...OPERATORS]],
  ['moved off the server still serve the operator', { server: 1, elsewhere: 2 }, OPERATORS],
  ['put back serve a thief again', { elsewhere: 2, server: 3 }, [THIEF, ...OPERATORS]],
  ['on the tenant’s machine serve only a thief', { hsms: 1 }, [THIEF]],
] as [string, SecretsHistory, string[]][])
  test(`secrets ${title}`, async () => {
    await put(FIRST, history);
    const { subjects } = await reporter().about(FIRST);
    const found = [THIEF, ...OPERATORS].filter((who) =>
      subjects[0]?.rows.some(({ actor, cells }) => actor.id === who && cells.U.answer === 'alone'),
    );
    assert.deepEqual(found, readers);
    const titles = findingsOf(subjects).map((each) => each.title);
    assert.deepEqual(titles, found.includes(THIEF) ? ['HSM secrets on disk'] : []);
  });

test('an answer that relies on secrets being kept off the server says so', async () => {
  const assumption = /assumes that the unlock code .* lockholm:secrets-on/;
  await put(FIRST, {});
  for (const who of ['anybody', THIEF])
    assert.match((await reporter().ask(who, FIRST)).notes.join(), assumption);
  assert.match((await reporter().explain(FIRST, THIEF)).answer, assumption);
  assert.match((await reporter().about(FIRST)).subjects[0]?.notes.join() ?? '', assumption);
  assert.match(overviewText((await reporter().about(FIRST)).subjects, 1000).join(' '), assumption);
  await put(FIRST, { server: 1 });
  assert.doesNotMatch((await reporter().ask('anybody', FIRST)).notes.join(), assumption);
});

test('the seal is a finding only for keys that it opens', async () => {
  await put(FIRST, { server: 1 }, { elsewhere: undefined, machines: undefined });
  const { Arn } = (await kms.call('CreateKey')).KeyMetadata;
  for (const [name, expected] of [
    [FIRST, 'HSM secrets on disk'],
    [Arn, 'Seal stored with the data'],
  ])
    assert.deepEqual(
      findingsOf((await reporter().about(name)).subjects).map(({ title }) => title),
      [expected],
    );
});

test('a former administrator of the server may have kept the secrets', async () => {
  const eve = [declare('party', { party: 'eve', kind: 'staff', owner: 'operator' })];
  const declarations = async () =>
    [[...declared, ...eve], declared].map((facts, i) => ({
      from: i * 50,
      facts,
      host: HOST,
      user: machine.user,
    }));
  await put(FIRST, { server: 1, elsewhere: 2 });
  assert.equal((await reporter({ declarations }).ask('eve', FIRST)).level, 'not-known');
  assert.equal(await materialAnswer('eve', { declarations }), 'not known');
  await put(FIRST, { elsewhere: 2 });
  assert.equal(await materialAnswer('eve', { declarations }), 'needs');
});

test('with the secrets, the server’s provider obtains the keys of HSMs on another machine', async () => {
  await put(FIRST, { server: 1, elsewhere: 2 });
  assert.equal(await materialAnswer('hoster'), 'alone');
  await put(FIRST, { hsms: 1 });
  assert.equal(await materialAnswer('hoster'), 'needs');
});

test('secrets in the recovery folder serve its keepers, and a thief only while it is connected', async () => {
  const keeper = (party: string) => [
    declare('party', { party, kind: 'backup-provider', owner: party }),
    declare('reader', { party, place: 'recovery-folder' }),
  ];
  const present = [...declared, ...keeper('notary')];
  const declarations = async () =>
    [[...declared, ...keeper('bank')], present].map((facts, i) => ({
      from: i * 50,
      event: '',
      facts,
      host: HOST,
      user: machine.user,
    }));
  const levels = (isRecoveryFolderConnected: boolean) => {
    const given = { hsm, declared: present, sources: { declarations } };
    const asked = reporterOf(kms, {
      ...given,
      machine: { hasRecoveryFolder: true, isRecoveryFolderConnected },
    });
    return Array.fromAsync(['notary', 'bank', 'root', THIEF], (who) => asked.ask(who, FIRST)).then((all) =>
      all.map(({ level }) => level),
    );
  };
  await put(FIRST, { elsewhere: 1 });
  assert.deepEqual(await levels(true), ['no', 'no', 'no', 'only-through']);
  await put(FIRST, { 'recovery-folder': 1, elsewhere: 2 });
  assert.deepEqual(await levels(true), ['permanently', 'not-known', 'permanently', 'permanently']);
  assert.deepEqual(await levels(false), ['permanently', 'not-known', 'permanently', 'only-through']);
});

test('a restored cluster has the secrets of its deleted source, and can record their removal', async () => {
  await put(FIRST, { server: 1 }, { state: 'DELETED', hsms: [] });
  await put(RESTORED, {});
  assert.match(JSON.stringify(await reporter().ask(THIEF, RESTORED)), /--resource-id cluster-second22222/);
  await put(RESTORED, { elsewhere: 2 });
  assert.equal((await reporter().ask(THIEF, RESTORED)).level, 'only-through');
});

test('the tag keeps its history in order if the clock is set back, and refuses unknown values', () => {
  const cluster = { secretsOn: { elsewhere: 5 } } as ClusterRecord;
  const set = (Value: string) => recordSecretsTag([{ Key: SECRETS_TAG, Value }], 1, cluster);
  assert.deepEqual(set('server'), { secretsOn: { elsewhere: 5, server: 6 } });
  assert.throws(() => set('Server'), /must be one of/);
});

test('this machine is recognised as that of the server or of the HSMs, and any other needs --secrets-on', async () => {
  assert.equal(await locateThisMachine('localhost', '127.0.0.1'), 'server');
  assert.equal(await locateThisMachine('203.0.113.7', '127.0.0.2'), 'hsms');
  await assert.rejects(locateThisMachine('203.0.113.7', '203.0.113.8'), /--secrets-on elsewhere/);
});

test('secrets are reported while their only known copy is on a machine that a restore replaces', () => {
  const isReported = (
    secretsOn: SecretsHistory,
    more: Partial<ClusterRecord> = {},
    source: SecretsHistory = {},
  ) => {
    const active = { id: FIRST, state: 'ACTIVE', start: 'manual', hsms: [] };
    const cluster = { ...active, secretsOn, ...more } as ClusterRecord;
    return describeUncopiedSecrets(cluster, [cluster, { ...cluster, secretsOn: source }]) !== undefined;
  };
  assert.ok(isReported({ server: 1 }));
  assert.ok(isReported({ hsms: 1 }));
  assert.ok(isReported({ 'recovery-folder': 1, server: 2 }, { uncopiedSince: 2 }));
  assert.ok(isReported({ 'recovery-folder': 1 }, { uncopiedSince: 2 }));
  assert.ok(!isReported({ 'recovery-folder': 1, elsewhere: 3 }, { uncopiedSince: 2 }));
  assert.ok(!isReported({}));
  assert.ok(!isReported({ elsewhere: 1, server: 2 }));
  assert.ok(!isReported({ server: 2, 'recovery-folder': 3 }, { uncopiedSince: 2 }));
  assert.ok(!isReported({ server: 2 }, {}, { elsewhere: 1 }));
  // A related cluster's copy lacks a secret that only this cluster has changed.
  assert.ok(isReported({ 'recovery-folder': 1 }, { uncopiedSince: 2 }, { 'recovery-folder': 3 }));
  assert.ok(isReported({ server: 2 }, { uncopiedSince: 2 }, { elsewhere: 3 }));
  assert.ok(!isReported({ server: 1 }, { start: 'automatic' }));
  assert.ok(!isReported({ server: 1 }, { state: 'DELETED' }));
});

test('a changed secret of a restored cluster outdates the recovery folder’s file of its source', async () => {
  const clusters = new ClusterRows(kms.rows);
  const call = newCall({ time: 5, commit: async (change) => void (await kms.rows.commit(change)) });
  for (const [source, expected] of [
    [{ elsewhere: 1 }, undefined],
    [{ 'recovery-folder': 1 }, 5],
  ] as const) {
    await put(FIRST, source);
    await put(RESTORED, {});
    await recordSavedSecrets(clusters).run({ ClusterId: RESTORED, NotSaved: true }, call, undefined);
    const { value } = (await clusters.get({ account: ACCOUNT, region: REGION }, RESTORED)) ?? assert.fail();
    assert.equal(value.uncopiedSince, expected);
  }
});
