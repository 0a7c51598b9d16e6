/**
 * Generates the custody report's facts (the input of its rules) for the server's own secrets, such as domain
 * keys (which encrypt stored key material), session keys and access keys: where each is stored, which process
 * has it in memory, and who could once have copied it. ../../sources/records/inventory.ts lists the kinds of
 * secret that are tracked.
 */

import { enforced, recorded, withBasis } from '@lockholm/custody-rules/basis';
import { type Fact, factsOfKind } from '@lockholm/custody-rules/facts';
import {
  API_PROCESS,
  COMMAND,
  credentialName,
  DATA_FOLDER,
  domainKeyName,
  ENGINE,
  SEAL,
  SESSION_KEY,
  unlockName,
} from '@lockholm/custody-rules/names';
import type { People } from '@lockholm/custody-rules/people';
import type { Credentials, Machine } from '../../sources/index.ts';
import { type TrackedKind, trackedSecrets } from '../../sources/index.ts';
import { type AccessPeriod, exposures } from '../shared/exposures.ts';
import { type ClusterWithMaterial, kmsUser } from '../shared/holdings.ts';
import type { KeyHistory, StoragePeriod } from '../shared/key-history.ts';
import { engineHostOf, hasEnginesElsewhere } from '../shared/key-hosts.ts';
import type { StoredSecret } from '../shared/stored-secrets.ts';
import { storedIn } from '../shared/stored-secrets.ts';

interface SecretSources {
  readonly keys: readonly KeyHistory[];
  /** Every account that can access the evaluated key or data. */
  readonly accounts: readonly { readonly id: string; readonly credentials: readonly Credentials[] }[];
  readonly holdings: readonly ClusterWithMaterial[];
  readonly domainKeys: readonly number[];
  readonly sessionKeysSince: number;
}

const since = (time: number): readonly StoragePeriod[] => [{ begin: { time, entry: '' } }];

/** For each kind of secret, a function that finds the secrets of that kind. */
const finders: Readonly<
  Record<TrackedKind, (sources: SecretSources) => readonly Omit<StoredSecret, 'kind'>[]>
> = {
  // Each backup records its own domain keys, and former administrators have the seal, so no period is needed.
  'domain-key': ({ domainKeys }) => domainKeys.map((id) => ({ name: domainKeyName(id), periods: [] })),
  'session-key': ({ sessionKeysSince }) => [{ name: SESSION_KEY, periods: since(sessionKeysSince) }],
  'key-material': ({ keys }) =>
    keys.flatMap(({ materials }) =>
      materials.map(({ id, storagePeriods }) => ({ name: id, periods: storagePeriods })),
    ),
  'access-key-secret': ({ accounts }) =>
    accounts
      .filter(({ credentials }) => credentials.length > 0)
      .map(({ id, credentials }) => ({
        name: credentialName(id),
        periods: since(credentials.reduce((oldest, { created }) => Math.min(oldest, created), Infinity)),
      })),
  'store-credential': ({ holdings }) =>
    holdings.flatMap(({ cluster }) =>
      kmsUser(cluster).map((name) => ({ name, periods: since(cluster.store?.passwordSince ?? 0) })),
    ),
};

/** Returns the secrets of every tracked kind that can lead to the evaluated key or data. */
export const findSecrets = (sources: SecretSources): readonly StoredSecret[] =>
  (Object.keys(finders) as TrackedKind[]).flatMap((kind) =>
    finders[kind](sources).map((found) => ({ kind, ...found })),
  );

interface Context {
  readonly people: People;
  readonly machine: Machine;
  readonly domainKeys: readonly number[];
  readonly accessPeriods: readonly AccessPeriod[];
}

/**
 * Returns the facts about where the secrets are stored (`stored`), held in memory (`mem`) and were exposed in
 * the past (`ever`). materials.ts does this for key material.
 */
export function secretFacts(
  { machine, people, domainKeys, accessPeriods }: Context,
  secrets: readonly StoredSecret[],
): readonly Fact[] {
  // Parties that still have access count too, because their jurisdiction or their employer may have changed.
  const withAccess = ({ partiesWithAccess }: AccessPeriod) => partiesWithAccess;
  // A party could copy the seal on a key host, or on the server before the root key moved to key hosts.
  // ../machines/key-hosts.ts covers the parties that still have access to the server.
  const sealMovedAt =
    (hasEnginesElsewhere(machine, people) ? machine.keyHosts?.since : undefined) ?? Infinity;
  const stillOnServer = sealMovedAt === Infinity ? [] : (accessPeriods.at(-1)?.server.disks ?? []);
  const couldCopySeal = ({ from, partiesWithAccess, keyHosts }: AccessPeriod, index: number) =>
    partiesWithAccess.filter(
      (party) =>
        keyHosts.values().some(({ disks }) => disks.includes(party)) ||
        ((index === 0 ? 0 : from) < sealMovedAt && !stillOnServer.includes(party)),
    );
  const factsOf = (secret: StoredSecret): readonly Fact[] => {
    const process = trackedSecrets[secret.kind].inMemoryOf;
    const host = process === ENGINE ? engineHostOf(machine) : machine.host;
    return [
      ...withBasis(recorded('store'), ...storedIn(DATA_FOLDER, domainKeys, secret)),
      ...withBasis(enforced(`the ${process}`, host), { fact: 'mem', process, secret: secret.name }),
      ...exposures(secret.name, secret.periods, accessPeriods, withAccess).map((fact) => ({
        ...fact,
        basis: recorded('store'),
      })),
    ];
  };
  return [
    ...secrets.filter(({ kind }) => kind !== 'key-material').flatMap(factsOf),
    ...exposures(SEAL, since(0), accessPeriods, couldCopySeal).map((fact) => ({
      ...fact,
      basis: recorded('store'),
    })),
  ];
}

/**
 * Returns facts that let the session key do whatever any access key can, because sessions for every principal
 * are derived from it.
 */
export const sessionKeyFacts = ({ host }: Machine, facts: readonly Fact[]): readonly Fact[] =>
  factsOfKind(facts, 'accepts')
    .filter(
      ({ process, credential }) =>
        process === API_PROCESS && credential !== COMMAND && !credential.startsWith(unlockName('')),
    )
    .map((accepts) => ({
      ...accepts,
      credential: SESSION_KEY,
      basis: enforced('the API process, which accepts every session that is derived from it', host),
    }));
