/**
 * The check of `lockholm doctor` for unencrypted EBS volumes and snapshots. Its findings are notes, because
 * each account decides for itself, and only the account can run the commands.
 */
import { messageOf } from '@lockholm/base/errors';
import { callOperator } from '../../client/operator-client.ts';
import { type Check, type Finding, NEEDS_SERVER, note, passUnless, skipped } from '../check.ts';

interface Scope {
  readonly AccountId: string;
  readonly Region: string;
}

const GUIDE = 'docs/storage/ebs-volumes.md#encrypt-existing-volumes-and-snapshots';
const NEW_SNAPSHOT =
  'aws ec2 create-snapshot --region REGION --volume-id VOLUME --query SnapshotId --output text';

/** Returns a note that names the accounts and Regions, or false if there are none. */
function noteOn(scopes: readonly Scope[], state: string, advice: string, command: string): Finding | false {
  const names = scopes.map(({ AccountId, Region }) => `account ${AccountId} in ${Region}`);
  return names.length > 0 && note(`${state}: ${names.join(', ')}. ${advice}`, command);
}

export const checkVolumes: Check = ({ settings, status }) => {
  if (status === undefined) return NEEDS_SERVER;
  return callOperator(settings.data, 'FindUnencryptedVolumes', {}).then(
    ({ DefaultOff, WithVolumes, WithSnapshots }) =>
      passUnless(
        noteOn(
          DefaultOff,
          'EBS encryption by default is off',
          'The account removes any `encrypted = false` from its Terraform files, and then runs:',
          'aws ec2 enable-ebs-encryption-by-default --region REGION',
        ),
        noteOn(
          WithVolumes,
          'Unencrypted volumes are readable on the disk and in the backup',
          `The account detaches each one, copies it with this command, and deletes the original: ${GUIDE}`,
          `aws ec2 create-volume --region REGION --availability-zone ZONE --encrypted --snapshot-id "$(${NEW_SNAPSHOT})"`,
        ),
        noteOn(
          WithSnapshots,
          'Unencrypted snapshots are readable on the disk and in the backup',
          `The account copies each one that it needs with this command, and deletes the original: ${GUIDE}`,
          'aws ec2 copy-snapshot --region REGION --source-region REGION --source-snapshot-id SNAPSHOT --encrypted',
        ),
      ),
    (error: unknown) => skipped(`The volumes could not be listed: ${messageOf(error)}`),
  );
};
