/**
 * Produces the facts about a key's *materials*: its secret bytes, of which a rotated key has several. The
 * rules give a material to every party that can reach one of its copies, so the facts answer two questions:
 *
 * 1. **Where did it come from?** A material counts as `inside` only if a record shows that it was generated
 *    here, and as `receipt` only if every import is traced to one of this server's HSMs. Otherwise it has
 *    been `outside`, and an unknown party may have a copy.
 * 2. **Where is it, and who could have copied it?** That depends on its *backend*, the component that holds
 *    it. Most materials are held by the *engine*, the process that performs the server's cryptography.
 *
 * The evidence is the material's *lineage*: the records of its creation, imports and deletion
 * (../shared/key-history.ts). A *receipt* is an HSM's record of an export. custody-rules/facts.ts defines
 * each kind of fact.
 */

import type { AccountId } from '@lockholm/base/ids';
import { assumed, enforced, recorded, withBasis } from '@lockholm/custody-rules/basis';
import type { Fact, FactOf } from '@lockholm/custody-rules/facts';
import { API_PROCESS, DATA_FOLDER, ENGINE } from '@lockholm/custody-rules/names';
import type { Export, LineageRecord } from '@lockholm/kms';
import type { Machine } from '../../sources/index.ts';
import { exposures, SINCE_ALWAYS } from '../shared/exposures.ts';
import type { KeyHistory, MaterialHistory } from '../shared/key-history.ts';
import { engineHostOf } from '../shared/key-hosts.ts';
import { type ExposureContext, engineExposures } from '../shared/material-exposures.ts';
import { storedIn } from '../shared/stored-secrets.ts';

export interface MaterialContext extends ExposureContext {
  /** Returns the party that owns an account. */
  readonly tenantOf: (account: AccountId) => string;
  /** The IDs of the domain keys, under which the database's copy of a material is encrypted. */
  readonly domainKeys: readonly number[];
  /** Whether deleted material is still to be erased from the database's files. */
  readonly erasurePending: boolean;
  /**
   * Whether the material with this lineage ID (which all its copies in HSMs share) comes from one of this
   * server's clusters.
   */
  readonly knowsHsm: (lineage: string) => boolean;
  /** Whether any key, in any Region, still has the material. Multi-Region keys share their materials. */
  readonly isHeld: (materialId: string) => boolean;
  /** Whether an HSM may have exported the material without reporting it. */
  readonly mayHaveUnknownExports: (material: MaterialHistory) => boolean;
  /**
   * Returns an export that no key of this server imported. Any holder of its unwrapping key has the material.
   */
  readonly findUntracedExport: (material: MaterialHistory) => Export | undefined;
}

/** Returns the facts about every material that the key has, or has had. */
export const materialFacts = (context: MaterialContext, key: KeyHistory): readonly Fact[] =>
  key.materials.flatMap((material) => [
    ...withBasis(recorded(isKmsKey(key) ? 'lineage' : 'store'), {
      fact: 'material',
      key: key.nameInFacts,
      material: material.id,
    }),
    ...originFacts(context, key, material),
    ...locationFacts(context, key, material),
  ]);

/** Whether the key is in KMS. Other keys, such as SSE-S3 root keys, have no lineage records. */
const isKmsKey = (key: KeyHistory): boolean => key.name !== undefined;

interface Origin {
  readonly from: FactOf<'came'>['from'];
  /** The record that shows the origin, if there is one. */
  readonly entry?: string;
  /** Set if the material is `outside` because its owner imported it from an unknown source. */
  readonly isUntracedImport?: true;
}

function originFacts(context: MaterialContext, key: KeyHistory, material: MaterialHistory): readonly Fact[] {
  const { from, entry, isUntracedImport } = findOrigin(context, key, material);
  return [
    ...withBasis(recorded('lineage', entry), { fact: 'came', material: material.id, from }),
    ...(isUntracedImport ? assumeOnlyImporterHasOriginal(context, key, material) : []),
  ];
}

/** Decides a material's origin. Exports come first: one that cannot be traced outweighs any other record. */
function findOrigin(context: MaterialContext, key: KeyHistory, material: MaterialHistory): Origin {
  const untracedExport = context.findUntracedExport(material);
  if (untracedExport !== undefined) return { from: 'outside', entry: `export/${untracedExport.wrappedHash}` };
  if (context.mayHaveUnknownExports(material)) return { from: 'outside' };

  const wasImportedIntoHsm = material.hsmOrigin === 'imported' || material.hsmOrigin === 'unwrapped';
  if (wasImportedIntoHsm) return { from: 'outside', isUntracedImport: true };

  if (isKmsKey(key)) return originInLineage(context, material.lineage);
  return { from: material.wasOutside ? 'outside' : 'inside' };
}

/** Reads the origin of a KMS key's material from its lineage. */
function originInLineage({ knowsHsm }: MaterialContext, lineage: readonly LineageRecord[]): Origin {
  const isFromOwnHsm = ({ arrival }: LineageRecord) =>
    arrival?.from !== undefined && knowsHsm(arrival.from.lineage);
  const imports = lineage.filter(({ event }) => event === 'imported');

  const untracedImport = imports.find((record) => !isFromOwnHsm(record));
  if (untracedImport !== undefined)
    return { from: 'outside', entry: untracedImport.eventId, isUntracedImport: true };

  const [firstImport] = imports;
  if (firstImport !== undefined) return { from: 'receipt', entry: firstImport.eventId };

  const creation = lineage.find(({ event }) => event === 'made' || event === 'replicated');
  return creation === undefined ? { from: 'outside' } : { from: 'inside', entry: creation.eventId };
}

const IMPORTER_ONLY = 'only whoever imported the key has its original';

/**
 * Assumes that only the importer has the original of an imported key, unless a holder is declared. No record
 * can prove that. But without the assumption, every answer about the key would be "Not known", which would
 * hide all other differences. present/notes/caveats.ts states the assumption in the answers.
 */
function assumeOnlyImporterHasOriginal(
  { people, tenantOf }: MaterialContext,
  key: KeyHistory,
  material: MaterialHistory,
): readonly Fact[] {
  const isHolderDeclared = people.each('sole').some((declared) => declared.material === material.id);
  if (isHolderDeclared) return [];
  return withBasis(assumed(IMPORTER_ONLY, 'importer-only'), {
    fact: 'sole',
    party: tenantOf(key.account),
    material: material.id,
  });
}

/** Returns where a material is now, and who could have copied it in the past. */
function locationFacts(
  context: MaterialContext,
  key: KeyHistory,
  material: MaterialHistory,
): readonly Fact[] {
  switch (material.backend) {
    case 'engine':
      return engineMaterialFacts(context, key, material);
    case 'client':
      return customerProvidedKeyFacts(context, key, material);
    case 'hsm': // See ../hsms/hsm.ts.
    case 'volume': // See ../copies/disk-facts.ts.
      return [];
  }
}

/**
 * Returns the facts about a material that the engine holds. The database in the data folder stores it under
 * the domain keys, and no call returns it. It is in the engine's memory until it is deleted.
 */
function engineMaterialFacts(
  context: MaterialContext,
  key: KeyHistory,
  material: MaterialHistory,
): readonly Fact[] {
  const { machine, domainKeys } = context;
  const { id } = material;
  const latestPeriod = material.storagePeriods.at(-1);
  if (latestPeriod === undefined) return [];
  const { begin: storage, end: deletion } = latestPeriod;
  return [
    ...withBasis(
      recorded('store', storage.entry),
      ...storedIn(DATA_FOLDER, domainKeys, { kind: 'key-material', name: id }),
    ),
    ...withBasis(
      enforced('the engine, which never returns material in plaintext', engineHostOf(machine)),
      { fact: 'extractable', process: API_PROCESS, material: id, answer: 'no' },
      { fact: 'extractable', process: ENGINE, material: id, answer: 'no' },
    ),
    ...engineExposures(context, key, material),
    ...(deletion === undefined
      ? engineMemoryFacts(machine, key, id)
      : destructionFacts(context, id, deletion.entry)),
  ];
}

/** States that the engine has the material and can use it, and that both processes see the plaintext. */
const engineMemoryFacts = (machine: Machine, key: KeyHistory, materialId: string): readonly Fact[] =>
  withBasis(
    enforced('the engine', engineHostOf(machine)),
    { fact: 'mem', process: ENGINE, secret: materialId },
    { fact: 'live', process: ENGINE, key: key.nameInFacts },
    { fact: 'passes', process: ENGINE, key: key.nameInFacts },
    { fact: 'passes', process: API_PROCESS, key: key.nameInFacts },
  );

/**
 * Returns the `destroyed` fact of a deleted material, which cancels the data folder's copy. The fact is
 * omitted until the material is erased from the database's files, and while a related key still has it.
 * `entry` is the audit log entry of the deletion.
 */
function destructionFacts(
  { erasurePending, isHeld }: MaterialContext,
  materialId: string,
  entry: string,
): readonly Fact[] {
  if (erasurePending || isHeld(materialId)) return [];
  return withBasis(recorded('journal', entry), {
    fact: 'destroyed',
    secret: materialId,
    place: DATA_FOLDER,
    entry,
  });
}

/**
 * Returns the facts about an SSE-C key. The server does not store it, but the client sends it with every
 * read and write, so it is in the API process's memory. Clients may have sent the same key for other buckets
 * before, so every party that could ever read that memory may have a copy.
 */
const customerProvidedKeyFacts = (
  { machine, accessPeriods }: MaterialContext,
  key: KeyHistory,
  material: MaterialHistory,
): readonly Fact[] => [
  ...withBasis(
    enforced('the API process, to which clients send the key with each request', machine.host),
    { fact: 'mem', process: API_PROCESS, secret: material.id },
    { fact: 'live', process: API_PROCESS, key: key.nameInFacts },
    { fact: 'passes', process: API_PROCESS, key: key.nameInFacts },
  ),
  ...exposures(material.id, [SINCE_ALWAYS], accessPeriods, ({ server }) => server.memory),
];
