/**
 * Finds out for a custody answer why a quorum of HSM administrators does not protect the keys yet, and lists
 * the steps after which it does. A "gap" is a way around the quorum, such as an unlock code that one
 * administrator knows. A "family" is an HSM cluster with all clusters restored from its backups.
 * ../../sources/hsms/quorum-gaps.ts finds the gaps.
 */

import { secretsTagCommand, WITH_HOLDER } from '@lockholm/base/aws/secrets-tag';
import { REPLACED_DATA } from '@lockholm/custody-rules/names';
import { joinWords } from '@lockholm/custody-rules/party-names';
import type { Collected } from '../../collect/index.ts';
import type { EarlierBackup, FamilyQuorum, KnownBackup, QuorumGap } from '../../collect/state.ts';
import { dayAfter, deletionSteps, ERASE_REPLACED, endOfCopies, LOSES_BACKUPS } from './backup-steps.ts';

const LOSES_SOLE_CONTROL =
  'No one can then export a key or manage HSM users alone. After a restart, the keys cannot be used until the holder of the unlock code unlocks the HSMs.';

/** Returns the steps that close a gap, or undefined if none can. */
const closingSteps = ({ kind, cluster, region }: QuorumGap): readonly string[] | undefined =>
  ({
    automatic: [`lockholm hsm mode manual --cluster-id ${cluster}`],
    'no quorum': [
      'Make three people administrators with lockholm hsm user create --role admin. Each then changes their own password with lockholm hsm user change-password.',
      `lockholm hsm quorum 2 --cluster-id ${cluster}`,
    ],
    'given password': [
      'Have each administrator whose password another one chose change it with lockholm hsm user change-password.',
    ],
    'unlock code': [
      'Choose a holder for the unlock code, who has no password of the HSMs, no access key, and no access to the machines or backups. Only that holder may see the code that the next command makes. Have it approved with lockholm hsm approve, and run it again.',
      `lockholm hsm unlock-code replace --cluster-id ${cluster}`,
      'Give the holder the former code too. Take it out of every copy of the key store’s secrets. Keep the other secrets, but erase them from the machines of the server and the HSMs. The next command states that they are gone.',
      secretsTagCommand(cluster, WITH_HOLDER, region),
    ],
    'declared holder': undefined,
    device: undefined,
    shared: undefined,
    'lost HSM': undefined,
    'unknown exports': undefined,
    'no HSMs': undefined,
  })[kind];

/** Returns the quorum of each family that has one of the evaluated keys. */
const quorumsOf = ({ holdings }: Collected): readonly FamilyQuorum[] => [
  ...new Map(
    holdings.flatMap(({ cluster: { quorum } }) =>
      quorum ? [[JSON.stringify(quorum), quorum] as const] : [],
    ),
  ).values(),
];

/**
 * Returns the server backups that bypass the quorum, each with the time at which it stops bypassing the
 * quorum, if known.
 */
function copiesOf({ serverBackups, lastCopied }: FamilyQuorum, { backups, facts }: Collected) {
  const now = Date.parse(facts.at);
  return backups
    .flatMap((group) => group.backups)
    .filter(({ id }) => serverBackups.includes(id))
    .map((backup) => ({
      backup,
      until: backup.where === 'bucket' ? undefined : endOfCopies(backup, lastCopied, now),
    }));
}

/** Returns the day by whose start the last earlier backup has expired, if the steps are followed now. */
const lastDay = (quorum: FamilyQuorum, collected: Collected): string =>
  dayAfter(
    Math.max(
      Date.parse(collected.facts.at),
      quorum.lastKept,
      ...copiesOf(quorum, collected).flatMap(({ until }) => until ?? []),
    ),
  );

const hasEarlierBackups = ({ backups, serverBackups }: FamilyQuorum): boolean =>
  backups.length + serverBackups.length > 0;

/** The backups that one person may be able to open, although there is a quorum. */
interface BypassingBackups {
  /** The IDs of the HSM backups that will not expire. */
  readonly lastingOfHsms: readonly string[];
  /** The server's backups that will not expire. */
  readonly lastingOfServer: readonly KnownBackup[];
  /** The day, as YYYY-MM-DD in UTC, by whose start the others have expired. */
  readonly expiry: string;
}

/** A quorum that is configured, but that the report does not count as protection. */
export interface UncountedQuorum extends Pick<FamilyQuorum, 'size' | 'gaps'> {
  readonly backups: BypassingBackups | undefined;
}

const bypassingBackups = (quorum: FamilyQuorum, collected: Collected): BypassingBackups => ({
  lastingOfHsms: quorum.backups.flatMap(({ id, until, isLeftOnMachine }) =>
    until === undefined || isLeftOnMachine ? id : [],
  ),
  lastingOfServer: copiesOf(quorum, collected).flatMap(({ backup, until }) =>
    until === undefined ? backup : [],
  ),
  expiry: lastDay(quorum, collected),
});

const canBeBypassed = (quorum: FamilyQuorum): boolean => quorum.gaps.length > 0 || hasEarlierBackups(quorum);

export const uncountedQuorums = (collected: Collected): readonly UncountedQuorum[] =>
  quorumsOf(collected)
    .filter((quorum) => quorum.size > 1 && canBeBypassed(quorum))
    .map((quorum) => ({
      size: quorum.size,
      gaps: quorum.gaps,
      backups: hasEarlierBackups(quorum) ? bypassingBackups(quorum, collected) : undefined,
    }));

/**
 * Returns the change after which every quorum counts. Returns undefined if all quorums already count as
 * protection, or if no steps can make one of them count.
 */
export function quorumAdvice(collected: Collected) {
  const open = quorumsOf(collected).filter(canBeBypassed);
  const gaps = open.flatMap((quorum) => quorum.gaps);
  const copies = open.flatMap((quorum) => copiesOf(quorum, collected));
  // No date can be promised for a repository whose pruning has fallen behind.
  const isFinal = ({ backup: { where, kind, days }, until }: (typeof copies)[number]) =>
    where === 'bucket' || kind === 'unknown' || (days !== undefined && until === undefined);
  if (open.length === 0 || gaps.some((gap) => !closingSteps(gap)) || copies.some(isFinal)) return undefined;
  const day = open
    .map((quorum) => lastDay(quorum, collected))
    .toSorted()
    .at(-1);
  const work = [...gaps.flatMap((gap) => closingSteps(gap) ?? []), ...open.flatMap(removalSteps)];
  const lasting = copies.flatMap(({ backup, until }) => (until === undefined ? backup : []));
  const mustWait = open.some(hasEarlierBackups) || gaps.some(({ kind }) => kind === 'unlock code');
  const wait = `Wait until ${day} (UTC), when the earlier backups have expired${work.length > 0 ? ', if you finish the other steps now' : ''}. Until then, the holder keeps the former unlock code, which opens them.`;
  // Offer early deletion only if no gap is open, because until then each new backup bypasses the quorum too.
  const shortcut = gaps.length === 0 ? earlyDeletionSteps(open.flatMap(({ backups }) => backups)) : [];
  const steps = [...work, ...shortcut, ...(mustWait ? [wait] : []), ...serverBackupSteps(lasting)];
  const what = gaps.some(({ kind }) => kind === 'no quorum')
    ? 'set a quorum of HSM administrators'
    : work.length + lasting.length > 0
      ? 'close the ways around the quorum'
      : `wait until ${day}, when the backups without the quorum have expired`;
  const isRemoving = lasting.length + shortcut.length + open.flatMap(removalSteps).length > 0;
  return {
    what,
    impact: [...(gaps.length > 0 ? [LOSES_SOLE_CONTROL] : []), ...(isRemoving ? [LOSES_BACKUPS] : [])],
    steps,
  };
}

const deleteCommand = ({ id, region }: EarlierBackup): string =>
  `aws cloudhsmv2 delete-backup --region ${region} --backup-id ${id}`;

function earlyDeletionSteps(backups: readonly EarlierBackup[]): readonly string[] {
  const expiring = backups.filter(({ until, isDeleted }) => until !== undefined && !isDeleted);
  if (expiring.length === 0) return [];
  return [
    'You can shorten the wait by deleting these backups, which takes seven days. First make sure that a later backup exists, and that you need no key that only they have. Then ask again for the date.',
    ...expiring.map(deleteCommand),
  ];
}

function removalSteps({ backups }: FamilyQuorum): readonly string[] {
  const left = backups.flatMap(({ id, isLeftOnMachine }) => (isLeftOnMachine ? id : []));
  const deletions = backups.filter(({ until }) => until === undefined).map(deleteCommand);
  return [
    ...(left.length > 0 ? [`Reconnect the machines that still have the deleted ${joinWords(left)}.`] : []),
    ...(deletions.length > 0 ? ['Make sure that you need no key that only the following backups have.'] : []),
    ...deletions,
  ];
}

/**
 * Returns the steps that remove old server backups. They must follow the wait, because until then a new
 * server backup would copy the old HSM backups.
 */
function serverBackupSteps(backups: readonly KnownBackup[]): readonly string[] {
  if (backups.length === 0) return [];
  return [
    'Make sure that the server has a backup from after that date, and delete any on-demand backup that was made while you waited.',
    ...backups.flatMap((backup) => (backup.id === REPLACED_DATA ? ERASE_REPLACED : deletionSteps(backup))),
  ];
}
