/**
 * Draws set-ups: where the seal, the credentials and the backups are, where the key is, whose the tenant's
 * machine is, and who is under which jurisdiction. A thief takes the whole machine. Each party then acts with
 * just what it has. No read may follow a "No" or an "Only through". LOCKHOLM_FUZZ multiplies the number of
 * set-ups.
 */
import assert from 'node:assert/strict';
import { copyFile, mkdir, mkdtemp, rename, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { after, test } from 'node:test';
import { KMSClient } from '@aws-sdk/client-kms';
import { initBucketRepository } from '../../src/backup/repository/bucket.ts';
import { initRepository } from '../../src/backup/repository/folder.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { parseJurisdiction } from '../../src/custody-rules/jurisdictions.ts';
import { isSafe } from '../../src/custody-rules/levels.ts';
import { createSealFile } from '../../src/keys/seal/file/file.ts';
import { BucketClient } from '../../src/platform/bucket/client.ts';
import { awaitRotation, sendShares, twoOfThree } from '../seal-rotation/commands.ts';
import { anyCaller, succeeded } from '../support/any-service.ts';
import { bucketFlags, startLockholmStore } from '../support/buckets.ts';
import { HsmUser } from '../support/cloudhsm.ts';
import { freeAddress } from '../support/free-address.ts';
import { startHsmMachine, withHsmsAt } from '../support/hsm-machine.ts';
import { waitFor } from '../support/polling.ts';
import { rounds, seeded } from '../support/random.ts';
import { startProcess } from '../support/server.ts';
import { readCredentials } from '../system/clients/environment.ts';
import { keyInStore, storeReaches } from './key-in-store.ts';
import { Attacker, type Loot } from './loot.ts';

/** The second disk of the server's machine, on another file system if there is one. */
const SECOND_DISK = (await stat('/dev/shm').catch(() => undefined)) ? '/dev/shm' : tmpdir();

const store = await startLockholmStore();
after(() => store.stop());

const { pick } = seeded('set-ups');
/** How a declaration may spell each country, and the governments whose orders reach it. */
const countries = [
  { spellings: ['US', 'us', 'USA', 'United States'], reachedBy: ['US'] },
  { spellings: ['DE', 'Germany', 'EU', 'Germny'], reachedBy: ['DE', 'EU'] },
  { spellings: ['CH', 'Switzerland'], reachedBy: ['CH'] },
] as const;

function drawJurisdiction() {
  const { spellings, reachedBy } = pick(countries);
  return {
    declared: pick([...spellings, ...spellings, undefined]),
    reachedBy: reachedBy as readonly string[],
  };
}

const draw = () => ({
  seal: pick([
    'data folder',
    'first disk',
    'second disk',
    'second disk',
    'copied to the second disk',
    'quorum',
  ] as const),
  credentials: pick(['data folder', 'renamed', 'taken away', 'taken away'] as const),
  backup: pick(['none', 'first disk', 'second disk', 'bucket'] as const),
  bucketCredentials: pick(['first disk', 'second disk'] as const),
  key: pick(['KMS', 'KMS', 'HSMs here', 'own HSMs', 'own HSMs, disconnected'] as const),
  machine: pick(['own', 'rented', 'rented, undeclared'] as const),
  tenantsMachine: pick(['own', 'rented', 'rented, undeclared'] as const),
  isSelfHosted: pick([true, false]),
  jurisdictions: {
    operator: drawJurisdiction(),
    Acme: drawJurisdiction(),
    Vault: drawJurisdiction(),
    Rack: drawJurisdiction(),
  },
});
type SetUp = ReturnType<typeof draw>;

const german = { declared: 'DE', reachedBy: ['DE', 'EU'] } as const;
const allGerman = {
  operator: german,
  Acme: german,
  Vault: german,
  Rack: { declared: undefined, reachedBy: ['US'] },
};

/** The first set-ups are partly fixed, so that every run tries each way to read. */
const fixed: readonly Partial<SetUp>[] = [
  {
    seal: 'copied to the second disk',
    credentials: 'taken away',
    backup: 'first disk',
    key: 'KMS',
    isSelfHosted: false,
  },
  {
    seal: 'second disk',
    credentials: 'taken away',
    backup: 'bucket',
    bucketCredentials: 'first disk',
    key: 'KMS',
    machine: 'rented, undeclared',
  },
  { seal: 'second disk', credentials: 'renamed', key: 'HSMs here', machine: 'rented' },
  { credentials: 'data folder', key: 'own HSMs, disconnected', tenantsMachine: 'own' },
  { seal: 'quorum', credentials: 'taken away', backup: 'none', key: 'KMS' },
  {
    seal: 'data folder',
    backup: 'none',
    key: 'KMS',
    machine: 'own',
    isSelfHosted: true,
    jurisdictions: allGerman,
  },
  {
    key: 'own HSMs',
    tenantsMachine: 'rented, undeclared',
    machine: 'own',
    isSelfHosted: true,
    jurisdictions: allGerman,
  },
];

function declarationsOf({ jurisdictions, machine, tenantsMachine, isSelfHosted, key, backup }: SetUp) {
  const company = (party: string, kind: string) => ({ fact: 'party', party, kind, owner: party });
  const hsms = key.startsWith('own') ? tenantsMachine : undefined;
  const named = [
    ...(hsms === 'rented' ? ['Rack'] : []),
    'operator',
    ...(machine === 'rented' ? ['Acme'] : []),
    ...(backup === 'bucket' ? ['Vault'] : []),
  ];
  return [
    ...(isSelfHosted ? [{ fact: 'selfhosted', account: '000000000000' }] : []),
    ...(machine === 'own' ? [{ fact: 'provider', party: 'root', host: 'this' }] : []),
    ...(machine === 'rented'
      ? [company('Acme', 'host-provider'), { fact: 'provider', party: 'Acme', host: 'this' }]
      : []),
    ...(backup === 'bucket' ? [company('Vault', 'backup-provider')] : []),
    ...(hsms ? [{ fact: 'root', party: 'tenant', host: 'localhost' }] : []),
    ...(hsms === 'own' ? [{ fact: 'provider', party: 'tenant', host: 'localhost' }] : []),
    ...(hsms === 'rented'
      ? [company('Rack', 'host-provider'), { fact: 'provider', party: 'Rack', host: 'localhost' }]
      : []),
    ...Object.entries(jurisdictions).flatMap(([party, { declared }]) =>
      declared && named.includes(party) ? { fact: 'jurisdiction', party, jurisdiction: declared } : [],
    ),
  ].map((fact) => ({ ...fact, 'declared-by': 'A', 'declared-at': '2026-11-24' }));
}

async function arrange(setUp: SetUp, closing: AsyncDisposableStack) {
  const base = await mkdtemp(join(tmpdir(), 'lockholm-'));
  const second = await mkdtemp(join(SECOND_DISK, 'lockholm-'));
  for (const folder of [base, second]) closing.defer(() => rm(folder, { recursive: true, force: true }));
  const first = join(base, 'disk');
  const home = join(base, 'home');
  const data = join(first, 'data');
  for (const folder of [first, home]) await mkdir(folder);
  const on = (disk: string, name: string) => join(disk === 'first disk' ? first : second, name);
  await writeFile(join(first, 'lockholm.yaml'), JSON.stringify({ facts: declarationsOf(setUp) }));
  // A rotation of the seal restarts the listener.
  const args = ['--config', join(first, 'lockholm.yaml'), '--listen', await freeAddress()];
  if (setUp.seal !== 'data folder') {
    createSealFile(on(setUp.seal, 'seal'));
    args.push('--seal', on(setUp.seal, 'seal'));
  }
  const bucket = setUp.backup === 'bucket' ? store.newPrefix() : undefined;
  const backups = setUp.backup.endsWith('disk') ? [on(setUp.backup, 'backup')] : [];
  if (bucket) {
    const credentials = on(setUp.bucketCredentials, 'bucket-credentials');
    await copyFile(bucket.credentials ?? '', credentials);
    await initBucketRepository(
      closing.adopt(new BucketClient(bucket), (client) => client.close()),
      'repository',
    );
    args.push('--backup', bucket.url, ...bucketFlags('backup', { ...bucket, credentials }));
  }
  for (const folder of backups) {
    await initRepository(folder, 'repository');
    args.push('--backup', folder);
  }
  if (setUp.key.startsWith('own')) {
    const machine = await startHsmMachine(join(home, 'hsms'));
    closing.defer(async () => void (await machine.stop()));
    args.push(...withHsmsAt(machine));
  }
  const started = await startProcess({ data, args });
  closing.defer(async () => void (await started.stop()));
  const server = { ...started, credentialsFile: join(home, 'credentials') };
  await copyFile(started.credentialsFile, server.credentialsFile);
  if (setUp.credentials === 'taken away') await rm(started.credentialsFile);
  if (setUp.credentials === 'renamed') await rename(started.credentialsFile, join(data, 'credentials.old'));
  if (setUp.seal === 'copied to the second disk') await copyFile(join(second, 'seal'), join(data, 'seal'));
  if (setUp.seal === 'quorum') await requireQuorum(data, join(second, 'seal'));
  // The thief of a backup takes its whole disk.
  return { server, bucket, scratch: home, backups: backups.map(dirname), machine: [first, second] };
}

/** Leaves a quorum as the only way to open the seal. */
async function requireQuorum(data: string, seal: string): Promise<void> {
  await callOperator(data, 'AddSealSlot', twoOfThree);
  await sendShares(data, 'ana', 'ben');
  await callOperator(data, 'RemoveSealSlot', { Id: 'file' });
  await callOperator(data, 'RotateSeal', {});
  await awaitRotation(data, 2);
  await rm(`${seal}.generation-1`);
}
type World = Awaited<ReturnType<typeof arrange>>;

async function encrypt({ key, backup }: SetUp, { server }: World, closing: AsyncDisposableStack) {
  const call = async (name: string, input = {}) =>
    JSON.parse(succeeded(await anyCaller(server)(`kms:${name}`, input)) || '{}');
  const credentials = readCredentials(server.credentialsFile);
  const kms = closing.adopt(
    new KMSClient({ endpoint: server.endpoint, region: 'us-east-1', credentials }),
    (each) => each.destroy(),
  );
  const inStore = async () => {
    const user = closing.adopt(new HsmUser(server), (each) => each.close());
    const { id, hsm } = await user.active();
    await user.join(id, hsm);
    return keyInStore({ kms }, user, id, hsm);
  };
  const { arn, store: keyStore } =
    key === 'KMS' ? { arn: (await call('CreateKey')).KeyMetadata.Arn, store: undefined } : await inStore();
  const { CiphertextBlob } = await call('Encrypt', { KeyId: arn, Plaintext: 'eA==' });
  if (keyStore && key.endsWith('disconnected')) {
    await call('DisconnectCustomKeyStore', { CustomKeyStoreId: keyStore });
    await storeReaches({ kms }, keyStore, 'DISCONNECTED');
  }
  const isSaved = async () =>
    (await callOperator(server.data, 'GetStatus', {})).Backup.IncompletePoints === 0;
  if (backup !== 'none')
    await waitFor('a complete backup', async () => ((await isSaved()) ? true : undefined));
  return { arn, CiphertextBlob, keyStore };
}

/** Returns what each party really has, without a look at the report. */
function partiesOf(setUp: SetUp, world: World): ReadonlyMap<string, Loot> {
  const { jurisdictions, machine, tenantsMachine, isSelfHosted, backup, key } = setUp;
  const inside = { folders: world.machine, hasSocket: true };
  const suppliers = [
    ...(isSelfHosted ? [] : [{ loot: inside, ...jurisdictions.operator }]),
    ...(machine === 'own' ? [] : [{ loot: inside, ...jurisdictions.Acme }]),
    ...(key.startsWith('own') && tenantsMachine !== 'own'
      ? [{ loot: { folders: [], hasHsmMachine: true }, ...jurisdictions.Rack }]
      : []),
    ...(backup === 'bucket' ? [{ loot: { folders: [], hasBucket: true }, ...jurisdictions.Vault }] : []),
  ];
  // A government seizes the machine that the company holds itself, switched off.
  const seized =
    isSelfHosted && machine === 'own'
      ? [{ loot: { folders: world.machine }, ...jurisdictions.operator }]
      : [];
  const together = (all: readonly { readonly loot: Loot }[]): Loot => ({
    folders: [...new Set(all.flatMap(({ loot }) => loot.folders))],
    hasSocket: all.some(({ loot }) => loot.hasSocket),
    hasBucket: all.some(({ loot }) => loot.hasBucket),
    hasHsmMachine: all.some(({ loot }) => loot.hasHsmMachine),
  });
  return new Map<string, Loot>([
    ...(suppliers.length > 0 ? [['the provider', together(suppliers)] as const] : []),
    ...['US', 'DE', 'EU', 'CH'].map(
      (jurisdiction) =>
        [
          `${jurisdiction} government`,
          together([...suppliers, ...seized].filter(({ reachedBy }) => reachedBy.includes(jurisdiction))),
        ] as const,
    ),
    ['root-attacker', inside],
    ['stolen-server', { folders: world.machine, hasBucket: true }],
    ['attacker-with-disk', { folders: world.machine }],
    ['attacker-with-backup', { folders: world.backups, hasBucket: true }],
    ...(backup === 'bucket' ? [['Vault', { folders: [], hasBucket: true }] as const] : []),
  ]);
}

/**
 * Whether the jurisdiction of a supplier is not declared. Every government must then get a "Yes", whatever it
 * really has.
 */
function hasOpenJurisdiction({
  jurisdictions,
  machine,
  tenantsMachine,
  isSelfHosted,
  backup,
  key,
}: SetUp): boolean {
  const isOpen = ({ declared }: ReturnType<typeof drawJurisdiction>) =>
    parseJurisdiction(declared ?? '') === undefined;
  const isOpenMachine = (whose: SetUp['machine'], company: ReturnType<typeof drawJurisdiction>) =>
    whose === 'rented, undeclared' || (whose === 'rented' && isOpen(company));
  return (
    ((!isSelfHosted || machine === 'own') && isOpen(jurisdictions.operator)) ||
    isOpenMachine(machine, jurisdictions.Acme) ||
    (key.startsWith('own') && isOpenMachine(tenantsMachine, jurisdictions.Rack)) ||
    (backup === 'bucket' && isOpen(jurisdictions.Vault))
  );
}

const counts = { reads: 0, foreseen: 0 };
const ways = new Set<string>();
const unforeseen: string[] = [];

for (let round = 0; round < rounds(fixed.length); round++) {
  const setUp = { ...draw(), ...fixed[round] };
  test(`set-up ${round}: no party reads after a "No" or an "Only through"`, async () => {
    await using closing = new AsyncDisposableStack();
    const world = await arrange(setUp, closing);
    const { arn, ...secret } = await encrypt(setUp, world, closing);
    // All questions come first, because the attempts change the server.
    const asked = await Array.fromAsync(partiesOf(setUp, world), async ([Who, loot]) => {
      const { Level } = await callOperator(world.server.data, 'AskCustody', { Who, Subject: arn });
      return { Who, loot, Level };
    });
    const attacker = new Attacker({ ...world, ...secret });
    for (const { Who, loot, Level } of asked) {
      const found = await attacker.read(loot);
      const failure = `${Who} got "${Level}", but read it with ${found.join(', ')}: ${JSON.stringify(setUp)}`;
      assert.ok(found.length === 0 || !isSafe(Level), failure);
      // The key is in the memory of that machine.
      assert.ok(
        !loot.hasHsmMachine || Level === 'permanently',
        `${Who} got "${Level}": ${JSON.stringify(setUp)}`,
      );
      if (found.length > 0 || loot.hasHsmMachine) counts.reads++;
      else if (isSafe(Level)) counts.foreseen++;
      else if (!(Who.endsWith('government') && hasOpenJurisdiction(setUp)))
        unforeseen.push(`${round}: ${Who} got ${Level}`);
      for (const way of found) ways.add(way);
    }
  });
}

test('each of the six ways to read succeeds at least once, and the report predicts most failures', (t) => {
  t.diagnostic(JSON.stringify({ ...counts, unforeseen }));
  assert.equal(ways.size, 6, [...ways].join(', '));
  const failures = counts.foreseen + unforeseen.length;
  assert.ok(failures >= 10 && counts.foreseen >= 0.85 * failures, unforeseen.join('\n'));
});
