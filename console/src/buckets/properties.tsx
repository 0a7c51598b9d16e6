/** The tab with a bucket's versioning, Object Lock and lifecycle rules. */
import SpaceBetween from '@cloudscape-design/components/space-between';
import { awsCommand } from '../api/command.ts';
import { childText, s3 } from '../api/s3.ts';
import { ConfirmButton } from '../components/dialogs.tsx';
import { notify } from '../components/notifications.tsx';
import { LifecycleRules } from './lifecycle.tsx';
import { ObjectLock, useLock } from './object-lock.tsx';
import { type BucketProps, Setting, useSetting } from './setting.tsx';
import type { Versioning as VersioningState } from './versioning.ts';

const useVersioning = (bucket: string) =>
  useSetting(bucket, 'versioning', ({ xml }) => (childText(xml, 'Status') ?? 'Off') as VersioningState);

export function Properties({ bucket }: BucketProps) {
  const versioning = useVersioning(bucket).data;
  return (
    <SpaceBetween size="l">
      <Versioning bucket={bucket} />
      <ObjectLock bucket={bucket} lacksVersioning={versioning !== undefined && versioning !== 'Enabled'} />
      <LifecycleRules bucket={bucket} versioning={versioning} />
    </SpaceBetween>
  );
}

const versioningChanges = {
  Enabled: {
    text: 'Enable versioning',
    effect:
      'The bucket then keeps every version, and each version uses storage until it is deleted. You can suspend versioning later, but never turn it off.',
  },
  Suspended: {
    text: 'Suspend versioning',
    effect:
      "Existing versions are kept. New objects get the version ID null, and each upload or deletion permanently replaces the object's version with that ID.",
  },
};

function VersioningButton({ bucket, to }: BucketProps & { readonly to: keyof typeof versioningChanges }) {
  const { text, effect } = versioningChanges[to];
  const configuration = { Status: to };
  async function save(): Promise<void> {
    await s3({
      method: 'PUT',
      bucket,
      query: { versioning: '' },
      body: ['VersioningConfiguration', configuration],
    });
    notify(`Versioning was ${to.toLowerCase()}.`);
  }
  return (
    <ConfirmButton
      key={to}
      text={text}
      title={text}
      command={awsCommand('s3api', 'put-bucket-versioning', {
        bucket,
        'versioning-configuration': configuration,
      })}
      onSubmit={save}
    >
      {effect}
    </ConfirmButton>
  );
}

function Versioning({ bucket }: BucketProps) {
  const isLocked = useLock(bucket).data?.isEnabled;
  return (
    <Setting
      title="Versioning"
      description="Keeps earlier versions, so that you can undo a deletion or an overwrite."
      query={useVersioning(bucket)}
      actions={(status) =>
        !isLocked && <VersioningButton bucket={bucket} to={status === 'Enabled' ? 'Suspended' : 'Enabled'} />
      }
    >
      {(status) => (isLocked ? `${status}. Object Lock does not allow suspending it.` : status)}
    </Setting>
  );
}
