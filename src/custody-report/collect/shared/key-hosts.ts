/**
 * Decides which machines count as having the root key, now and in the past. A key host is a separate machine
 * that holds the seal and runs the engines. It counts as separate only if the operator has declared it.
 * ../machines/key-hosts.ts produces the facts.
 */

import type { People } from '@lockholm/custody-rules/people';
import type { KeyHost, Machine } from '../../sources/index.ts';
import type { KeyHistory, MaterialHistory } from './key-history.ts';
import { machinesOf } from './nodes.ts';

/** Returns the key hosts that have had the present root key. */
export const presentKeyHosts = ({ keyHosts }: Machine): readonly KeyHost[] =>
  keyHosts?.all.filter(({ until }) => until === undefined) ?? [];

/**
 * Returns the name of the machine that runs the engines: the key host if there is one, or else the server.
 */
export const engineHostOf = (machine: Machine): string =>
  (machine.seal.isOnKeyHost && presentKeyHosts(machine)[0]?.host) || machine.host;

/**
 * Returns the people and companies ("parties") that the operator has declared as root or hosting provider of
 * a machine.
 */
export const partiesAt = (people: People, host: string): readonly string[] =>
  [...people.each('root'), ...people.each('provider')].flatMap((fact) =>
    fact.host === host ? fact.party : [],
  );

export const isDeclared = ({ host }: KeyHost, people: People): boolean => partiesAt(people, host).length > 0;

/** Whether the key host runs on the machine of the server or of a node. */
export const isOnServer = ({ host, isLocal }: KeyHost, machine: Machine): boolean =>
  isLocal || machinesOf(machine).some((each) => each.host === host);

const isApart = (keyHost: KeyHost, machine: Machine, people: People): boolean =>
  isDeclared(keyHost, people) && !isOnServer(keyHost, machine);

/** Whether the engines and the seal count as being on another machine than this one. */
export function hasEnginesElsewhere(machine: Machine, people: People): boolean {
  const { isOnKeyHost, earlierSealSteps } = machine.seal;
  const hosts = presentKeyHosts(machine);
  const isAllApart = hosts.length > 0 && hosts.every((each) => isApart(each, machine, people));
  return isOnKeyHost === true && earlierSealSteps === undefined && isAllApart;
}

/** Whether the material existed before a time. The material of a simulated key does not exist yet. */
function existedBefore({ record, isSupposed }: KeyHistory, material: MaterialHistory, time: number): boolean {
  if (isSupposed && record === undefined) return false;
  // Use the earlier of the two times, because a replica key's history begins after its material was created.
  const created = record?.materials.find(({ id }) => id === material.id)?.created ?? Infinity;
  return Math.min(created, material.storagePeriods[0]?.begin.time ?? 0) <= time;
}

/** Returns the present and former key hosts that have had a root key under which the material was stored. */
export const keyHostsWith = (
  machine: Machine,
  key: KeyHistory,
  material: MaterialHistory,
): readonly KeyHost[] =>
  machine.keyHosts?.all.filter(({ until }) => until === undefined || existedBefore(key, material, until)) ??
  [];

/** Whether a machine of the server has had a root key under which the material was stored. */
export function wasOnServer(
  { machine, people }: { readonly machine: Machine; readonly people: People },
  key: KeyHistory,
  material: MaterialHistory,
): boolean {
  const since = machine.keyHosts?.since;
  return (
    since === undefined ||
    existedBefore(key, material, since) ||
    !machinesOf(machine).every((each) => hasEnginesElsewhere(each, people)) ||
    keyHostsWith(machine, key, material).some((each) => !isApart(each, machine, people))
  );
}
