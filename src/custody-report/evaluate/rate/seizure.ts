/**
 * Models what a government can seize: every machine and backup whose holder is in its jurisdiction, switched
 * off. A search warrant needs no cooperation, so this includes what the data's owner holds.
 *
 * The seizure is a hypothetical party that joins the government. Its facts are copied from those of the
 * attackers who steal a machine or a backup, so whatever such a thief finds, a government finds too.
 */

import type { Actor } from '@lockholm/custody-rules/actors';
import { assumed, withBasis } from '@lockholm/custody-rules/basis';
import { OPERATORS_HOST } from '@lockholm/custody-rules/defaults';
import type { EvaluatedFacts } from '@lockholm/custody-rules/evaluate-facts';
import type { Step } from '@lockholm/custody-rules/explain';
import { type Fact, factsOfKind, TENANT } from '@lockholm/custody-rules/facts';
import { API_PROCESS, KEY_HOST, SEAL_SERVICE, SLOT_HOLDERS } from '@lockholm/custody-rules/names';
import { joinWords } from '@lockholm/custody-rules/party-names';
import {
  BACKUP_ATTACKER,
  DISK_ATTACKER,
  REMOTE_SERVICE,
  SEIZING_PARTY,
} from '@lockholm/custody-rules/server-vocabulary';

/** A storage place that a government can seize. */
export interface Seized {
  readonly place: string;
  /** The machine or backup that has the place, such as `the server`. */
  readonly name: string;
  /** Whether it is a machine whose memory has keys or plaintext while it runs. */
  readonly isMachine: boolean;
  /** Whether only the data's owner holds it, who would therefore notice the seizure. */
  readonly isYours: boolean;
}

interface Location extends Pick<Seized, 'name' | 'isMachine'> {
  /** The parties that have it on their premises. If none is known, every government can seize it. */
  readonly holders: readonly string[];
}

const THIEVES: readonly string[] = [DISK_ATTACKER, BACKUP_ATTACKER];

/** Returns what an actor can seize, which is nothing unless the actor is a government. */
export function findSeizable(evaluation: EvaluatedFacts, actor: Actor): readonly Seized[] {
  if (actor.kind !== 'authority') return [];
  const { world, parties } = evaluation;
  const places = new Set([
    ...world.each('reader').flatMap(({ party, place }) => (THIEVES.includes(party) ? place : [])),
    // A thief of the server does not get the key host, or the machine that unseals the server.
    ...world.each('place').flatMap(({ kind, place }) => (kind === REMOTE_SERVICE ? place : [])),
  ]);
  return [...places].flatMap((place) =>
    locate(evaluation, place)
      .filter(({ holders }) => holders.length === 0 || holders.some((party) => actor.parties.includes(party)))
      .map(({ holders, ...location }) => ({
        ...location,
        place,
        isYours: holders.length > 0 && holders.every((party) => parties.owner(party) === TENANT),
      })),
  );
}

/** Returns where a place is. A place can be on several machines, such as the nodes of a cluster. */
function locate(evaluation: EvaluatedFacts, place: string): readonly Location[] {
  if (place === SEAL_SERVICE)
    return [{ name: 'the machine that unseals the server', isMachine: false, holders: [SLOT_HOLDERS] }];
  const { world } = evaluation;
  const hosts = new Set(
    [...world.each('place'), ...world.each('hardware')].flatMap(
      (fact) => (fact.place === place && fact.host) || [],
    ),
  );
  // The default host stands for a place that is on no known machine.
  return [...(hosts.size > 0 ? hosts : [OPERATORS_HOST])].map((host) =>
    host === OPERATORS_HOST ? locateBackup(evaluation, place) : locateMachine(evaluation, host),
  );
}

/** A machine is held by its provider, or else by its administrators. */
function locateMachine({ world, parties }: EvaluatedFacts, host: string): Location {
  const partiesAs = (role: 'provider' | 'root') =>
    world
      .each(role)
      .flatMap((fact) => (fact.host === host && !parties.isSupposed(fact.party) ? fact.party : []));
  const providers = partiesAs('provider');
  const roles = world.each('proc').flatMap((fact) => (fact.host === host ? fact.role : []));
  return {
    name: machineName(host, roles),
    isMachine: roles.length > 0,
    holders: providers.length > 0 ? providers : partiesAs('root'),
  };
}

function machineName(host: string, roles: readonly string[]): string {
  if (roles.includes(API_PROCESS)) return 'the server';
  if (roles.includes(KEY_HOST)) return 'the key host';
  return roles.includes('hsm') ? 'the HSM host' : `the machine ${host}`;
}

/** A backup on no known machine is held by its provider, or else by those who can read it. */
function locateBackup({ world, parties }: EvaluatedFacts, place: string): Location {
  const readers = world
    .each('reader')
    .flatMap((fact) => (fact.place === place && !parties.isSupposed(fact.party) ? fact.party : []));
  const providers = readers.filter((party) => parties.kind(party) === 'backup-provider');
  return { name: 'a backup', isMachine: false, holders: providers.length > 0 ? providers : readers };
}

/**
 * Returns the facts about the party that seizes the places. Like a thief, it can connect to other machines
 * with the credentials that it finds.
 *
 * The doubts about a thief, such as a copy of the data under another key, name no place. They apply if the
 * owner holds anything that this thief takes. Any other holder can be ordered, and has doubts of its own.
 */
export function seizureFacts({ world }: EvaluatedFacts, seized: readonly Seized[]): readonly Fact[] {
  const party = SEIZING_PARTY;
  const yours = new Set(seized.flatMap(({ place, isYours }) => (isYours ? place : [])));
  const thievesOfYours = THIEVES.filter((thief) =>
    world.each('reader').some((fact) => fact.party === thief && yours.has(fact.place)),
  );
  const inherited = [
    ...world.each('net').filter((fact) => THIEVES.includes(fact.party)),
    ...[...world.each('unproven'), ...world.each('ever')].filter((fact) =>
      thievesOfYours.includes(fact.party),
    ),
  ];
  return [
    ...withBasis(
      assumed('a government can seize what is held in its jurisdiction'),
      { fact: 'party', party, kind: DISK_ATTACKER, owner: 'nobody' },
      ...seized.map(({ place }) => ({ fact: 'reader', party, place }) as const),
    ),
    ...inherited.map((fact) => ({ ...fact, party })),
  ];
}

/** Returns the seized places that a proof reads, or all of them if it reads none. */
export function seizedIn(proof: Step | undefined, seized: readonly Seized[]): readonly Seized[] {
  const placesIn = ({ facts, because }: Step): readonly string[] => [
    ...factsOfKind(facts, 'reader').flatMap(({ party, place }) => (party === SEIZING_PARTY ? place : [])),
    ...because.flatMap(placesIn),
  ];
  const read = proof ? placesIn(proof) : [];
  return read.length > 0 ? seized.filter(({ place }) => read.includes(place)) : seized;
}

/** Names what is seized, such as `the server and the key host`. */
export const seizedText = (seized: readonly Seized[]): string =>
  joinWords([...new Set(seized.map(({ name }) => name))]);
