/** Collectors on real rows, with a machine, backups and HSMs that a test chooses. */

import { keyArn, newKeyId, type Region } from '../../src/base/ids.ts';
import type { ReporterParts } from '../../src/custody-report/evaluate/parts.ts';
import { Reporter } from '../../src/custody-report/reporter/reporter.ts';
import type { HsmCluster, HsmFacts } from '../../src/custody-report/sources/hsms/hsm-facts.ts';
import type { Declared } from '../../src/custody-report/sources/records/declarations.ts';
import type { KnownBackup, Machine, Sources } from '../../src/custody-report/sources/sources.ts';
import { keyRowId } from '../../src/kms/model/key.ts';
import { recordGeneratedInHsm } from '../../src/kms/model/lineage.ts';
import { joinChanges, untypedTable } from '../../src/platform/database/table.ts';
import { ACCOUNT, REGION, type TestKms } from '../support/kms.ts';
import { overwriteRow } from '../support/rows.ts';

/** The facts of a server without HSMs. */
export const noHsms: HsmFacts = {
  names: async () => ({ hosts: [], users: [], processes: [], places: [], secrets: [] }),
  localDevices: async () => [],
  hostsForNewHsms: () => [],
  askExports: async () => new Map(),
  clustersWithMaterial: async () => undefined,
  ownerOf: async () => undefined,
  hours: async () => ({ total: 0, present: 0 }),
};

export const HOST = 'kms-1';
export const machine: Machine = {
  host: HOST,
  user: 'lockholm',
  endpoint: 'http://127.0.0.1:4566',
  listensBeyondHost: false,
  seal: { path: '/data/seal', isThere: true, inDataFolder: true },
  accessKeysInFolder: ['AKIAAAAAAAAAAAAAAAAA'],
};

export const declare = (fact: string, about: Readonly<Record<string, string>>): Declared => ({
  fact,
  about,
  declaredBy: 'A',
  declaredAt: '2026-11-24',
});
/** Staff may run nothing but the command: else it is the server's user. */
export const commandOnly: readonly Declared[] = [declare('confined', { party: 'staff' })];

export interface Given {
  readonly machine?: Partial<Machine>;
  readonly declared?: readonly Declared[];
  readonly backups?: readonly KnownBackup[];
  readonly hsm?: HsmFacts;
  readonly sources?: Partial<Sources>;
}

const checkpoint = { origin: '', size: 0, root: Buffer.alloc(32), note: '', key: '', time: 0, first: 0 };
const published = async () => ({ ...checkpoint, witnesses: [], earlier: [] });
const tree = { confirmed: published, sign: async () => Buffer.alloc(64) };

export const reporterOf = (kms: TestKms, given: Given = {}): Reporter => new Reporter(sourcesOf(kms, given));

export function sourcesOf({ rows, clock }: TestKms, given: Given = {}): ReporterParts {
  const declared = given.declared ?? commandOnly;
  return {
    rows,
    now: () => clock.now(),
    machine: async () => ({ ...machine, ...given.machine }),
    declared,
    declarations: async () => [{ from: 0, event: '', facts: declared, host: HOST, user: machine.user }],
    declarationsEntries: () => [],
    backups: async () => given.backups ?? [],
    filesTogether: async () => [],
    domainKeys: async () => [1],
    sessionKeysSince: () => 0,
    isDevFolder: () => false,
    suppliedIssuers: () => [],
    erasurePending: async () => false,
    isBucketKeyOpen: () => false,
    isMaterialWithheld: () => false,
    keyOutputs: async () => ({ ciphertexts: 0, dataKeys: new Map(), plaintexts: new Map() }),
    deliveries: async () => [],
    warnings: async () => [],
    keyWarnings: async () => [],
    unusableReason: async () => undefined,
    checksNoSignatures: () => false,
    hsm: given.hsm ?? noHsms,
    journal: { size: 0, catchUp: async () => {}, read: async function* () {} },
    tree,
    ...given.sources,
  };
}

/** The account's one credential, which lies in the data folder too. */
export const withCredential = (kms: TestKms): Promise<void> =>
  overwriteRow(kms.rows, 'access-key', machine.accessKeysInFolder[0] ?? '', {
    account: ACCOUNT,
    status: 'Active',
    created: kms.clock.time,
  });

export const backupAt = (time: number, more: Partial<KnownBackup> = {}): KnownBackup => ({
  id: `b-${time}`,
  path: `/backups/${time}`,
  created: time,
  completed: time,
  domainKeys: [1],
  deleted: undefined,
  where: 'machine',
  ...more,
});

/** The ARN of a key in a custom key store on the cluster, whose rows are as KMS writes them. */
export async function hsmKey({ kms, rows, clock, call }: TestKms, clusterId = 'cluster-1'): Promise<string> {
  const { KeyMetadata } = await call('CreateKey');
  const place = { account: ACCOUNT, region: REGION as Region };
  const made = await kms.keys.get(place, KeyMetadata.KeyId);
  const id = newKeyId();
  const inStore = { id: 'cks-1', handle: 'handle-1', lineage: 'lineage-1' };
  const value = { ...made?.value, id, origin: 'AWS_CLOUDHSM', inStore };
  const when = { time: clock.time, eventId: 'event' };
  const lineage = recordGeneratedInHsm(
    { ...place, id },
    KeyMetadata.CurrentKeyMaterialId,
    { clusterId, lineage: 'lineage-1' },
    when,
  );
  await rows.commit(joinChanges(untypedTable('key').insert(keyRowId(place, id), value), lineage));
  return keyArn(place, id);
}

/** Every key's material is in these clusters, and was never anywhere else. */
export const inClusters = (...clusters: readonly HsmCluster[]): HsmFacts => ({
  ...noHsms,
  clustersWithMaterial: async () => clusters,
  names: async () => ({
    hosts: clusters.flatMap(({ members, open }) => [
      ...members.flatMap(({ host }) => host ?? []),
      ...(open?.machines.flat() ?? []),
    ]),
    users: [],
    processes: [],
    places: [],
    secrets: clusters.map(({ id }) => `crypto-user:${id}`),
  }),
  hours: async () => ({ total: 48, present: 2 }),
});
