/** The panel that shows and edits a bucket's Object Lock configuration. */
import Alert from '@cloudscape-design/components/alert';
import Checkbox from '@cloudscape-design/components/checkbox';
import ColumnLayout from '@cloudscape-design/components/column-layout';
import { useState } from 'react';
import { awsCommand } from '../api/command.ts';
import { children, childText, type S3Response, s3 } from '../api/s3.ts';
import { wholeNumberError } from '../components/checks.ts';
import { DialogButton, type DialogProps, ifUnchanged, useOpenedWith } from '../components/dialogs.tsx';
import { type Choice, SelectField, TextField, useDraft } from '../components/fields.tsx';
import { ActionModal } from '../components/form.tsx';
import { notify } from '../components/notifications.tsx';
import { countText } from './names.tsx';
import { type BucketProps, getSetting, Setting, useSetting } from './setting.tsx';

const MAX_PERIOD = { Days: 36_500, Years: 100 };
const NO_RETENTION = 'none';

interface Lock {
  readonly isEnabled: boolean;
  /** The mode of the default retention. */
  readonly mode: string;
  readonly period: string;
  readonly unit: keyof typeof MAX_PERIOD;
}

function parseLock({ xml }: Partial<S3Response>): Lock {
  const [retention] = children(xml, 'Rule', 'DefaultRetention');
  const unit = childText(retention, 'Years') === undefined ? 'Days' : 'Years';
  return {
    isEnabled: xml !== undefined,
    mode: childText(retention, 'Mode') ?? NO_RETENTION,
    period: childText(retention, unit) ?? '',
    unit,
  };
}

export const useLock = (bucket: string) => useSetting(bucket, 'object-lock', parseLock);

function describeLock({ isEnabled, mode, period, unit }: Lock): string {
  if (!isEnabled) return 'Off';
  if (mode === NO_RETENTION) return 'Enabled, with no default retention.';
  const duration = countText(Number(period), unit === 'Days' ? 'day' : 'year');
  return `Enabled. By default, new versions are retained for ${duration} in ${mode.toLowerCase()} mode.`;
}

export const ObjectLock = ({
  bucket,
  lacksVersioning,
}: BucketProps & { readonly lacksVersioning: boolean }) => (
  <Setting
    title="Object Lock"
    description={`Protects versions from deletion.${lacksVersioning ? ' To use it, first enable versioning.' : ''}`}
    query={useLock(bucket)}
    actions={(stored) => (
      <DialogButton text="Edit Object Lock" disabled={lacksVersioning}>
        {(onClose) => <EditLock bucket={bucket} stored={stored} onClose={onClose} />}
      </DialogButton>
    )}
  >
    {describeLock}
  </Setting>
);

const modes: readonly Choice[] = [
  { value: NO_RETENTION, label: 'None', description: 'A version is protected only if a client asks for it.' },
  {
    value: 'GOVERNANCE',
    label: 'Governance mode',
    description: 'Only users with s3:BypassGovernanceRetention can delete a retained version.',
  },
  {
    value: 'COMPLIANCE',
    label: 'Compliance mode',
    description: 'No user can delete a retained version, not even the root user.',
  },
];

function EditLock({ bucket, stored, onClose }: BucketProps & DialogProps & { readonly stored: Lock }) {
  const seen = useOpenedWith(stored);
  const [{ mode, period, unit }, change] = useDraft(seen);
  const [isConfirmed, setConfirmed] = useState(false);
  const hasRetention = mode !== NO_RETENTION;
  const error = hasRetention ? wholeNumberError(period, 1, MAX_PERIOD[unit]) : undefined;
  const warning = [
    !seen.isEnabled && 'Object Lock can never be turned off, and versioning can no longer be suspended.',
    mode === 'COMPLIANCE' && 'The retention of a version in compliance mode can never be shortened.',
  ].filter(Boolean);
  const configuration = {
    ObjectLockEnabled: 'Enabled',
    Rule: hasRetention ? { DefaultRetention: { Mode: mode, [unit]: Number(period) } } : undefined,
  };
  const command = awsCommand('s3api', 'put-object-lock-configuration', {
    bucket,
    'object-lock-configuration': configuration,
  });
  const reload = () => getSetting(bucket, 'object-lock').then(parseLock);
  async function save(): Promise<void> {
    const body = ['ObjectLockConfiguration', configuration] as const;
    await s3({ method: 'PUT', bucket, query: { 'object-lock': '' }, body });
    notify('The Object Lock configuration was saved.');
  }
  return (
    <ActionModal
      title="Edit Object Lock"
      submitText={seen.isEnabled ? 'Save' : 'Enable Object Lock'}
      disabled={error !== undefined || (warning.length > 0 && !isConfirmed)}
      {...ifUnchanged('The Object Lock configuration', seen, reload, { command, onSubmit: save })}
      onClose={onClose}
    >
      <SelectField
        label="Default retention"
        description="It applies to new versions. Existing versions keep their retention."
        choices={modes}
        value={mode}
        onChange={(mode) => {
          change({ mode });
          setConfirmed(false);
        }}
      />
      {hasRetention && (
        <ColumnLayout columns={2}>
          <TextField
            label="Period"
            errorText={period !== '' && error}
            value={period}
            onChange={(period) => change({ period })}
          />
          <SelectField
            label="Unit"
            choices={(['Days', 'Years'] as const).map((value) => ({ value, label: value }))}
            value={unit}
            onChange={(unit) => change({ unit })}
          />
        </ColumnLayout>
      )}
      {warning.length > 0 && <Alert type="warning">{warning.join(' ')}</Alert>}
      {warning.length > 0 && (
        <Checkbox checked={isConfirmed} onChange={({ detail }) => setConfirmed(detail.checked)}>
          I understand that this cannot be undone
        </Checkbox>
      )}
    </ActionModal>
  );
}
