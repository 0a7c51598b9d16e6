/**
 * Derives the findings at the top of the custody report, such as public buckets or a seal that is stored with
 * the data. Each check examines the finished section about one "subject" (a key, bucket, volume or cluster).
 * Findings are listed in the order of the checks. They do not repeat the answers about the provider and
 * governments, whose access may be greater.
 */

import { CLEAR, type Fact, type FactOf, factsOfKind, TENANT } from '@lockholm/custody-rules/facts';
import { isYes, levelOf } from '@lockholm/custody-rules/levels';
import {
  ANY_ACCOUNT,
  ANYBODY,
  credentialName,
  DATA_FOLDER,
  HIDDEN_ACCOUNT,
  MIGRATION_CAUSE,
  SEAL,
  unlockName,
} from '@lockholm/custody-rules/names';
import { joinWords, namesOf, partyText } from '@lockholm/custody-rules/party-names';
import {
  BACKUP_ATTACKER,
  DISK_ATTACKER,
  isAssumedSeal,
  isFromColocatedFiles,
} from '@lockholm/custody-rules/server-vocabulary';
import { type AccessPath, diskStates, type SubjectReport } from '../../evaluate/results.ts';
import { shortName } from './text.ts';

export interface Finding {
  /** The position of the finding's check. The lowest rank is listed first. */
  readonly rank: number;
  readonly title: string;
  /** The beginning of `text`, before the names of the subjects. */
  readonly start: string;
  /** The person or company to name in `lockholm custody ask` to get advice on the first subject. */
  readonly actor: string;
  /** A sentence that names the subjects. */
  readonly text: string;
  readonly subjects: readonly SubjectReport[];
}

interface Check {
  readonly title: string;
  /** Whether every subject is named, however many there are. */
  readonly namesAll?: true;
  /** Returns the party that a sentence is about. The default is an attacker with a stolen server. */
  readonly actor?: (subject: SubjectReport, start: string) => string;
  /** Returns the start of a sentence for each finding. The names of the subjects complete it. */
  readonly find: (subject: SubjectReport) => readonly string[];
}

const when = (holds: boolean, text: string): readonly string[] => (holds ? [text] : []);

const EARLIER_SEAL = 'Earlier seal may be on the machine';

const provider = (): string => 'provider';
/** Returns the party whose name begins the sentence. */
const outsider = ({ rows }: SubjectReport, start: string): string =>
  rows
    .map(({ actor }) => actor.id)
    .filter((id) => start.startsWith(partyText(id)))
    .reduce((a, b) => (b.length > a.length ? b : a), '') || ANYBODY;

/**
 * Returns the checks for a secret that is in plaintext on a stolen server. The title is `inData` if the
 * secret is in the data folder, and `elsewhere` otherwise. A seal that is only assumed has its own title.
 */
function byPlace(
  inData: string,
  elsewhere: string,
  secretOf: (subject: SubjectReport) => string,
  find: Check['find'],
): readonly Check[] {
  const titleOf = (subject: SubjectReport) => {
    const copies = stolenInClear(subject.facts).filter(({ secret }) => secret === secretOf(subject));
    if (copies.length === 0) return undefined;
    if (copies.some(({ place }) => place === DATA_FOLDER)) return inData;
    return copies.some(isAssumedSeal) ? EARLIER_SEAL : elsewhere;
  };
  return [inData, elsewhere, EARLIER_SEAL].map((title) => ({
    title,
    find: (subject) => (titleOf(subject) === title ? find(subject) : []),
  }));
}

const checks: readonly Check[] = [
  {
    title: 'Disclosed',
    actor: outsider,
    namesAll: true,
    find: ({ facts }) =>
      factsOfKind(facts, 'disclosed').map(({ party }) => `${party} has received content of`),
  },
  {
    title: 'Public',
    actor: outsider,
    namesAll: true,
    find: ({ paths }) => paths.filter(isPublic).map((path) => `${path.party} ${reads(path)}`),
  },
  {
    title: 'Not encrypted',
    namesAll: true,
    find: ({ arrangements }) =>
      when(
        arrangements.includes('not encrypted'),
        'anyone who has the disk or a backup needs no key to read',
      ),
  },
  {
    title: 'Attached under an unusable key',
    actor: provider,
    namesAll: true,
    find: ({ state }) =>
      when(
        state === diskStates.outlivesKey,
        'the KMS key cannot be used, but only detaching stops access to',
      ),
  },
  {
    title: 'Shared with another jurisdiction',
    actor: outsider,
    namesAll: true,
    find: (subject) => sharing(subject, true),
  },
  {
    title: 'Exported from an HSM',
    actor: provider,
    find: ({ arrangements, kind }) =>
      when(
        kind === 'hsm-key' || arrangements.includes('HSM key exported to KMS'),
        'the HSMs are not the only place that has held the key of',
      ),
  },
  {
    title: 'HSM secrets on disk',
    find: ({ facts }) =>
      when(
        stolenInClear(facts).some(({ secret }) => secret.startsWith(unlockName(''))),
        'an unlock code and a password, saved on the machine of the server or of the HSMs, give access to',
      ),
  },
  {
    title: 'Secrets stored with a backup',
    actor: () => BACKUP_ATTACKER,
    find: (subject) =>
      when(
        subject.facts.some(isFromColocatedFiles) && readsWithBackup(subject),
        'the disk of a backup also has all that is needed to read',
      ),
  },
  ...byPlace(
    'Seal stored with the data',
    'Server unseals automatically',
    () => SEAL,
    ({ facts, rows }) =>
      when(
        isUnderSeal(facts) &&
          // The attacker with a stolen server needs no help to obtain the key material (question M).
          rows.some(({ actor, cells }) => actor.id === DISK_ATTACKER && cells.M.answer === 'alone'),
        `a stolen machine ${facts.some(isAssumedSeal) ? 'may have' : 'has'} all that is needed to decrypt`,
      ),
  ),
  ...byPlace(
    'Access key stored with the data',
    'Access key on the machine',
    ({ account }) => credentialName(account),
    (subject) =>
      when(readers(subject).includes(DISK_ATTACKER), 'a credentials file on the machine gives access to'),
  ),
  {
    title: 'Destroyed, but in a backup',
    actor: provider,
    find: ({ lineage }) =>
      when(
        lineage.some((each) => each.outlivedByBackup),
        'restoring a backup would recover key material of',
      ),
  },
  {
    title: 'Migrated',
    actor: outsider,
    find: ({ facts }) =>
      factsOfKind(facts, 'unproven')
        .filter(({ cause }) => cause === MIGRATION_CAUSE)
        .map(({ party }) => `${partyText(party)} may have kept data or data keys of`),
  },
  {
    title: 'Shared snapshot',
    actor: ({ paths }) => paths[0]?.party ?? ANYBODY,
    find: ({ state }) =>
      when(state === diskStates.shared, 'other accounts have permission to create volumes from'),
  },
  { title: 'Shared', actor: outsider, find: (subject) => sharing(subject, false) },
];

export const findingsOf = (all: readonly SubjectReport[]): readonly Finding[] =>
  checks.flatMap(({ title, namesAll, actor, find }, rank) => {
    // Skip SSE-S3 root keys, which would only repeat the findings of their buckets.
    const found = all
      .filter(({ kind }) => kind !== 's3-root')
      .flatMap((subject) => [...new Set(find(subject))].map((start) => ({ start, subject })));
    return [...Map.groupBy(found, ({ start }) => start)].map(([start, same]) => {
      const subjects = same.map(({ subject }) => subject);
      const text = `${start} ${namesOf(subjects.map(shortName), namesAll && Infinity)}.`;
      return {
        rank,
        title,
        start,
        actor: (subjects[0] && actor?.(subjects[0], start)) ?? DISK_ATTACKER,
        subjects,
        text,
      };
    });
  });

const isPublic = ({ origin }: AccessPath): boolean => origin === ANYBODY || origin === ANY_ACCOUNT;
const reads = ({ isCertain }: AccessPath): string => (isCertain ? 'can read' : 'may be able to read');

const readers = ({ rows }: SubjectReport): readonly string[] =>
  rows.filter(({ cells }) => isYes(levelOf(cells))).map(({ actor }) => actor.id);

/** Whether a stolen backup gives access. Anybody can read public data, so the thief must then get its key. */
const readsWithBackup = (subject: SubjectReport): boolean =>
  subject.paths.some((path) => isPublic(path) && path.isCertain)
    ? subject.rows.some(({ actor, cells }) => actor.id === BACKUP_ATTACKER && cells.M.answer === 'alone')
    : readers(subject).includes(BACKUP_ATTACKER);

/**
 * Describes the external parties that have access through the API, either in another jurisdiction (`abroad`)
 * or in the owner's. A party without a declared jurisdiction counts as abroad.
 */
function sharing(subject: SubjectReport, abroad: boolean): readonly string[] {
  const { facts, account, paths } = subject;
  if (paths.some(isPublic)) return [];
  const jurisdictionsOf = (party: string) =>
    factsOfKind(facts, 'jurisdiction').flatMap((fact) => (fact.party === party ? fact.jurisdiction : []));
  const isTenant = (party: string) =>
    subject.rows.some(({ actor }) => actor.id === party && actor.kind === TENANT);
  const owner = factsOfKind(facts, 'holder').find(
    ({ party, secret }) => secret === credentialName(account) && isTenant(party),
  )?.party;
  const home = jurisdictionsOf(owner ?? TENANT);
  const named = paths.filter(({ origin }) => origin !== HIDDEN_ACCOUNT);
  return (named.length > 0 ? named : paths).flatMap((path) => {
    const { party } = path;
    // A path may lead to another key with the same material, which does not decrypt this subject's data.
    const row = subject.rows.find(({ actor }) => actor.id === party);
    if (subject.kind === 'hsm-key' && row && levelOf(row.cells) === 'no') return [];
    if (factsOfKind(facts, 'party').some((fact) => fact.party === party && fact.owner === TENANT)) return [];
    const jurisdictions = jurisdictionsOf(party);
    const isAbroad =
      jurisdictions.length === 0 || jurisdictions.some((jurisdiction) => !home.includes(jurisdiction));
    const under =
      jurisdictions.length === 0
        ? 'whose jurisdiction is not known'
        : `under ${joinWords(jurisdictions)} law`;
    return when(isAbroad === abroad, `${partyText(party)}, ${under}, ${reads(path)}`);
  });
}

/** Returns the secrets that an attacker finds in plaintext on a stolen server. */
function stolenInClear(facts: readonly Fact[]): readonly FactOf<'stored'>[] {
  const places = factsOfKind(facts, 'reader').flatMap(({ party, place }) =>
    party === DISK_ATTACKER ? place : [],
  );
  return factsOfKind(facts, 'stored').filter(({ place, under }) => under === CLEAR && places.includes(place));
}

/**
 * Whether a seal decrypts the key material, directly or through other keys. That is not the case for manually
 * unlocked HSMs, although an attacker may unlock them by other means.
 */
function isUnderSeal(facts: readonly Fact[]): boolean {
  const stored = factsOfKind(facts, 'stored');
  const chain = new Set(
    [...factsOfKind(facts, 'material'), ...factsOfKind(facts, 'object')].map(({ material }) => material),
  );
  for (const name of chain) for (const { secret, under } of stored) if (secret === name) chain.add(under);
  return [...chain].some((name) => name.split(':')[0] === SEAL);
}
