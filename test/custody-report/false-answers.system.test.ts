/**
 * Answers that were once too good, because a fact about the world around the server was missing or
 * misspelled. set-ups.system.test.ts really reads with a copied seal and with the credentials of a backup's
 * bucket, and cluster-running.system.test.ts has the key that was wrapped for an external principal.
 */
import assert from 'node:assert/strict';
import { copyFile, mkdir, rename, symlink } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { FIRST_ACCOUNT, rootArn } from '../../src/base/ids.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { setUpOf } from '../../src/custody-report/evaluate/simulate/set-up.ts';
import type { HsmCluster } from '../../src/custody-report/sources/hsms/hsm-facts.ts';
import { machineOf } from '../../src/custody-report/sources/machines/machine.ts';
import type { Declared } from '../../src/custody-report/sources/records/declarations.ts';
import { createSealFile } from '../../src/keys/seal/file/file.ts';
import { ServerSeal } from '../../src/keys/seal/server-seal.ts';
import type { CallSeal, SlotState } from '../../src/keys/seal/state.ts';
import { copiesTopic, type Delivery, ISSUED } from '../../src/platform/audit/views/deliveries.ts';
import { RULES_ROW, rulesTable } from '../../src/platform/service/custodians/rules.ts';
import { importing } from '../kms/importing.ts';
import { s3Caller } from '../s3/s3-raw.ts';
import { succeeded } from '../support/any-service.ts';
import { ACCOUNT, OTHER_ACCOUNT, startKms } from '../support/kms.ts';
import { overwriteRow } from '../support/rows.ts';
import { allowOnDemandBackups } from '../support/server.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import {
  backupAt,
  declare,
  type Given,
  HOST,
  hsmKey,
  inClusters,
  reporterOf,
  sourcesOf,
} from './collected.ts';
import { startRunning } from './running.ts';

allowOnDemandBackups();

const kms = await startKms();
const folder = await temporaryFolder();
after(() => Promise.all([kms.stop(), folder.remove()]));

const key: string = (await kms.call('CreateKey')).KeyMetadata.Arn;
const level = async (who: string, given: Given, subject = key) =>
  (await reporterOf(kms, given).ask(who, subject)).level;
const ownMachine = declare('provider', { party: 'root', host: HOST });
const byQuorum = { path: '/stick/seal', isThere: false, inDataFolder: false, needsQuorum: true };

const cluster = (more: Partial<HsmCluster> = {}) =>
  inClusters({
    id: 'cluster-1',
    mode: 'manual',
    members: [{ id: 'hsm-1', host: HOST, user: undefined, isUnlocked: true }],
    backups: [],
    open: undefined,
    extractable: false,
    store: { id: 'cks-1', isConnected: true, canConnect: true, passwordDiscarded: false, passwordSince: 0 },
    ...more,
  });

test('an order reaches an operator under a jurisdiction that contains it, is part of it, or has another name', async () => {
  const operatorUnder = (jurisdiction: string): Given => ({
    declared: [
      ownMachine,
      declare('jurisdiction', { party: 'operator', jurisdiction }),
      declare('jurisdiction', { party: 'owner', jurisdiction: 'CH' }),
    ],
  });
  for (const [jurisdiction, government] of [
    ['DE', 'EU'],
    ['EU', 'German'],
    ['USA', 'US'],
    ['us', 'US'],
    ['United States', 'US'],
    // A configuration file can have any text.
    ['Germny', 'US'],
  ] as const)
    assert.equal(
      await level(`${government} government`, operatorUnder(jurisdiction)),
      'permanently',
      jurisdiction,
    );
  assert.equal(await level('US government', operatorUnder('DE')), 'no');
});

/** Describes a seal as if it had only these slots, and had never had others. */
const withSlots =
  (seal: ServerSeal, ...kinds: readonly SlotState['Kind'][]): CallSeal =>
  async (call) => ({
    ...(await seal.call(call)),
    Path: '/dev/null',
    Slots: kinds.map((Kind) => ({ Id: Kind, Kind, OffDisk: Kind === 'command', Fixed: false, Proved: true })),
  });

test('a thief opens a seal on another disk or in a TPM, but not one that needs people or another machine', async () => {
  const data = join(folder.path, 'data');
  const path = join(folder.path, 'seal');
  await mkdir(data);
  createSealFile(path);
  const seal = new ServerSeal(path, () => ({ data, sealCommand: null, sealPkcs11: null }));
  const thief = async (describe: CallSeal, declared: readonly Declared[] = []) => {
    const machine = await machineOf({ data, seal: describe, endpoint: () => '' }, '::1');
    return reporterOf(kms, { declared, machine: { seal: machine.seal } }).ask('stolen-server', key);
  };
  const remote = [declare('remote', { secret: 'seal' })];
  for (const kind of ['file', 'command', 'pkcs11'] as const) {
    const { level: now, next, after, impact, steps } = await thief(withSlots(seal, kind));
    assert.deepEqual(
      [now, next, after?.level],
      ['permanently', 'Require two people to unseal the server.', 'only-through'],
    );
    assert.ok(steps.includes(`lockholm seal remove ${kind}`), steps.join('\n'));
    assert.match(String(impact), /After every reboot, the server serves nothing until/);
  }
  assert.equal((await thief(withSlots(seal, 'quorum'))).level, 'only-through');
  // The declaration names no slot, so a second one could be a TPM.
  assert.equal((await thief(withSlots(seal, 'command', 'pkcs11'), remote)).level, 'permanently');
  const fetched = await thief(withSlots(seal, 'command'), remote);
  assert.deepEqual(
    [fetched.level, fetched.caveats],
    [
      'only-through',
      [
        'This assumes that the machine is off when it is taken. If it is running or asleep, ask about an attacker with root.',
        'This assumes that you saved no secrets on the machine, such as in ~/.aws.',
        'This assumes that the machine that unseals the server refuses a stolen server.',
      ],
    ],
  );
  const both = await thief(withSlots(seal, 'file', 'command'), remote);
  assert.deepEqual([both.level, both.steps[0]], ['permanently', 'lockholm seal remove file']);
  await copyFile(path, join(data, 'seal.bak'));
  for (const kind of ['quorum', 'command'] as const) {
    const { level: now, steps } = await thief(withSlots(seal, kind), remote);
    assert.deepEqual([now, steps], ['permanently', ['mv DATA_FOLDER/seal.bak REMOVABLE_DISK/']]);
  }
});

test('a thief gets the secrets that are, or may still be, in the recovery folder', async (t) => {
  const kms = await startKms();
  t.after(() => kms.stop());
  const Principal = { AWS: [ACCOUNT, FIRST_ACCOUNT] };
  const Policy = JSON.stringify({
    Statement: [{ Effect: 'Allow', Principal, Action: 'kms:*', Resource: '*' }],
  });
  const key: string = (await kms.call('CreateKey', { Policy })).KeyMetadata.Arn;
  const data = join(folder.path, 'one-disk');
  const recovery = join(folder.path, 'recovery');
  for (const each of [data, recovery]) await mkdir(each);
  const path = join(recovery, 'seal');
  createSealFile(path);
  const seal = new ServerSeal(path, () => ({ data, sealCommand: null, sealPkcs11: null }));
  const describe: CallSeal = async (call) => ({
    ...(await withSlots(seal, 'quorum')(call)),
    RemovedSlots: [{ Id: 'file', Kind: 'file', Generation: 0, OffDisk: false }],
  });
  const thief = async (place: string) => {
    const { host: _, ...machine } = await machineOf(
      { data, seal: describe, endpoint: () => '' },
      '0.0.0.0',
      place,
    );
    return reporterOf(kms, { machine }).ask('stolen-server', key);
  };
  const away = await thief(join(recovery, 'away'));
  assert.equal(away.level, 'only-through');
  assert.equal((await thief('/dev')).level, away.level);
  assert.equal((await thief(recovery)).level, 'permanently');
  // Not even root can look into this one.
  await symlink('closed', join(recovery, 'closed'));
  assert.equal((await thief(join(recovery, 'closed'))).level, 'permanently');
  await rename(path, join(recovery, 'credentials'));
  await overwriteRow(kms.rows, 'access-key', 'AKIAFIRST', {
    account: FIRST_ACCOUNT,
    status: 'Active',
    created: kms.clock.time,
  });
  const { level: now, steps } = await thief(recovery);
  assert.equal(now, 'until-revoked');
  assert.match(steps.join(), /^Take the recovery folder out of the machine/);
});

test('a government that can read a copy without you leaves the original in doubt', async () => {
  const backups = [backupAt(kms.clock.time + 1, { where: 'bucket' })];
  const declared = [
    ownMachine,
    declare('jurisdiction', { party: 'operator', jurisdiction: 'DE' }),
    declare('party', { party: 'Notary', kind: 'seal-holder', owner: 'operator' }),
    declare('holder', { party: 'Notary', secret: 'seal' }),
    ...['Notary', 'backup-provider'].map((party) => declare('jurisdiction', { party, jurisdiction: 'US' })),
  ];
  kms.clock.time += 1000;
  const original = await hsmKey(kms);
  // The backup also has credentials, which could use the original's key if its store were connected.
  const store = {
    id: 'cks-1',
    isConnected: false,
    canConnect: false,
    passwordDiscarded: true,
    passwordSince: 0,
  };
  const given = { backups, declared, hsm: cluster({ store }) };
  assert.equal(await level('US government', given), 'permanently', 'the copy');
  assert.equal(await level('US government', given, original), 'only-through');
  const copy = { holder: key, of: '', first: 0, last: kms.clock.time, sessionKeyCreated: 0 };
  const deliveries = async (topic: string) => (topic === copiesTopic(original) ? [copy] : []);
  assert.equal(await level('US government', { ...given, sources: { deliveries } }, original), 'not-known');
});

test('the description of the set-up covers the jurisdiction of every administrator, and every undeclared node', async () => {
  const declared = [
    ownMachine,
    declare('jurisdiction', { party: 'operator', jurisdiction: 'DE' }),
    declare('party', { party: 'alice', kind: 'root', owner: 'operator' }),
    declare('jurisdiction', { party: 'alice', jurisdiction: 'US' }),
  ];
  const alone = await setUpOf(sourcesOf(kms, { declared }), ACCOUNT);
  assert.deepEqual(alone.operatorJurisdictions.toSorted(), ['DE', 'US']);
  assert.notEqual(alone.machine, 'undeclared');
  const present = [{ host: 'kms-2', user: 'lockholm', seal: byQuorum }];
  const nodes = { present, ever: present, since: 0, hasPlainHttp: false };
  assert.equal(
    (await setUpOf(sourcesOf(kms, { declared, machine: { nodes } }), ACCOUNT)).machine,
    'undeclared',
  );
});

test('the credentials of a backup’s bucket give the backup to whoever reads their file', async () => {
  const { emptyKey, importInto } = importing(() => kms);
  const { Arn } = await emptyKey();
  const { KeyMaterialId: material } = await importInto(Arn, Buffer.alloc(32, 1));
  const backups = [backupAt(kms.clock.time, { where: 'bucket' })];
  kms.clock.time += 1000;
  await kms.call('DeleteImportedKeyMaterial', { KeyId: Arn });
  const given = { backups, declared: [declare('sole', { party: 'tenant', material })] };
  for (const who of ['attacker-with-disk', 'root-attacker'])
    assert.equal(await level(who, given, Arn), 'permanently', who);

  const withInit = { seal: byQuorum, settingSecrets: ['init-material'] } as const;
  assert.equal(
    await level('stolen-server', { declared: given.declared, machine: withInit }, Arn),
    'permanently',
  );
});

test('the account that founded a cluster is one party, whether it is given by name or by id', async () => {
  await overwriteRow(kms.rows, 'account', OTHER_ACCOUNT, { id: OTHER_ACCOUNT, name: 'partner', created: 0 });
  const inStore = await hsmKey(kms);
  const hsm = cluster({ sharing: [{ account: OTHER_ACCOUNT, backupId: 'backup-1', role: 'founder' }] });
  for (const party of [undefined, 'partner', OTHER_ACCOUNT])
    for (const who of ['partner', OTHER_ACCOUNT]) {
      const declared = party ? [declare('jurisdiction', { party, jurisdiction: 'US' })] : [];
      assert.equal(await level(who, { hsm, declared }, inStore), 'not-known', `${party} ${who}`);
    }
  assert.equal(await level('partner', { hsm: cluster() }, inStore), 'no');
});

test('an eavesdropper on plain HTTP sees the data of a key in a custom key store', async () => {
  const given = { hsm: cluster(), machine: { listensBeyondHost: true } };
  assert.equal(await level('eavesdropper', given, await hsmKey(kms)), 'until-revoked');
});

const germanFirm = [
  declare('selfhosted', { account: ACCOUNT }),
  declare('jurisdiction', { party: 'owner', jurisdiction: 'DE' }),
];

test('a declaration about the previous machine does not make this one your own', async () => {
  await overwriteRow(kms.rows, 'account', ACCOUNT, { id: ACCOUNT, name: 'shop', created: 0 });
  const on = (host: string) => ({ declared: [...germanFirm, declare('provider', { party: 'root', host })] });
  assert.equal(await level('US government', on(HOST)), 'no');
  assert.equal(await level('US government', on('previous')), 'permanently');
});

test('confined staff may still have a session from before the custodians', async () => {
  const established = kms.clock.time;
  const people = ['ana', 'ben'].map((name) => ({ name, roles: ['custodian'] }));
  const rules = { people, actions: { rules: { custodian: 1 } }, maxNoticeDelayDays: 0 };
  await overwriteRow(kms.rows, rulesTable.name, RULES_ROW, { established, serial: 1, rules });
  const root = `${ACCOUNT}/${ACCOUNT}`;
  const role = `${ACCOUNT}/AROAEXAMPLE`;
  const staff = (sessionKeysSince: number, ...sessions: readonly Delivery[]) =>
    level('staff', {
      sources: {
        deliveries: async (topic) => (topic === ISSUED ? sessions : []),
        sessionKeysSince: () => sessionKeysSince,
      },
    });
  const session = {
    holder: root,
    of: root,
    first: established - 1,
    last: established + 5,
    sessionKeyCreated: 0,
  };
  assert.equal(await staff(0, session), 'until-revoked');
  assert.equal(await staff(0, { ...session, last: established }), 'only-through', 'it has expired');
  assert.equal(await staff(established + 1, session), 'only-through', 'all sessions were ended');
  const renewed = {
    ...session,
    holder: role,
    of: role,
    first: established + 2,
    sessionKeyCreated: established + 1,
  };
  assert.equal(
    await staff(established + 1, { ...session, of: role }, renewed),
    'until-revoked',
    'it was renewed',
  );
});

test('a "No" warns that notice of an order can be delayed whenever the rules allow a delay', async () => {
  const { value } = (await kms.rows.get(rulesTable, RULES_ROW)) ?? assert.fail();
  const caveats = async (who: string, maxNoticeDelayDays: number) => {
    await overwriteRow(kms.rows, rulesTable.name, RULES_ROW, {
      ...value,
      rules: { ...value.rules, actions: { disclose: { custodian: 1 } }, maxNoticeDelayDays },
    });
    const reporter = reporterOf(kms, { sources: { viewer: ACCOUNT } });
    const asked = await reporter.ask(who, key);
    const explained = await reporter.explain(key, who);
    for (const caveat of asked.caveats) assert.ok(explained.answer.includes(caveat));
    return asked.caveats.join();
  };
  assert.match(await caveats('external-principals', 30), /can be delayed by 30 days/);
  assert.deepEqual([await caveats('provider', 30), await caveats('external-principals', 0)], ['', '']);
});

test('custodians under a foreign jurisdiction are not yours, even on your own server', async () => {
  const abroad = ['ana', 'ben'].map((party) => declare('jurisdiction', { party, jurisdiction: 'US' }));
  assert.equal(
    await level('US government', { declared: [...germanFirm, ownMachine, ...abroad] }),
    'until-revoked',
  );
});

test('another declared tenant is a stranger to your data', async () => {
  const KeyId = (await kms.call('CreateKey')).KeyMetadata.Arn;
  await kms.call('CreateGrant', { KeyId, GranteePrincipal: rootArn(OTHER_ACCOUNT), Operations: ['Decrypt'] });
  for (const names of [['shop', 'partner'], ['partner']]) {
    const declared = names.map((party) => declare('party', { party, kind: 'tenant', owner: 'tenant' }));
    assert.equal(await level('external-principals', { declared }, KeyId), 'until-revoked', names.join());
  }
});

test('an emptied bucket counts until its objects have left the disk and all backups', async (t) => {
  const server = await startRunning();
  t.after(() => server.stop());
  const s3 = async (method: string, path: string) => succeeded(await s3Caller(server)(method, path));
  for (const path of ['/saved', '/saved/a']) await s3('PUT', path);
  assert.equal((await server.command('backup', 'create', join(server.folder, 'backup'))).code, 0);
  await s3('DELETE', '/saved/a');
  await s3('PUT', '/unused');
  await callOperator(server.data, 'EraseStorage', {});
  const ask = (Subject: string) => callOperator(server.data, 'AskCustody', { Who: 'stolen-server', Subject });
  assert.equal((await ask('s3://saved')).Level, 'permanently');
  await assert.rejects(ask('s3://unused'), /holds no object, and none is left/);
  assert.ok((await server.report()).subjects.some(({ name }) => name === 's3://saved'));
});
