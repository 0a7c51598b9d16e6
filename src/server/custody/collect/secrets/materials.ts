/**
 * Produces facts (simple statements about the system) on key material: where it came from, which files and
 * processes have it, and whether it has been destroyed. The custody rules derive from these facts who can
 * obtain the material.
 */

import type { AccountId } from '../../../../base/ids.ts';
import { assumed, enforced, recorded, withBasis } from '../../../../custody/basis.ts';
import type { Fact, FactOf, FactWithoutBasis } from '../../../../custody/facts.ts';
import { API_PROCESS, DATA_FOLDER, ENGINE } from '../../../../custody/names.ts';
import type { Export, LineageRecord } from '../../../services/kms/index.ts';
import type { Machine } from '../../sources/index.ts';
import { exposures } from '../shared/exposures.ts';
import type { KeyHistory, MaterialHistory } from '../shared/key-history.ts';
import { engineHostOf } from '../shared/key-hosts.ts';
import { type ExposureContext, engineExposures } from '../shared/material-exposures.ts';
import { storedIn } from '../shared/stored-secrets.ts';

export interface MaterialContext extends ExposureContext {
  /** Returns the party that owns an account. */
  readonly tenantOf: (account: AccountId) => string;
  readonly domainKeys: readonly number[];
  /** Whether deleted material is still to be erased from the database's files. */
  readonly erasurePending: boolean;
  /**
   * Whether the material with this lineage ID (which all its copies in HSMs share) comes from one of this
   * server's clusters.
   */
  readonly knowsHsm: (lineage: string) => boolean;
  /** Whether any key currently has the material, including related keys in other Regions. */
  readonly isHeld: (materialId: string) => boolean;
  /** Whether an HSM may have exported the material without reporting it. */
  readonly mayHaveUnknownExports: (material: MaterialHistory) => boolean;
  /**
   * Returns an export that no key of this server imported. Any holder of its unwrapping key has the material.
   */
  readonly findUntracedExport: (material: MaterialHistory) => Export | undefined;
}

const locationFacts: Readonly<Record<MaterialHistory['backend'], typeof engineFacts>> = {
  engine: engineFacts,
  // ../hsms/hsm.ts produces these facts.
  hsm: () => [],
  // ../copies/disk-facts.ts produces these facts.
  volume: () => [],
  client: ({ machine, accessPeriods }, key, { id }) => [
    ...inRequests(machine, key, id),
    // Clients may have sent the same key for other buckets before, so every period counts.
    ...exposures(id, [{ begin: { time: 0, entry: '' } }], accessPeriods, ({ server }) => server.memory),
  ],
};

/**
 * Returns the origin of each material of a key and, unless HSMs hold it, its locations and who could have
 * copied it in the past.
 */
export const materialFacts = (context: MaterialContext, key: KeyHistory): readonly Fact[] =>
  key.materials.flatMap((material) => [
    ...withBasis(recorded(key.name === undefined ? 'store' : 'lineage'), {
      fact: 'material',
      key: key.nameInFacts,
      material: material.id,
    }),
    ...originFacts(context, key, material),
    ...locationFacts[material.backend](context, key, material),
  ]);

/**
 * Returns the facts about the material's origin. The origin is `outside`, which means that an unknown person
 * may have a copy, if any import or export cannot be traced.
 */
function originFacts(context: MaterialContext, key: KeyHistory, material: MaterialHistory): readonly Fact[] {
  const { knowsHsm, mayHaveUnknownExports, findUntracedExport } = context;
  const originFact = (from: FactOf<'came'>['from'], entry?: string): readonly Fact[] =>
    withBasis(recorded('lineage', entry), { fact: 'came', material: material.id, from });
  const untracedExport = findUntracedExport(material);
  if (untracedExport !== undefined) return originFact('outside', `export/${untracedExport.wrappedHash}`);
  if (mayHaveUnknownExports(material)) return originFact('outside');
  const imported = (entry?: string) => [
    ...originFact('outside', entry),
    ...importerFacts(context, key, material),
  ];
  if (material.hsmOrigin === 'imported' || material.hsmOrigin === 'unwrapped') return imported();
  if (key.name === undefined) return originFact(material.wasOutside ? 'outside' : 'inside');
  const arrivals = material.lineage.filter(({ event }) => event === 'imported');
  const unknown = arrivals.find((arrival) => !isReceipted(arrival, knowsHsm));
  if (unknown !== undefined) return imported(unknown.eventId);
  const [first] = arrivals;
  if (first !== undefined) return originFact('receipt', first.eventId);
  const creation = material.lineage.find(({ event }) => event === 'made' || event === 'replicated');
  return creation === undefined ? originFact('outside') : originFact('inside', creation.eventId);
}

const IMPORTER_ONLY = 'only whoever imported the key has its original';

/**
 * Assumes that only the importer has the original of an imported key, unless a holder is declared. No record
 * can prove that. But without the assumption, every answer about the key would be "Not known", which would
 * hide all other differences. present/notes/caveats.ts states the assumption in the answers.
 */
const importerFacts = (
  { people, tenantOf }: MaterialContext,
  { account }: KeyHistory,
  { id: material }: MaterialHistory,
): readonly Fact[] =>
  people.each('sole').some((declared) => declared.material === material)
    ? []
    : withBasis(assumed(IMPORTER_ONLY, 'importer-only'), {
        fact: 'sole',
        party: tenantOf(account),
        material,
      });

/** Whether an import is traced, by an HSM's receipt, to a cluster of this server. */
const isReceipted = ({ arrival }: LineageRecord, knowsHsm: (lineage: string) => boolean): boolean =>
  arrival?.from !== undefined && knowsHsm(arrival.from.lineage);

function engineFacts(context: MaterialContext, key: KeyHistory, material: MaterialHistory): readonly Fact[] {
  const { machine, domainKeys } = context;
  const { id, storagePeriods } = material;
  const last = storagePeriods.at(-1);
  if (last === undefined) return [];
  const stored = storedIn(DATA_FOLDER, domainKeys, { kind: 'key-material', name: id });
  const neverExported = enforced(
    'the engine, which never returns material in plaintext',
    engineHostOf(machine),
  );
  const extractable = (process: string): FactWithoutBasis => ({
    fact: 'extractable',
    process,
    material: id,
    answer: 'no',
  });
  return [
    ...withBasis(recorded('store', last.begin.entry), ...stored),
    ...withBasis(neverExported, extractable(API_PROCESS), extractable(ENGINE)),
    ...engineExposures(context, key, material),
    ...(last.end === undefined ? inMemory(machine, key, id) : destructionFacts(context, id, last.end.entry)),
  ];
}

/**
 * Returns the facts about an SSE-C key. It is in the API process's memory, because every read or write of the
 * object contains it.
 */
const inRequests = ({ host }: Machine, key: KeyHistory, id: string): readonly Fact[] =>
  withBasis(
    enforced('the API process, to which clients send the key with each request', host),
    { fact: 'mem', process: API_PROCESS, secret: id },
    { fact: 'live', process: API_PROCESS, key: key.nameInFacts },
    { fact: 'passes', process: API_PROCESS, key: key.nameInFacts },
  );

const inMemory = (machine: Machine, key: KeyHistory, id: string): readonly Fact[] =>
  withBasis(
    enforced('the engine', engineHostOf(machine)),
    { fact: 'mem', process: ENGINE, secret: id },
    { fact: 'live', process: ENGINE, key: key.nameInFacts },
    { fact: 'passes', process: ENGINE, key: key.nameInFacts },
    { fact: 'passes', process: API_PROCESS, key: key.nameInFacts },
  );

/**
 * Returns the `destroyed` fact of a deleted material. The fact is omitted until the material is erased from
 * the database's files, and while a related key still has it.
 */
function destructionFacts(
  { erasurePending, isHeld }: MaterialContext,
  id: string,
  entry: string,
): readonly Fact[] {
  if (erasurePending || isHeld(id)) return [];
  return withBasis(recorded('journal', entry), { fact: 'destroyed', secret: id, place: DATA_FOLDER, entry });
}
