/** Rule 22: no deletion, replacement or later declaration undoes the exposure of key material. */
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { after, test } from 'node:test';
import { DAY_MS } from '../../src/base/clock.ts';
import type { Answers } from '../../src/cli/declarations/answers.ts';
import { Collector } from '../../src/custody-report/collect/collector.ts';
import { findWithHistory } from '../../src/custody-report/collect/subjects/subjects.ts';
import { collectEvidence } from '../../src/custody-report/evaluate/evidence/evidence.ts';
import { compareLevels, isSafe } from '../../src/custody-rules/levels.ts';
import { ACCOUNT, startKms } from '../support/kms.ts';
import { type Random, rounds, seeded } from '../support/random.ts';
import { overwriteRow } from '../support/rows.ts';
import { ACME, HSM_HOST, OWN, SERVER, Site, VOLUME_HOST } from './changing-site.ts';

const kms = await startKms();
after(() => kms.stop());
await overwriteRow(kms.rows, 'account', ACCOUNT, { id: ACCOUNT, name: 'company', created: 0 });

const [US, JAPAN, GERMANY] = ['US government', 'JP government', 'German government'];
/** No party is ever under this jurisdiction, so this government must always get "No". */
const CONTROL = 'BR government';

const siteWith = (providers: Readonly<Record<string, Answers>> = {}) => new Site(kms).declareAll(providers);
const deleteMaterial = (site: Site, KeyId: string) => site.call('DeleteImportedKeyMaterial', { KeyId });

async function assertExposed(site: Site, ...subjects: readonly string[]): Promise<void> {
  for (const subject of subjects)
    assert.deepEqual(await site.levels(subject, US, 'provider', CONTROL), ['not-known', 'not-known', 'no']);
}

test('deleting imported material leaves its objects "Not known" for the provider and its government', async () => {
  const site = siteWith({ [SERVER]: ACME });
  const key = await site.importKey();
  const object = await site.putObject(key);
  assert.deepEqual(await site.levels(object, US), ['permanently']);
  await deleteMaterial(site, key);
  await assertExposed(site, key, object);
  const { because } = await site.ask(US, object);
  assert.match(because, /can order Acme, who could once copy the key material/);
});

test('a provider that arrives after the deletion needs you to reimport the key', async () => {
  const site = siteWith();
  const key = await site.importKey();
  await deleteMaterial(site, key);
  const { answer, how, because } = await site.declare(SERVER, ACME).ask(US, key);
  assert.deepEqual([answer, how], ['Only through you', 'when you reimport']);
  assert.match(because, /^Once you reimport the key/);
});

test('a provider that arrives after the deletion counts if a backup still had the key', async () => {
  const site = siteWith();
  const key = await site.createKey();
  site.createBackup();
  await site.destroyKey(key);
  assert.deepEqual(await site.declare(SERVER, ACME).levels(key, US), ['permanently']);
  site.deleteBackups();
  await assertExposed(site, key);
});

test('the first declaration replaces the defaults, also for the time before it', async () => {
  const [own, rented] = [new Site(kms), new Site(kms)];
  const key = await own.createKey();
  await own.destroyKey(key);
  own.declare(SERVER, { selfHosted: ACCOUNT, jurisdiction: 'Germany' });
  assert.deepEqual(await own.levels(key, US), ['not-known'], 'the machine counts as rented');
  assert.deepEqual(await own.declareAll().levels(key, US, GERMANY), ['no', 'only-through']);
  await assertExposed(rented.declareAll({ [SERVER]: ACME }), key);
});

test('a government keeps the keys from the time when the provider or the operator was under its jurisdiction', async () => {
  const rented = siteWith({ [SERVER]: ACME });
  const hosted = new Site(kms).declare(SERVER, { ...OWN, jurisdiction: ['US', 'owner=Germany'] });
  const key = await rented.createKey();
  rented.declare(SERVER, { providerJurisdiction: 'Japan' });
  hosted.declare(SERVER, { jurisdiction: 'Japan' });
  const later = await rented.createKey();
  for (const site of [rented, hosted]) {
    assert.deepEqual(await site.levels(key, US, JAPAN, CONTROL), ['not-known', 'permanently', 'no']);
    assert.deepEqual(await site.levels(later, US), ['no']);
  }
});

test('a longer history of the same declarations adds no exposures', async () => {
  const counts = [];
  for (const length of [1, 200]) {
    const site = siteWith({ [SERVER]: ACME });
    const key = await site.createKey();
    for (let entry = 0; entry < length; entry++) site.declare(SERVER, ACME);
    const { sources } = site.declare(SERVER, { providerJurisdiction: 'Japan' });
    const found = await findWithHistory(sources, key);
    const { facts } = await collectEvidence(sources, await Collector.open(sources), found);
    counts.push(facts.facts.filter(({ fact }) => fact === 'ever').length);
  }
  assert.equal(counts[1], counts[0]);
});

test('replacing the provider of a volume host protects only volumes with a new data key', async () => {
  const site = siteWith({ [VOLUME_HOST]: ACME });
  const key = await site.createKey();
  const volume = await site.createVolume(key);
  await volume.attach();
  assert.deepEqual(await site.levels(volume.id, US), ['permanently']);
  await assertExposed(site.declare(VOLUME_HOST, OWN), volume.id);
  await volume.detach();
  await assertExposed(site, volume.id, await volume.snapshot());
  for (const subject of [key, (await site.createVolume(key)).id])
    assert.deepEqual(await site.levels(subject, US), ['no']);
});

test('the provider of HSMs counts after the cluster and its backups are gone', async () => {
  for (const host of [HSM_HOST, SERVER]) {
    const site = siteWith({ [host]: ACME });
    const cluster = await site.createCluster(host === SERVER);
    const key = await site.createKeyInStore(cluster);
    await site.deleteCluster();
    await assertExposed(site, cluster, key);
  }
});

test('a provider that arrives after the HSMs are gone counts if it could open their backups', async () => {
  for (const isSaved of [true, false]) {
    const site = siteWith();
    const cluster = await site.createCluster(true, isSaved ? { secretsOn: { server: kms.clock.time } } : {});
    const key = await site.createKeyInStore(cluster);
    await site.deleteCluster();
    site.declare(SERVER, ACME);
    assert.deepEqual(await site.levels(key, US), ['no'], 'there was no copy');
    await site.expireHsmBackup();
    if (isSaved) await assertExposed(site, cluster, key);
    else assert.deepEqual(await site.levels(key, US), ['no'], 'it never had the unlock code');
  }
});

test('a provider counts if a server backup may have had HSM images that it has pruned since', async () => {
  for (const more of [
    { start: 'automatic' },
    { wasAutoUnlock: true },
    { secretsOn: { server: kms.clock.time } },
  ])
    for (const days of [1, 10]) {
      const site = siteWith();
      const key = await site.createKeyInStore(await site.createCluster(true, more));
      await site.deleteCluster();
      await site.passDays(days);
      site.declare(SERVER, ACME).createBackup({ kind: 'repository', days: 7, completed: undefined });
      assert.deepEqual(await site.levels(key, US), [days === 1 ? 'not-known' : 'no']);
    }
});

test('taking over a server does not undo the access of its earlier operator', async () => {
  for (const first of ['no', ACCOUNT, undefined]) {
    const site = new Site(kms).declare(SERVER, { ...OWN, selfHosted: first, jurisdiction: 'Germany' });
    for (const host of [HSM_HOST, VOLUME_HOST]) site.declare(host, { root: 'root', ...OWN });
    if (first === ACCOUNT) site.declare(SERVER, { selfHosted: 'no' });
    const key = await site.createKey();
    assert.deepEqual(await site.levels(key, GERMANY), ['permanently']);
    site.declare(SERVER, { selfHosted: ACCOUNT });
    site.requireQuorum();
    if (first === undefined) assert.deepEqual(await site.levels(key, GERMANY), ['only-through']);
    else assert.deepEqual(await site.levels(key, GERMANY, 'provider', US), ['not-known', 'not-known', 'no']);
    // The earlier operator may have kept the seal, which opens a seized server.
    const forNewKey = first === undefined ? 'only-through' : 'not-known';
    assert.deepEqual(await site.levels(await site.createKey(), GERMANY, US), [forNewKey, 'no']);
  }
});

test('a provider that could only use a key does not count', async () => {
  const site = siteWith({ [SERVER]: ACME }).useKeyHost('vault.example', OWN);
  const [key, cluster] = [await site.createKey(), await site.createCluster()];
  assert.deepEqual(await site.levels(key, US), ['until-revoked']);
  await site.destroyKey(key);
  await site.deleteCluster();
  for (const subject of [key, cluster]) assert.deepEqual(await site.levels(subject, US), ['no']);
});

test('a former provider of backups counts if its government can also order a holder of the seal', async () => {
  const site = siteWith().declare(SERVER, { role: 'Store=backup-provider', jurisdiction: 'Store=US' });
  const key = await site.createKey();
  site.createBackup({ where: 'bucket' });
  site.declare(SERVER, { holder: 'seal=Kim', jurisdiction: 'Kim=US' });
  assert.deepEqual(await site.levels(key, US), ['permanently']);
  await site.destroyKey(key);
  site.deleteBackups();
  assert.deepEqual(await site.levels(key, US, 'Store', CONTROL), ['not-known', 'no', 'no']);
});

/** Creates subjects of one kind. Returns them with the changes that can follow. */
type Creation = (site: Site, subjects: string[]) => Promise<Record<string, () => Promise<unknown>>>;

const creations: Readonly<Record<string, Creation>> = {
  async 'generated key'(site, subjects) {
    const KeyId = await site.createKey();
    subjects.push(KeyId, await site.putObject(KeyId));
    return { destroy: () => site.destroyKey(KeyId) };
  },
  async 'imported key'(site, subjects) {
    const material = randomBytes(32);
    const key = await site.importKey(material);
    subjects.push(await site.putObject(key));
    return {
      delete: () => deleteMaterial(site, key),
      reimport: () => site.importKey(material, key),
      'delete again': () => deleteMaterial(site, key),
      'import into another key': async () => subjects.push(await site.importKey(material)),
    };
  },
  async 'expiring key'(site, subjects) {
    const ValidTo = kms.clock.time + DAY_MS;
    subjects.push(await site.importKey(undefined, undefined, { ValidTo }));
    return { expire: () => site.passDays(4) };
  },
  async 'multi-Region key'(site, subjects) {
    const key = await site.createKey({ MultiRegion: true });
    subjects.push(key);
    return { replicate: async () => subjects.push(await site.replicate(key)) };
  },
  async 'SSE-S3 and SSE-C'(site, subjects) {
    const object = await site.putObject('SSE-C');
    site.declare(SERVER, { onlyCopy: `customer-keys:${object.split('/')[2]}=tenant` });
    subjects.push(object, await site.putObject('SSE-S3'));
    return {};
  },
  async 'HSM cluster'(site, subjects) {
    const cluster = await site.createCluster();
    subjects.push(cluster, await site.createKeyInStore(cluster));
    return { delete: () => site.deleteCluster() };
  },
  async volume(site, subjects) {
    const { id, attach, detach, snapshot } = await site.createVolume(await site.createKey());
    subjects.push(id);
    await attach();
    return { detach, snapshot: async () => subjects.push(await snapshot()) };
  },
};

/** Changes a machine, a provider or the backups. Returns a description of the change. */
function changeSite(site: Site, hosts: string[], providers: readonly Answers[], { pick }: Random): string {
  const provider = pick(providers);
  const change = pick(['provider', 'provider', 'provider', 'key host', 'backup', 'delete backups'] as const);
  if (change === 'backup') site.createBackup();
  if (change === 'delete backups') site.deleteBackups();
  if (change === 'backup' || change === 'delete backups') return change;
  const host = change === 'key host' ? `vault-${hosts.length}.example` : pick(hosts);
  if (change === 'key host') hosts.push(host);
  if (change === 'key host') site.useKeyHost(host, provider);
  else site.declare(host, provider);
  return `${host}: ${JSON.stringify(provider)}`;
}

/**
 * Runs a random sequence of changes, which ends with the company on its own hardware. A subject that a change
 * adds has the same material as the first subject. Calls `check` after each change.
 */
async function runSequence(
  round: number,
  providers: readonly Answers[],
  random: Random,
  check: (site: Site, subjects: readonly string[], history: string) => Promise<void>,
): Promise<void> {
  const hosts = [SERVER, HSM_HOST, VOLUME_HOST];
  const first = Object.fromEntries(hosts.map((host) => [host, random.pick(providers)]));
  const site = siteWith(first);
  const [kind, create] = Object.entries(creations)[round % Object.keys(creations).length] ?? assert.fail();
  const history = [JSON.stringify(first), kind];
  const subjects: string[] = [];
  const changes = Object.entries(await create(site, subjects));
  for (let step = 0; step < 5 || changes.length > 0; step++) {
    await check(site, subjects, history.join('\n'));
    const [name, change] = (random.below(2) === 0 && changes.shift()) || [];
    await change?.();
    history.push(name ?? changeSite(site, hosts, providers, random));
  }
  await check(site, subjects, history.join('\n'));
  for (const host of hosts) site.declare(host, OWN);
  site.deleteBackups();
  await check(site, subjects, [...history, 'own hardware'].join('\n'));
}

test('after "Yes, permanently", no sequence of changes leads to "No" or "Only through"', async (t) => {
  const random = seeded('exposure');
  const providers = [
    OWN,
    ACME,
    ACME,
    { ...ACME, providerJurisdiction: 'JP' },
    { provider: 'Kumo', providerJurisdiction: 'JP' },
  ];
  const parties = [US, JAPAN, 'provider'];
  let doubts = 0;
  for (let round = 0; round < rounds(14); round++) {
    const exposed = new Map<string, Set<string>>();
    await runSequence(round, providers, random, async (site, subjects, history) => {
      const exposedFirst = [...(exposed.get(subjects[0] ?? '') ?? [])];
      for (const subject of subjects) {
        const able = exposed.get(subject) ?? new Set(exposedFirst);
        exposed.set(subject, able);
        const [control, ...levels] = await site.levels(subject, CONTROL, ...parties);
        assert.equal(control, 'no', `${subject} after:\n${history}`);
        for (const [index, level] of levels.entries()) {
          const party = parties[index] ?? '';
          assert.ok(
            !able.has(party) || !isSafe(level),
            `${party}: ${level} for ${subject} after:\n${history}`,
          );
          if (level === 'permanently') able.add(party);
          if (level === 'not-known') doubts++;
        }
      }
    });
  }
  t.diagnostic(`${doubts} answers were "Not known"`);
  assert.ok(doubts >= 50, String(doubts));
});

test('a company on its own hardware gets "No" without a warning after every sequence of changes', async () => {
  const random = seeded('own hardware');
  for (let round = 0; round < rounds(7); round++)
    await runSequence(round, [OWN], random, async (site, subjects, history) => {
      for (const subject of subjects) {
        const [home = 'no', thief = 'no', ...others] = await site.levels(
          subject,
          GERMANY,
          'stolen-server',
          US,
          'external-principals',
        );
        const context = `${subject} after:\n${history}`;
        assert.deepEqual(others, ['no', 'no'], context);
        assert.ok(home !== 'no' && compareLevels(home, thief) <= 0, `${home} for ${context}`);
      }
    });
});

test('a government that could once copy a session key counts for new keys, until the sessions are revoked', async () => {
  const random = seeded('kept secrets');
  const countries = ['US', 'JP', 'DE'];
  for (let round = 0; round < rounds(4); round++) {
    const site = siteWith();
    site.sessionsRevoked = kms.clock.time;
    const couldCopy = new Set<string>();
    const history: Answers[] = [];
    for (let step = 0; step < 4; step++) {
      const [ofProvider, ofOperator] = [random.pick(countries), random.pick(countries)];
      const [isRented, isHosted] = [random.below(3) > 0, random.below(2) > 0];
      const answers = {
        ...(isRented ? { ...ACME, providerJurisdiction: ofProvider } : OWN),
        selfHosted: isHosted ? 'no' : ACCOUNT,
        jurisdiction: [isHosted ? ofOperator : 'DE', 'owner=DE'],
      };
      history.push(answers);
      if (isRented) couldCopy.add(`${ofProvider} government`);
      if (isHosted) couldCopy.add(`${ofOperator} government`);
      const key = await site.declare(SERVER, answers).createKey();
      const [control, ...levels] = await site.levels(key, CONTROL, ...couldCopy);
      assert.deepEqual([control, levels.filter(isSafe)], ['no', []], JSON.stringify(history));
    }
    site.declareAll().sessionsRevoked = kms.clock.time;
    assert.deepEqual(await site.levels(await site.createKey(), US, JAPAN), ['no', 'no']);
  }
});

test('a government keeps the seal of a holder who has left its jurisdiction', async () => {
  const site = siteWith().declare(SERVER, { role: 'Store=backup-provider', jurisdiction: 'Store=US' });
  site.declare(SERVER, { holder: 'seal=Kim', jurisdiction: 'Kim=US' });
  const key = await site.declare(SERVER, { jurisdiction: 'Kim=Germany' }).createKey();
  site.createBackup({ where: 'bucket' });
  assert.deepEqual(await site.levels(key, US, CONTROL), ['permanently', 'no']);
});

test('a government seizes only the machines whose holder is in its jurisdiction', async () => {
  const own = siteWith();
  assert.deepEqual(await own.levels(await own.createKey(), GERMANY, US), ['permanently', 'no']);
  const rented = siteWith({ [SERVER]: ACME });
  assert.deepEqual(await rented.levels(await rented.createKey(), GERMANY), ['only-through']);
  const inHsms = await rented.createKeyInStore(await rented.createCluster(false, { start: 'automatic' }));
  assert.match((await rented.ask(GERMANY, inHsms)).because, /can seize the HSM host/);
  const key = await own.useKeyHost('vault.example', OWN).createKey();
  assert.deepEqual(await own.levels(key, GERMANY, 'stolen-server'), ['permanently', 'until-revoked']);
  assert.match((await own.ask(GERMANY, key)).next, /two people to unseal/);
});

test('the advice about your own server does not repeat the move to it', async () => {
  const { next } = await siteWith({ [SERVER]: ACME }).ask(GERMANY, 'option:own-server');
  assert.match(next, /^Protect that server against seizure/);
});
