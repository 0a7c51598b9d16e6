/**
 * Lists the caveats of a custody answer, each in one short sentence: the assumptions that the server cannot
 * check, and that could overturn the answer "No" or "Only through" (access needs the cooperation of certain
 * parties). notes.ts has the longer explanations.
 *
 * The caveat about legal orders depends only on the rules for multi-party approval (the custodians' rules),
 * which every tenant can read. So that caveat does not reveal whether there was an order.
 */

import type { Rules } from '@lockholm/audit-verifier/approvals/rules';
import type { Actor } from '@lockholm/custody-rules/actors';
import { type Fact, factsOfKind, OPERATOR, TENANT } from '@lockholm/custody-rules/facts';
import { isSafe, type Level } from '@lockholm/custody-rules/levels';
import { API_PROCESS, OWN_MACHINE, SEAL_SERVICE } from '@lockholm/custody-rules/names';
import { joinWords, partyText } from '@lockholm/custody-rules/party-names';
import { DISK_ATTACKER, HARDWARE_ASSUMPTION } from '@lockholm/custody-rules/server-vocabulary';
import type { RulesRecord } from '@lockholm/platform/service/custodians/rules';
import {
  type Circumstances,
  type FoundSubject,
  groupOfActor,
  type KeyHistory,
  type Outcome,
} from '../../evaluate/results.ts';
import { ASSUMES } from '../report/text.ts';
import { KEEPS_WHAT_IT_READ, KEY_HOST_ASSUMPTIONS } from '../words/key-host.ts';
import { noteText } from './collector-notes.ts';
import { holderCaveats, undeclaredDeviceCaveats } from './device-notes.ts';
import { quorumCaveats, quorumLimits, uncountedQuorumNotes } from './quorum-notes.ts';

/**
 * "Until revoked" suggests that ending the access ends the harm, which is not true for a signature or a MAC.
 */
const STAYS_VALID =
  'What was signed stays valid after the access ends, until you withdraw the key wherever it is trusted.';

const isForSigning = ({ record }: KeyHistory): boolean =>
  record?.usage === 'SIGN_VERIFY' || record?.usage === 'GENERATE_VERIFY_MAC';

/**
 * Returns the caveats of an answer at this level. A simulated new key has no data yet, so it gets no caveat
 * about legal orders.
 *
 * If the HSMs require a quorum of administrators, that can improve the answer from `permanently` to
 * `until-revoked`. An `until-revoked` answer therefore states the limits of the quorum, and a `permanently`
 * answer states why the quorum does not count.
 */
export const caveatsOf = (
  level: Level,
  { keys }: FoundSubject,
  collected: Circumstances,
  custodians: RulesRecord | undefined,
): readonly string[] => [
  ...(level === 'until-revoked' && keys.some(isForSigning) ? [STAYS_VALID] : []),
  ...(level === 'permanently' ? uncountedQuorumNotes(collected) : quorumCaveats(collected)),
  ...(level === 'until-revoked' ? quorumLimits(collected) : []),
  ...(level === 'until-revoked' && collected.hasHardware ? [`${ASSUMES} ${HARDWARE_ASSUMPTION}.`] : []),
  ...(isSafe(level)
    ? [...(collected.isNewKey ? [] : delayedNoticeCaveats(custodians)), ...subjectCaveats(collected)]
    : []),
  ...(level === 'permanently' ? undeclaredDeviceCaveats(collected) : holderCaveats(collected)),
];

/**
 * Returns the caveat of an answer about a stolen server. The server cannot see which other secrets are on its
 * machine, and an attacker can read memory while the power is on.
 */
export const stolenServerCaveats = (level: Level, { kind }: Actor): readonly string[] =>
  level !== 'permanently' && (kind === 'stolen-server' || kind === DISK_ATTACKER)
    ? [
        `${ASSUMES} the machine is off when it is taken. If it is running or asleep, ask about an attacker with root.`,
        `${ASSUMES} you saved no secrets on the machine, such as in ~/.aws.`,
      ]
    : [];

export const SEIZED_WHILE_RUNNING = 'A server that is seized while it is running still reveals its keys.';

const SEARCH_FINDS_NOTHING = `${ASSUMES} a search finds none of the secrets that you keep off the server: an access key or, if you run the server, its recovery folder or the keys that unseal it.`;

/**
 * Returns the caveats of an answer about a government that can search the owner's premises. The answer
 * already counts the memory of any other machine, because the government can order its holder.
 */
export const seizureCaveats = ({ level, through, canSeizeYourMachine }: Outcome): readonly string[] => [
  ...(level !== 'permanently' && canSeizeYourMachine ? [SEIZED_WHILE_RUNNING] : []),
  ...(isSafe(level) && (canSeizeYourMachine || through === 'order') ? [SEARCH_FINDS_NOTHING] : []),
];

/**
 * Returns the declared countries of the hosting providers, on which a safe answer about a government rests.
 * An omitted country, typically that of the machine, makes such an answer false.
 */
export function countryCaveats({ level, actor, evaluation }: Outcome): readonly string[] {
  if (actor.kind !== 'authority' || !isSafe(level)) return [];
  const { world } = evaluation;
  const hosts = new Set(world.each('provider').map(({ party }) => party));
  const declared = world
    .each('jurisdiction')
    .filter(({ party }) => hosts.has(party) && evaluation.parties.kind(party) === 'host-provider');
  return [...Map.groupBy(declared, ({ party }) => party)].map(([party, facts]) => {
    const countries = joinWords([...new Set(facts.map(({ jurisdiction }) => jurisdiction))], 'or');
    return `${ASSUMES} ${partyText(party)}, its parent company and the machine that it hosts are all in ${countries}, as declared.`;
  });
}

/**
 * Returns the assumption that follows from `--provider nobody`, and from a simulated machine of the owner's.
 * It is false for a machine that its owner has put in another company's data centre.
 */
export function premisesAssumptions(facts: readonly Fact[]): readonly string[] {
  const parties = factsOfKind(facts, 'party');
  const servers = factsOfKind(facts, 'proc').flatMap(({ role, host }) => (role === API_PROCESS ? host : []));
  // A contractor with root counts as the operator's, but a self-hosted machine stands at the owner's.
  const isSelfHosted = factsOfKind(facts, 'selfhosted').length > 0;
  const machines = factsOfKind(facts, 'provider').flatMap(({ party, host }) => {
    const { kind, owner } = parties.find((each) => each.party === party) ?? {};
    if (kind === 'host-provider' || (owner !== TENANT && owner !== OPERATOR)) return [];
    const name = servers.includes(host) ? 'the server' : host === OWN_MACHINE ? 'the HSMs’ machine' : host;
    return { name, whose: owner === TENANT || isSelfHosted ? 'your' : 'the operator’s' };
  });
  const risk =
    'A data centre that houses a machine can take its disks, and must be declared as its hosting provider.';
  return Array.from(
    Map.groupBy(machines, ({ whose }) => whose),
    ([whose, same]) => {
      const names = [...new Set(same.map(({ name }) => name))];
      const verb = names.length > 1 ? 'stand' : 'stands';
      return `${ASSUMES} ${joinWords(names)} ${verb} on ${whose} own premises. ${risk}`;
    },
  );
}

/**
 * Returns that assumption for a safe answer about a party that could be, or could order, such a data centre.
 */
export function premisesCaveats({ level, actor, evaluation }: Outcome): readonly string[] {
  const isConcerned =
    actor.kind === 'host-provider' || ['provider', 'government'].includes(groupOfActor(evaluation, actor));
  const { world } = evaluation;
  return isSafe(level) && isConcerned
    ? premisesAssumptions([
        ...world.each('party'),
        ...world.each('proc'),
        ...world.each('provider'),
        ...world.each('selfhosted'),
      ])
    : [];
}

/** Returns the caveats of an answer that is "Yes, until revoked" only because of a key host. */
export const keyHostCaveats = (isThroughKeyHost: boolean): readonly string[] =>
  isThroughKeyHost
    ? [KEEPS_WHAT_IT_READ, ...KEY_HOST_ASSUMPTIONS.map((clause) => `${ASSUMES} ${clause}.`)]
    : [];

/**
 * Returns the maximum number of days by which notice of a legal order can be delayed. This maximum also
 * covers delays that began under earlier rules, because the rules cannot be changed to forbid a delay that is
 * in progress (`checkPendingDelays` in operator/orders/checks.ts).
 */
export const noticeDelayDays = ({ actions, maxNoticeDelayDays }: Rules): number =>
  actions.disclose === undefined ? 0 : maxNoticeDelayDays;

/** Returns a caveat if the custodians' rules allow data to be disclosed before its owner is notified. */
export function delayedNoticeCaveats(custodians: RulesRecord | undefined): readonly string[] {
  const days = custodians ? noticeDelayDays(custodians.rules) : 0;
  return days > 0
    ? [`Notice of a legal order can be delayed by ${days} days, so a disclosure cannot be ruled out.`]
    : [];
}

/** Returns the caveats that follow from the state of the evaluated key or data. */
function subjectCaveats(collected: Circumstances): readonly string[] {
  const { facts, backups, unreachable, readNotes } = collected;
  const clusters = collected.realClusters;
  const assumptions = {
    'only you have the original of the imported key': collected.isOriginalWithImporter,
    // `hasFirstKey` means that the HSMs still use the cluster key that their host could read before
    // activation. `to` is the time at which a saved copy of the unlock code and password was removed.
    'nobody else has the secrets of the HSMs': clusters.some(
      ({ hasFirstKey, savedSecrets = [] }) => hasFirstKey || savedSecrets.every(({ to }) => to !== undefined),
    ),
    'the machine of the HSMs is yours': clusters.some(
      ({ ownersClaims, isRemoteAtLocalAddress }) => ownersClaims.length > 0 || isRemoteAtLocalAddress,
    ),
    'no key was exported from the HSMs that are now unreachable': clusters.some(
      ({ id, extractable }) => extractable && (unreachable.get(id) ?? []).length > 0,
    ),
    'no key was copied with the device’s own tools': clusters.some(
      (cluster) => cluster.device !== undefined && !cluster.isInHardware,
    ),
    [HARDWARE_ASSUMPTION]: collected.hasHardware,
    'the applications no longer run on AWS': collected.hasLeftAws,
    'the database was not rolled back': backups.some(({ backups: [first] }) => first?.kind === 'database'),
    'the machine that unseals the server refuses a stolen server': facts.facts.some(
      (fact) => fact.fact === 'place' && fact.place === SEAL_SERVICE,
    ),
  };
  return [
    ...Object.entries(assumptions).flatMap(([words, isMade]) => (isMade ? `${ASSUMES} ${words}.` : [])),
    ...readNotes.map(noteText),
  ];
}
