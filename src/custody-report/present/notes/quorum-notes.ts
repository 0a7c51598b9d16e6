/**
 * The custody report's notes and caveats about a quorum of HSM administrators, who must approve each export
 * of a key. The report counts a quorum only if it has no "gap" through which one person could bypass it.
 */

import { namesOf } from '@lockholm/custody-rules/party-names';
import type { Circumstances, UncountedQuorum } from '../../evaluate/results.ts';
import { ASSUMES, assumption, type Note } from '../report/text.ts';

const QUORUM_ASSUMPTIONS = [
  'each HSM administrator is a different person',
  'only its designated holder has the unlock code',
  'the holder of the unlock code has no password or access key',
  'neither the HSM administrators nor that holder have access to the machines or backups',
  'nobody kept a copy of an earlier backup',
].map((clause) => `${ASSUMES} ${clause}.`);

const QUORUM_LIMITS =
  'The quorum protects only keys that the HSMs generated as unreadable: a user can read a session key and then store it. ' +
  'It does not protect data, which its readers can download, or move to another key unless the policy "Require keys in HSMs" forbids that: docs/kms/hsm-quorum-authentication.md';

/** Returns what a quorum does not protect, for an answer that would be "Yes, permanently" without it. */
export const quorumLimits = (collected: Circumstances): readonly string[] =>
  quorumCaveats(collected).length > 0 ? [QUORUM_LIMITS] : [];

/** Returns the assumptions of an answer that counts a quorum. */
export const quorumCaveats = ({ countedQuorums }: Circumstances): readonly string[] =>
  countedQuorums.length > 0 ? QUORUM_ASSUMPTIONS : [];

/** Returns the report's paragraphs about the quorum, and recommends a quorum if it would help. */
export function quorumNotes(name: string, collected: Circumstances): readonly Note[] {
  return [
    ...collected.countedQuorums.map(
      (size) =>
        `The HSMs export a key only if ${size} administrators approve. That does not stop root on their machines.`,
    ),
    ...quorumLimits(collected),
    ...quorumCaveats(collected).map(assumption),
    ...uncountedQuorumNotes(collected),
    ...(collected.isQuorumAdvised
      ? [`To keep any one of its users from exporting a key: lockholm custody ask "HSM user" ${name} --steps`]
      : []),
  ];
}

/** Returns a paragraph for each quorum that is configured, but does not count as protection. */
export const uncountedQuorumNotes = ({ uncountedQuorums }: Circumstances): readonly string[] =>
  uncountedQuorums.map((quorum) => {
    const reasons = [...quorum.gaps.map(describeGap), ...describeEarlierBackups(quorum)];
    return `The quorum of ${quorum.size} administrators does not count, because ${reasons.join('; and ')}.`;
  });

const describeGap = ({ kind, cluster }: UncountedQuorum['gaps'][number]): string =>
  ({
    automatic: `${cluster} unlocks automatically, so its machines can decrypt its keys`,
    'no quorum': `${cluster} has the same keys and no quorum`,
    'given password': `an administrator of ${cluster} has a password that another one chose`,
    'unlock code': `an administrator may have the unlock code of ${cluster}, which opens its backups`,
    'declared holder': `the declared holder of the unlock code of ${cluster} has further access`,
    device: `the PIN of the device of ${cluster} needs no approval`,
    shared: `another account has had a backup of ${cluster}`,
    'lost HSM': `${cluster} has lost an earlier HSM that was not erased`,
    'unknown exports': 'a user may have exported keys that are not on record',
    'no HSMs': `${cluster} has no HSMs`,
  })[kind];

function describeEarlierBackups({ gaps, backups }: UncountedQuorum): readonly string[] {
  if (backups === undefined) return [];
  const lasting = [
    ...backups.lastingOfHsms,
    ...backups.lastingOfServer.map(
      ({ id, where }) => `the server’s backup ${id}${where === 'bucket' ? ' in a bucket' : ''}`,
    ),
  ];
  const ifNow = gaps.length > 0 ? ' if you act now' : '';
  const end =
    lasting.length > 0
      ? `of which ${namesOf(lasting)} will not expire`
      : `which expire by ${backups.expiry} (UTC)${ifNow}`;
  return [`one person may be able to open earlier backups, ${end}`];
}
