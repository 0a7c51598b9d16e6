/**
 * Derives the circumstances of a subject (a key, bucket, object, volume or HSM cluster) that its notes and
 * caveats mention. They are derived from the collected data, and are no input of any answer.
 */

import { isImportersOnly } from '@lockholm/custody-rules/server-vocabulary';
import { type Collected, migrationNotes, type Note } from '../../collect/index.ts';
import {
  claimsOf,
  countedQuorum,
  exportsOfMaterial,
  type HsmCluster,
  type HsmExport,
  isInHardware,
  type KnownBackup,
  mayHaveUnknownExports,
} from '../../collect/state.ts';
import { backupsWith, type FoundSubject, type MaterialHistory } from '../../collect/subjects.ts';
import { quorumAdvice, type UncountedQuorum, uncountedQuorums } from '../advise/quorum-advice.ts';
import { devicesOf, type HoldingDevice } from '../evidence/devices.ts';
import { optionNamed } from '../simulate/encryption-options.ts';
import { newClusters } from '../simulate/what-if.ts';

/** What was collected about a subject, and what follows from it for the notes. */
export interface Circumstances extends Omit<Collected, 'checkSoleHolders'> {
  /** Whether the subject is the simulated new key of an encryption option. */
  readonly isNewKey: boolean;
  /** A note for each system that the data was migrated from. */
  readonly migrationNotes: readonly Note[];
  readonly materials: readonly MaterialExports[];
  /** Whether the importer of a key is assumed to have its only original. */
  readonly isOriginalWithImporter: boolean;
  readonly earlierCopies: readonly EarlierCopy[];
  /** The HSM clusters that have held the key material, except for simulated ones. */
  readonly realClusters: readonly RealCluster[];
  readonly devices: readonly HoldingDevice[];
  /** Whether a key is in a device that is declared to be hardware. */
  readonly hasHardware: boolean;
  /** The distinct sizes of the quorums of HSM administrators that count as protection. */
  readonly countedQuorums: readonly number[];
  readonly uncountedQuorums: readonly UncountedQuorum[];
  /** Whether the subject is a cluster, and some steps would make a quorum protect it. */
  readonly isQuorumAdvised: boolean;
}

/** A key material, and the ways in which it may have left its HSMs for an unknown place. */
interface MaterialExports {
  readonly material: MaterialHistory;
  readonly mayHaveUnknownExports: boolean;
  /** The exports that were not imported into this server. */
  readonly untracedExports: readonly HsmExport[];
}

/** Copies of the subject's objects under a key material that no longer protects them. */
interface EarlierCopy {
  /** The name of the key, if it is on record. */
  readonly key: string | undefined;
  readonly isInDataFolder: boolean;
  readonly backups: readonly KnownBackup[];
}

interface RealCluster extends HsmCluster {
  /** The machines that the key's owner has added as its own. */
  readonly ownersClaims: ReturnType<typeof claimsOf>;
  readonly isInHardware: boolean;
}

export function circumstancesOf(found: FoundSubject, collected: Collected): Circumstances {
  const {
    holdings,
    facts: { facts },
  } = collected;
  return {
    ...collected,
    isNewKey: optionNamed(found.name) !== undefined,
    migrationNotes: migrationNotes(found),
    materials: found.keys.flatMap(({ materials }) => materials).map((each) => exportsOf(each, collected)),
    isOriginalWithImporter: facts.some(isImportersOnly),
    earlierCopies: earlierCopiesOf(found, collected),
    realClusters: realClustersOf(collected),
    devices: devicesOf(collected),
    hasHardware: holdings.some(({ cluster }) => isInHardware(facts, cluster)),
    countedQuorums: [...new Set(holdings.flatMap(({ cluster }) => countedQuorum(cluster) ?? []))],
    uncountedQuorums: uncountedQuorums(collected),
    isQuorumAdvised: found.kind === 'hsm-cluster' && quorumAdvice(collected) !== undefined,
  };
}

const exportsOf = (material: MaterialHistory, { holdings, hsmExports }: Collected): MaterialExports => ({
  material,
  mayHaveUnknownExports: mayHaveUnknownExports(holdings, material),
  untracedExports: exportsOfMaterial(hsmExports, material).filter(({ arrivedIn }) => arrivedIn.length === 0),
});

function earlierCopiesOf(
  { earlier = [], materials = [] }: FoundSubject,
  collected: Collected,
): readonly EarlierCopy[] {
  const allBackups = collected.backups.flatMap((group) => group.backups);
  return earlier
    .filter(({ under }) => !materials.includes(under?.material ?? ''))
    .map((each) => ({
      key: each.under?.key.nameInFacts,
      isInDataFolder: each.lastStored === undefined,
      backups: backupsWith(each, allBackups),
    }))
    .filter(({ isInDataFolder, backups }) => isInDataFolder || backups.length > 0);
}

const realClustersOf = ({ holdings, facts }: Collected): readonly RealCluster[] =>
  holdings
    .filter(({ cluster }) => Object.values(newClusters).every((simulated) => simulated !== cluster.id))
    .map((holding) => ({
      ...holding.cluster,
      ownersClaims: claimsOf(holding),
      isInHardware: isInHardware(facts.facts, holding.cluster),
    }));
