/** The tab with a bucket's versioning, Object Lock and lifecycle rules. */
import SpaceBetween from '@cloudscape-design/components/space-between';
import { awsCommand } from '../api/command.ts';
import { children, childText, s3 } from '../api/s3.ts';
import { ConfirmButton } from '../components/dialogs.tsx';
import { notify } from '../components/notifications.tsx';
import { LifecycleRules } from './lifecycle.tsx';
import { countText } from './names.tsx';
import { type BucketProps, Setting, useSetting } from './setting.tsx';

export const Properties = ({ bucket }: BucketProps) => (
  <SpaceBetween size="l">
    <Versioning bucket={bucket} />
    <ObjectLock bucket={bucket} />
    <LifecycleRules bucket={bucket} />
  </SpaceBetween>
);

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

const Versioning = ({ bucket }: BucketProps) => (
  <Setting
    title="Versioning"
    description="Keeps earlier versions, so that you can undo a deletion or an overwrite."
    query={useSetting(bucket, 'versioning', ({ xml }) => childText(xml, 'Status') ?? 'Off')}
    actions={(status) => (
      <VersioningButton bucket={bucket} to={status === 'Enabled' ? 'Suspended' : 'Enabled'} />
    )}
  >
    {(status) => status}
  </Setting>
);

function describeLock(xml: Element | undefined): string {
  if (xml === undefined) return 'Off';
  const [retention] = children(xml, 'Rule', 'DefaultRetention');
  if (retention === undefined) return 'Enabled, with no default retention.';
  const days = childText(retention, 'Days');
  const period = days
    ? countText(Number(days), 'day')
    : countText(Number(childText(retention, 'Years')), 'year');
  return `Enabled. By default, new versions are retained for ${period} in ${childText(retention, 'Mode')?.toLowerCase()} mode.`;
}

const ObjectLock = ({ bucket }: BucketProps) => (
  <Setting
    title="Object Lock"
    description={
      'Protects versions from deletion. To change it, use "aws s3api put-object-lock-configuration".'
    }
    query={useSetting(bucket, 'object-lock', ({ xml }) => describeLock(xml))}
  >
    {(text) => text}
  </Setting>
);
