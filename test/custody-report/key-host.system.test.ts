/** The answers of a server with a key host: docs/internals/custody-model.md, "With a key host". */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, test } from 'node:test';
import { compareEncryption } from '../../src/custody-report/reporter/compare.ts';
import type { HsmCluster } from '../../src/custody-report/sources/hsms/hsm-facts.ts';
import type { Declared } from '../../src/custody-report/sources/records/declarations.ts';
import type { KeyHosts } from '../../src/custody-report/sources/records/key-hosts.ts';
import type { Machine } from '../../src/custody-report/sources/sources.ts';
import { importing } from '../kms/importing.ts';
import { ACCOUNT, startKms } from '../support/kms.ts';
import { overwriteRow } from '../support/rows.ts';
import {
  backupAt,
  declare,
  type Given,
  HOST,
  hsmKey,
  inClusters,
  machine,
  reporterOf,
  sourcesOf,
} from './collected.ts';

const kms = await startKms();
after(() => kms.stop());
await overwriteRow(kms.rows, 'account', ACCOUNT, { id: ACCOUNT, name: 'first', created: 0 });
const { emptyKey, importInto, runJobs } = importing(() => kms);
const newKey = async (): Promise<string> => (await kms.call('CreateKey')).KeyMetadata.Arn;
const KEY = await newKey();

const KEY_HOST = '10.0.0.2';
const KEEPS = 'They keep any data or data keys that they have decrypted.';
const remote = { host: KEY_HOST, isLocal: false, admitted: 0 };
const onKeyHost = { ...machine.seal, inDataFolder: false, isOnKeyHost: true } as const;
const byQuorum = { needsQuorum: true, slots: ['quorum-1'], heldSlots: ['quorum-1'] };

const company = (party: string, jurisdiction: string, host: string) => [
  declare('party', { party, kind: 'host-provider', owner: party }),
  declare('jurisdiction', { party, jurisdiction }),
  declare('provider', { party, host }),
];
const own = (host: string) => declare('provider', { party: 'root', host });
/** You run the server, in Germany. */
const yours = [
  declare('selfhosted', { account: ACCOUNT }),
  declare('jurisdiction', { party: 'operator', jurisdiction: 'DE' }),
];
const rented = [...yours, ...company('Acme', 'US', HOST)];
const apart = [...rented, own(KEY_HOST)];

function server(
  declared: readonly Declared[] = apart,
  keyHosts: KeyHosts = { all: [remote], since: 0 },
  seal: Partial<Machine['seal']> = {},
): Given {
  return { declared, machine: { keyHosts, seal: { ...onKeyHost, ...seal }, accessKeysInFolder: [] } };
}

const ask = (given: Given, who: string, subject = KEY) => reporterOf(kms, given).ask(who, subject);
const levels = async (given: Given, parties: readonly string[], subject = KEY): Promise<string> =>
  (await Array.fromAsync(parties, async (who) => (await ask(given, who, subject)).level)).join(' ');

/** Returns the answers for the eight ways, by the id of the party. */
async function compare(given: Given): Promise<Record<string, string>> {
  const { Parties, Options } = await compareEncryption({ ...sourcesOf(kms, given), viewer: ACCOUNT });
  const short = {
    permanently: 'ever',
    'until-revoked': 'now',
    'not-known': '?',
    'only-through': 'through',
    no: 'no',
  };
  const column = (index: number) => Options.map(({ Ratings }) => short[Ratings[index]?.Level ?? 'not-known']);
  return Object.fromEntries(Parties.map(({ Actor }, index) => [Actor, column(index).join(' ')]));
}

test('a key host changes the ways whose keys are in the engines, but not those with HSMs', async () => {
  const without = await compare({ declared: rented });
  const withOne = await compare(server());
  assert.equal(without['root-attacker'], 'ever ever ever ever ever now through ever');
  assert.equal(withOne['root-attacker'], 'now now now ever ever now through now');
  for (const party of ['provider', 'authority:US']) {
    assert.equal(without[party], 'ever ever ever ever ever now through no');
    assert.equal(withOne[party], 'now now now ever ever now through no');
  }
  assert.equal(withOne['external-principals'], undefined, 'they have no column while every answer is "No"');
});

test('each such "until revoked" says what the party keeps, and what is assumed', async () => {
  const reporter = reporterOf(kms, server());
  for (const who of ['root-attacker', 'stolen-server', 'provider', 'US government']) {
    const { level, caveats, how, noticed } = await reporter.ask(who, KEY);
    assert.deepEqual([level, caveats[0], noticed], ['until-revoked', KEEPS, 'You would not notice.'], who);
    assert.match(caveats.join(), /neither stolen nor broken into.*tampered.*created or imported/);
    assert.match(how, /keeps what it has read or decrypted/);
    assert.ok((await reporter.explain(KEY, who)).answer.includes(KEEPS));
  }
  const { subjects, warnings } = await reporter.about(KEY);
  assert.ok(subjects[0]?.notes.some((note) => note.endsWith(KEEPS)));
  assert.deepEqual(warnings, []);
  const { Supposed, Options } = await compareEncryption(sourcesOf(kms, server()));
  assert.ok(Supposed.some((text) => text.endsWith(KEEPS)));
  assert.match(Options.at(-1)?.Steps.join() ?? '', /Set up a key host/, 'the last way relies on one too');
});

test('for signing and MAC keys, "until revoked" says that what was signed stays valid', async () => {
  const staysValid = async (arn: string) => {
    const { level, caveats } = await ask(server(), 'root-attacker', arn);
    return [level, caveats.some((caveat) => caveat.startsWith('What was signed stays valid'))];
  };
  assert.deepEqual(await staysValid(KEY), ['until-revoked', false]);
  for (const kind of [
    { KeySpec: 'ECC_NIST_P256', KeyUsage: 'SIGN_VERIFY' },
    { KeySpec: 'HMAC_256', KeyUsage: 'GENERATE_VERIFY_MAC' },
  ] as const)
    assert.deepEqual(await staysValid((await kms.call('CreateKey', kind)).KeyMetadata.Arn), [
      'until-revoked',
      true,
    ]);
});

test('a thief has the pre-shared key, which is worse than a local quorum', async () => {
  const seal = { ...machine.seal, ...byQuorum, isThere: false, inDataFolder: false };
  const local = { declared: rented, machine: { seal, accessKeysInFolder: [] } };
  assert.equal(await levels(local, ['stolen-server']), 'only-through');
  for (const declared of [apart, rented]) {
    const given = server(declared, undefined, byQuorum);
    const { level, because, after } = await ask(given, 'stolen-server');
    assert.deepEqual([level, after], ['until-revoked', undefined]);
    assert.match(because, /through the key host, with the pre-shared key/);
    assert.equal(
      (await reporterOf(kms, given).whenStopped().ask('stolen-server', KEY)).level,
      'until-revoked',
    );
    assert.equal(await levels(given, ['stolen backup']), 'no');
  }
});

test('the pre-shared key opens auto-unlock HSMs and the password of a key store', async () => {
  const key = await hsmKey(kms);
  const store = { id: 'cks-1', isConnected: true, canConnect: true, passwordDiscarded: false };
  const withHsms = (mode: HsmCluster['mode']): Given => ({
    ...server(apart, undefined, byQuorum),
    hsm: inClusters({
      id: 'cluster-1',
      mode,
      members: [{ id: 'hsm-1', host: undefined, user: machine.user, isUnlocked: true }],
      backups: [],
      open: undefined,
      extractable: false,
      store: { ...store, passwordSince: 0 },
    }),
  });
  assert.equal(
    await levels(withHsms('automatic'), ['stolen-server', 'root-attacker'], key),
    'permanently permanently',
  );
  assert.equal(
    await levels(withHsms('manual'), ['stolen-server', 'root-attacker'], key),
    'until-revoked permanently',
  );
});

test('the root and the provider of the key host have the keys permanently', async () => {
  const ann = [declare('party', { party: 'Ann', kind: 'root', owner: 'operator' })];
  const given = server([
    ...rented,
    ...ann,
    declare('root', { party: 'Ann', host: KEY_HOST }),
    ...company('Alpine', 'CH', KEY_HOST),
  ]);
  assert.equal(
    await levels(given, ['Ann', 'Alpine', 'Swiss government', 'Acme', 'US government']),
    'permanently permanently permanently until-revoked until-revoked',
  );
  assert.match((await ask(given, 'Alpine')).because, /the memory of the key host/);
  assert.equal(
    await levels(server([...rented, ...company('Acme', 'US', KEY_HOST)]), ['Acme']),
    'permanently',
  );
});

test('root on the server has the keys permanently, unless others administer the key host', async () => {
  const administers = (party: string, host: string) => [
    declare('party', { party, kind: 'root', owner: 'operator' }),
    declare('root', { party, host }),
    declare('provider', { party, host }),
  ];
  const ownServer = [...yours, ...administers('root', HOST)];
  assert.equal(await levels(server([...ownServer, own(KEY_HOST)]), ['root']), 'permanently');
  const withAnn = server([...ownServer, ...administers('Ann', KEY_HOST)]);
  assert.equal(await levels(withAnn, ['root', 'Ann']), 'until-revoked permanently');
});

test('the operator of a tenant’s server runs its key host too', async () => {
  const given = { ...server([own(HOST), own(KEY_HOST)]), sources: { viewer: ACCOUNT } };
  assert.equal(await levels(given, ['provider', 'root-attacker']), 'permanently until-revoked');
});

test('an undeclared key host earns no credit, and is under every jurisdiction', async () => {
  const parties = ['root-attacker', 'stolen-server', 'US government'];
  const ownServer = [...yours, own(HOST)];
  assert.equal(await levels(server(ownServer), parties), 'permanently permanently permanently');
  assert.equal(
    await levels(server([...ownServer, own(KEY_HOST)]), parties),
    'until-revoked until-revoked no',
  );
  assert.equal(await levels({ declared: ownServer }, ['US government']), 'no');
  const withRootOnly = [...ownServer, declare('root', { party: 'root', host: KEY_HOST })];
  assert.equal(await levels(server(withRootOnly), parties), 'until-revoked until-revoked permanently');
  assert.equal(await levels(server([...ownServer, own('10.0.0.3')]), ['root-attacker']), 'permanently');

  const { warnings, steps, after } = await ask(server(ownServer), 'root-attacker');
  assert.match(warnings.join(), /10\.0\.0\.2 is not declared/);
  assert.deepEqual(steps, ['lockholm custody declare --machine 10.0.0.2 --provider COMPANY_OR_NOBODY']);
  assert.equal(after?.level, 'until-revoked');
});

test('one key host that earns no credit is enough to lose it', async () => {
  const second = { host: '10.0.0.3', isLocal: false, admitted: 0 };
  const both = { all: [remote, second], since: 0 };
  assert.equal(await levels(server(apart, both), ['root-attacker']), 'permanently');
  assert.equal(await levels(server([...apart, own(second.host)], both), ['root-attacker']), 'until-revoked');
});

test('a key host on the server’s machine, or a copy of the seal there, earns no credit', async () => {
  const parties = ['root-attacker', 'stolen-server'];
  for (const given of [
    server(apart, { all: [{ ...remote, isLocal: true }], since: 0 }),
    server(rented, { all: [{ host: HOST, isLocal: false, admitted: 0 }], since: 0 }),
    server(apart, undefined, { earlierSealSteps: ['mv DATA_FOLDER/seal.copy REMOVABLE_DISK/'] }),
  ]) {
    assert.equal(await levels(given, parties), 'permanently permanently');
    assert.match((await ask(given, 'root-attacker')).warnings.join(), /protects nothing/);
  }
});

test('the answer does not send an attacker on the server into a key host that earns no credit', async () => {
  const withCopy = server(apart, undefined, { earlierSealSteps: ['mv DATA_FOLDER/seal.copy DISK/'] });
  for (const given of [withCopy, server(rented)])
    assert.match((await ask(given, 'root-attacker')).because, /server’s memory/);
});

test('after a move of the seal, only material from after a rotation counts', async () => {
  const parties = ['root-attacker', 'stolen-server', 'Acme'];
  const since = kms.clock.time + 1;
  kms.clock.time += 2;
  const later = await newKey();
  const moved = server(apart, { all: [remote] });
  for (const subject of [KEY, later, 'option:customer-managed-key'])
    assert.equal(await levels(moved, parties, subject), 'permanently permanently permanently');
  assert.match(
    (await ask(moved, 'root-attacker')).steps.join('\n'),
    /^On the key host: .*rotate --permit.*create NEW_KEY/s,
  );

  const rotated = server(apart, { all: [remote], since });
  assert.equal(await levels(rotated, parties), 'permanently permanently permanently');
  assert.equal(await levels(rotated, parties, later), 'until-revoked until-revoked until-revoked');
  const { because, steps } = await ask(rotated, 'root-attacker');
  assert.match(because, /kept from when it had the seal/);
  assert.equal(steps[0], 'lockholm key create NEW_KEY');
});

test('imported material earns no credit if another key had it before the rotation', async () => {
  const material = randomBytes(32);
  const importKey = async (bytes: Buffer) => {
    const { KeyId } = await emptyKey();
    await importInto(KeyId, bytes);
    return KeyId;
  };
  await importKey(material);
  const given = server(apart, { all: [remote], since: kms.clock.time + 1 });
  kms.clock.time += 2;
  assert.equal(await levels(given, ['root-attacker'], await importKey(material)), 'permanently');
  assert.equal(await levels(given, ['root-attacker'], await importKey(randomBytes(32))), 'until-revoked');
});

test('deleted material can be used through the key host while a backup has it', async () => {
  const { KeyId } = await emptyKey();
  await importInto(KeyId, randomBytes(32));
  const backups = [backupAt(kms.clock.time)];
  await kms.call('DeleteImportedKeyMaterial', { KeyId });
  await runJobs();
  const { level, next, after } = await ask({ ...server(), backups }, 'stolen-server', KeyId);
  assert.deepEqual(
    [level, next, after?.level],
    ['until-revoked', 'Remove the earlier copies.', 'only-through'],
  );
  assert.equal(await levels(server(), ['stolen-server'], KeyId), 'only-through');
});

test('a former key host keeps the material of its time', async () => {
  const former = { host: '10.0.0.3', isLocal: false, admitted: 0, until: kms.clock.time + 1 };
  kms.clock.time += 2;
  const later = await newKey();
  const hosts = { all: [former, remote], since: 0 };
  const parties = ['Swiss government', 'root-attacker'];
  const declared = server([...apart, ...company('Alpine', 'CH', former.host)], hosts);
  assert.equal(await levels(declared, parties), 'permanently until-revoked');
  assert.equal(await levels(server(apart, hosts), parties), 'permanently permanently');
  assert.equal(await levels(server(apart, hosts), parties, later), 'no until-revoked');
});

test('a company that has run the key host keeps the seal, although it still runs the server', async () => {
  const earlier = [...rented, declare('provider', { party: 'Acme', host: KEY_HOST })];
  const history = [earlier, apart].map((facts, from) => ({ from, facts, event: '', ...machine }));
  const given = { ...server(), sources: { declarations: async () => history } };
  assert.equal(await levels(given, ['Acme', 'root-attacker']), 'permanently until-revoked');
});

test('the next step against an attacker is a key host, unless only the operator could set one up', async () => {
  const { next, steps, after } = await ask({ declared: rented }, 'root-attacker');
  assert.equal(next, 'Move the server’s keys to a key host and encrypt the data again under a new key.');
  assert.equal(after?.level, 'until-revoked');
  assert.match(
    steps.join('\n'),
    /^Consider the cost.*Someone who steals.*seal move.*declare.*rotate --yes.*NEW_KEY/s,
  );
  assert.equal(
    (await ask({ declared: rented }, 'root-attacker', 'option:default-key')).next,
    'Move the server’s keys to a key host.',
  );
  assert.doesNotMatch((await ask({ declared: rented }, 'stolen-server')).steps.join(), /key host/);
  assert.equal(
    (await ask({ declared: [], sources: { viewer: ACCOUNT } }, 'root-attacker')).option,
    'own-hsms',
  );
});
