/**
 * Produces the facts (inputs of the custody report's rules) for a server that uses a key host: a separate
 * machine that holds the seal and the root key, and runs the engines, which are the processes that hold key
 * material. See docs/reference/declared-facts.md, "Key hosts".
 *
 * A key host takes two things off the server's machine: the engines' memory, and the seal. `machineFacts`
 * omits those two from the server's facts only if `hasEnginesElsewhere` is true. Everything in this file adds
 * access, so it also applies to a key host that the operator has not declared:
 *
 * - The key host's own root user and hosting provider have the keys.
 * - The pre-shared key is stored on the server, and its holder can do everything that the server can.
 * - A machine that once had the root key may have kept it, with all material of that time.
 */

import { assumed, enforced, recorded, toIsoTime, withBasis } from '@lockholm/custody-rules/basis';
import { FactIndex, stillStored } from '@lockholm/custody-rules/clause';
import { CLEAR, type Fact, type FactWithoutBasis, factsOfKind } from '@lockholm/custody-rules/facts';
import {
  BEFORE_KEY_HOST,
  ENGINE,
  isDomainKey,
  KEY_HOST,
  KEY_HOST_KEY,
  keyHostName,
  PAST_ATTACKER,
  SEAL,
} from '@lockholm/custody-rules/names';
import type { People } from '@lockholm/custody-rules/people';
import { KEPT_COPY, REMOTE_SERVICE } from '@lockholm/custody-rules/server-vocabulary';
import type { Machine } from '../../sources/index.ts';
import type { AccessPeriod } from '../shared/exposures.ts';
import type { KeyHistory, MaterialHistory } from '../shared/key-history.ts';
import {
  engineHostOf,
  hasEnginesElsewhere,
  isDeclared,
  isOnServer,
  keyHostsWith,
  partiesAt,
  presentKeyHosts,
  wasOnServer,
} from '../shared/key-hosts.ts';
import { machinesOf } from '../shared/nodes.ts';
import type { Warning } from '../shared/notes.ts';
import { buildFacts, rootFacts } from '../shared/party-facts.ts';

/** Returns the facts about the machines that have the present root key. */
export const keyHostMachineFacts = (people: People, machine: Machine): readonly Fact[] =>
  presentKeyHosts(machine).flatMap(({ host }) => {
    const place = keyHostName(host);
    const needsQuorum = machinesOf(machine).every(({ seal }) => seal.isOnKeyHost && seal.needsQuorum);
    return [
      ...withBasis(
        recorded('store'),
        {
          fact: 'proc',
          process: ENGINE,
          role: KEY_HOST,
          host,
          user: `of the key host ${host}`,
          state: 'run',
        },
        { fact: 'place', place, kind: REMOTE_SERVICE, host },
        ...(needsQuorum ? [] : [{ fact: 'stored', secret: SEAL, place, under: CLEAR } as const]),
      ),
      ...rootFacts(people, host),
      // Omit the `party` facts, because the server's facts already describe those who choose the releases.
      ...buildFacts(people, host, [ENGINE]).filter(({ fact }) => fact !== 'party'),
    ];
  });

interface Context {
  readonly people: People;
  readonly machine: Machine;
  readonly accessPeriods: readonly AccessPeriod[];
}

/**
 * Returns the facts about access through the pre-shared key, and about former holders of the root key.
 * `facts` are the other facts about the evaluated data, and MUST include every stored copy of a secret.
 */
export function keyHostAccessFacts(
  context: Context,
  keys: readonly KeyHistory[],
  facts: readonly Fact[],
  now: number,
): readonly Fact[] {
  if (context.machine.keyHosts === undefined) return [];
  const stored = new Set(
    stillStored(new FactIndex({ at: toIsoTime(now), facts })).map(({ secret }) => secret),
  );
  // A deleted key counts while a backup has it, because the key host uses any wrapped key that it is sent.
  const withCopies = keys.map((key) => ({
    ...key,
    materials: key.materials.filter(({ id, backend }) => backend === 'engine' && stored.has(id)),
  }));
  const hosts = presentKeyHosts(context.machine);
  const decrypted = decryptedSecretFacts(context, keys, facts);
  return [
    ...(hosts.length === 0 ? [] : [...useFacts(context, withCopies), ...decrypted]),
    ...(hosts.some(({ isKeyStolen }) => isKeyStolen) ? stolenKeyFacts(decrypted) : []),
    ...withCopies.flatMap((key) => key.materials.flatMap((each) => earlierMachineFacts(context, key, each))),
    ...formerAdministratorFacts(context),
  ];
}

const servesEveryHolder = ({ machine }: Context) =>
  enforced('the key host, which serves whoever has the pre-shared key', engineHostOf(machine));

/**
 * Returns the facts that let any holder of the pre-shared key use the keys. The key host checks neither
 * policies nor key states.
 */
const useFacts = (context: Context, keys: readonly KeyHistory[]): readonly Fact[] => [
  ...withBasis(assumed('a thief can take over an address that the key host admits'), {
    fact: 'reachable',
    process: ENGINE,
  }),
  ...keys
    .filter(({ materials }) => materials.length > 0)
    .flatMap(({ nameInFacts: key }) =>
      withBasis(servesEveryHolder(context), {
        fact: 'accepts',
        process: ENGINE,
        credential: KEY_HOST_KEY,
        key,
        for: 'use',
      }),
    ),
];

/**
 * Returns the facts about the secrets that the pre-shared key decrypts. The key host withholds only the
 * domain keys (which encrypt stored key material) and the KMS key material from the server. So the pre-shared
 * key decrypts every other secret that is stored under the seal, such as a key store's password or the files
 * of an automatically unlocked HSM. Kinds of secret that are added later are covered too.
 */
function decryptedSecretFacts(
  context: Context,
  keys: readonly KeyHistory[],
  facts: readonly Fact[],
): readonly Fact[] {
  const inEngines = new Set(
    keys.flatMap(({ materials }) => materials.flatMap(({ id, backend }) => (backend === 'engine' ? id : []))),
  );
  return factsOfKind(facts, 'stored')
    .filter(({ under }) => under === SEAL || isDomainKey(under))
    .filter(({ secret }) => !isDomainKey(secret) && !inEngines.has(secret))
    .map((fact) => ({ ...fact, under: KEY_HOST_KEY, basis: servesEveryHolder(context) }));
}

/**
 * Returns the facts for a stolen pre-shared key. As in ../secrets/theft.ts, the attacker is assumed to be
 * able to get the stored files again.
 */
const stolenKeyFacts = (decrypted: readonly Fact[]): readonly Fact[] =>
  withBasis(
    assumed('the pre-shared key was in use when a theft was reported'),
    ...factsOfKind(decrypted, 'stored').map(
      ({ place }) => ({ fact: 'reader', party: PAST_ATTACKER, place }) as const,
    ),
  );

/**
 * Returns facts that assume a copy of the material on each machine that had the root key while the material
 * existed, but runs no engine now.
 */
function earlierMachineFacts(context: Context, key: KeyHistory, material: MaterialHistory): readonly Fact[] {
  const { machine, people } = context;
  const former = keyHostsWith(machine, key, material).filter(({ until }) => until !== undefined);
  const servers = wasOnServer(context, key, material)
    ? machinesOf(machine).filter((each) => hasEnginesElsewhere(each, people))
    : [];
  const copy = (place: string, kind: string, host: string): readonly FactWithoutBasis[] => [
    { fact: 'place', place, kind, host },
    { fact: 'stored', secret: material.id, place, under: CLEAR },
  ];
  const users = [...people.serversUser, ...people.each('account').map(({ party }) => party)];
  return withBasis(
    assumed('a machine that has had the root key may have kept it, with the material of that time'),
    ...former.flatMap(({ host }) => copy(keyHostName(host), KEPT_COPY, host)),
    ...servers.flatMap(({ host }) => [
      ...copy(BEFORE_KEY_HOST, 'seal', host),
      ...users.map((party) => ({ fact: 'reader', party, place: BEFORE_KEY_HOST }) as const),
    ]),
  );
}

/**
 * Returns facts that make former administrators of a key host holders of the seal. This is needed only for
 * former administrators who still have access to the server, because ../secrets/secrets.ts records no past
 * exposure of the seal for them.
 */
function formerAdministratorFacts({ machine, accessPeriods }: Context): readonly Fact[] {
  const atKeyHosts = ({ people }: AccessPeriod) =>
    presentKeyHosts(machine).flatMap(({ host }) => partiesAt(people, host));
  const present = accessPeriods.at(-1);
  if (present === undefined) return [];
  const former = new Set(accessPeriods.flatMap(atKeyHosts))
    .difference(new Set(atKeyHosts(present)))
    .intersection(new Set(present.partiesWithAccess));
  return withBasis(
    assumed('whoever once ran the key host has kept its seal'),
    ...[...former].map((party) => ({ fact: 'holder', party, secret: SEAL }) as const),
  );
}

/** Returns a warning for each reason why the report does not count a key host as protection. */
export function keyHostWarnings(machine: Machine, people: People): readonly Warning[] {
  if (!machine.seal.isOnKeyHost) return [];
  const hosts = presentKeyHosts(machine);
  const local = hosts.find((each) => isOnServer(each, machine));
  if (local !== undefined) return [{ kind: 'local-key-host', host: local.host }];
  const warnings: Warning[] = hosts
    .filter((each) => !isDeclared(each, people))
    .map(({ host }) => ({ kind: 'undeclared-key-host', host }));
  if (machinesOf(machine).some(({ seal }) => seal.earlierSealSteps !== undefined))
    warnings.push({ kind: 'seal-on-server' });
  if (machine.keyHosts?.since === undefined) warnings.push({ kind: 'root-key-was-on-server' });
  return warnings;
}
