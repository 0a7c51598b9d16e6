import { waitingKeyText } from '@lockholm/base/aws/access-entries';
import { factsOfKind } from '@lockholm/custody-rules/facts';
import { UNENCRYPTED } from '@lockholm/custody-rules/names';
import { namesOf } from '@lockholm/custody-rules/party-names';
import { type Disk, holdersOf, type KeyHolder, untiedHoldersOf, waitingHoldersOf } from '@lockholm/ebs';
import type { Circumstances, FoundSubject } from '../../evaluate/results.ts';

/**
 * Returns paragraphs about the attached volumes of a key, or about a disk and the other disks that share its
 * content.
 */
export function diskNotes(
  { disk, materials = [] }: FoundSubject,
  { relatives, facts }: Circumstances,
): readonly string[] {
  const about = (is: (each: Disk) => unknown, text: (names: string) => string) => {
    const ids = relatives.filter(is).map(({ id }) => id);
    return ids.length > 0 ? [text(namesOf(ids))] : [];
  };
  const open = about(
    ({ attachment, dataKey }) => attachment && dataKey,
    (names) =>
      `The volume host has the data key of ${names} in memory. Disabling or deleting the KMS key, or disconnecting its key store, does not stop an attached volume: detach it.`,
  );
  if (disk === undefined) return open;
  const wasClear =
    !materials.includes(UNENCRYPTED) &&
    factsOfKind(facts.facts, 'object').some(({ material }) => material === UNENCRYPTED);
  return [
    ...open,
    ...connectionKeyNotes(disk),
    ...about(
      ({ id, pool }) => id !== disk.id && pool === disk.pool,
      (names) =>
        `It shares ${disk.dataKey ? 'its data key and ' : ''}stored blocks with ${names}, so access to those counts too.`,
    ),
    ...about(
      ({ pool }) => pool !== disk.pool,
      (names) => `Its content was copied, and may still be in ${names}, so access to those counts too.`,
    ),
    ...(wasClear
      ? ['It was made from unencrypted content, which is still on the server or in a backup.']
      : []),
    ...(disk.sharedWith.length > 0
      ? [
          `It is shared with account ${namesOf(disk.sharedWith)}${disk.dataKey ? ', which also needs permission to use its KMS key' : ''}.`,
        ]
      : []),
  ];
}

function connectionKeyNotes({ attachment }: Disk): readonly string[] {
  const about = (holders: readonly KeyHolder[], text: (names: string) => string) =>
    holders.length > 0 ? [text(namesOf([...new Set(holders.map(({ arn }) => arn))]))] : [];
  const waiting = waitingHoldersOf(attachment);
  return [
    ...about(
      holdersOf(attachment),
      (names) =>
        `A connection key was given to ${names}. It stops within a minute after its credential ends or its holder loses access, if the server can reach its database and the volume host.`,
    ),
    ...about(
      untiedHoldersOf(attachment),
      (names) =>
        `A connection key of ${names} is from before an upgrade, and may outlast the access key or user that obtained it. To end it, run lockholm volume revoke.`,
    ),
    ...[true, false].flatMap((canResume) =>
      about(
        waiting.filter((holder) => holder.canResume === canResume),
        (names) => waitingKeyText(names, canResume),
      ),
    ),
  ];
}
