/** The dialog that creates or edits a lifecycle rule. */
import Alert from '@cloudscape-design/components/alert';
import Checkbox from '@cloudscape-design/components/checkbox';
import ColumnLayout from '@cloudscape-design/components/column-layout';
import { useState } from 'react';
import { lengthError, wholeNumberError } from '../components/checks.ts';
import type { DialogProps } from '../components/dialogs.tsx';
import { TextField, useDraft } from '../components/fields.tsx';
import { ActionModal } from '../components/form.tsx';
import { Loaded } from '../components/loaded.tsx';
import { notify } from '../components/notifications.tsx';
import { useSnapshot } from './dialog-hooks.tsx';
import {
  applyDraft,
  conditionsOf,
  draftOf,
  type Lifecycle,
  listOf,
  NEW_RULE,
  nameOf,
  type Rule,
  type RuleDraft,
  ruleCommand,
  saveRule,
} from './lifecycle-rules.ts';
import { describeRule } from './lifecycle-text.ts';
import type { BucketProps } from './setting.tsx';
import { consequences, getVersioning, requireVersioning, type Versioning } from './versioning.ts';

export interface LifecycleProps extends BucketProps {
  readonly lifecycle: Lifecycle;
}

const MAX_DAYS = 999_999_999;
const MAX_NEWER_VERSIONS = 100;
const MAX_NAME_LENGTH = 255;

function nameError(name: string, others: readonly Rule[]): string | undefined {
  if (others.some((other) => nameOf(other) === name)) return 'Another rule has this name.';
  return lengthError(name, MAX_NAME_LENGTH);
}

function errorsOf(draft: RuleDraft, rule: Rule, others: readonly Rule[]) {
  const optional = (text: string, min: number, max: number) =>
    text === '' ? undefined : wholeNumberError(text, min, max);
  // S3 requires that versions expire after their last transition.
  const after = (transitions: string, days: string) =>
    1 + Math.max(0, ...listOf(rule[transitions]).map((each) => Number(each[days] ?? 0)));
  const hasDates = listOf(rule.Transition).some((each) => each.Date !== undefined);
  return {
    name: nameError(draft.name.trim(), others),
    days:
      hasDates && draft.days !== ''
        ? 'The rule’s transitions have dates, so it cannot also have a number of days.'
        : optional(draft.days, after('Transition', 'Days'), MAX_DAYS),
    noncurrentDays: optional(
      draft.noncurrentDays,
      after('NoncurrentVersionTransition', 'NoncurrentDays'),
      MAX_DAYS,
    ),
    newerVersions: optional(draft.newerVersions, 1, MAX_NEWER_VERSIONS),
    uploadDays: optional(draft.uploadDays, 1, MAX_DAYS),
  };
}

const expiresCurrent = ({ Expiration }: Rule): boolean =>
  listOf(Expiration).some((each) => (each.Days ?? each.Date) !== undefined);

/**
 * Returns the limits after which a rule deletes versions from the whole bucket. A lower number deletes more,
 * and infinity deletes nothing.
 */
function limitsOf(rule: Rule) {
  const isForAll = rule.Status === 'Enabled' && describeRule(rule).isForAll;
  const [current] = listOf(isForAll ? rule.Expiration : undefined);
  const [earlier] = listOf(isForAll ? rule.NoncurrentVersionExpiration : undefined);
  return {
    days: Number(current?.Days ?? Infinity),
    date: current?.Date === undefined ? Infinity : Date.parse(String(current.Date)),
    noncurrentDays: earlier ? Number(earlier.NoncurrentDays ?? 0) : Infinity,
    newerVersions: earlier ? Number(earlier.NewerNoncurrentVersions ?? 0) : Infinity,
  };
}

/** Returns what the user must confirm, if a change makes a rule for all objects delete anything sooner. */
function confirmationOf(before: Rule, after: Rule, versioning: Versioning | undefined): string | undefined {
  const [old, next] = [limitsOf(before), limitsOf(after)];
  const isLower = (name: keyof typeof old) => next[name] < old[name];
  const effects = [
    (isLower('days') || isLower('date')) && 'Expire every object in this bucket when it is due',
    (isLower('noncurrentDays') || isLower('newerVersions')) &&
      versioning !== 'Off' &&
      'Permanently delete the earlier versions of every object when they are due',
  ];
  return effects.filter(Boolean).join('. ') || undefined;
}

export function RuleDialog({
  bucket,
  lifecycle,
  rule,
  onClose,
}: LifecycleProps & DialogProps & { readonly rule: Rule | undefined }) {
  // The table reloads after a failure, but the edit must stay based on the rule that the user has seen.
  const [before] = useState(rule);
  const base = before ?? NEW_RULE;
  const [draft, change] = useDraft(draftOf(base));
  // The limits that the user has confirmed. Other limits need a new confirmation.
  const [confirmed, setConfirmed] = useState<string>();
  const versioning = useSnapshot((signal) => getVersioning(bucket, signal));
  const after = applyDraft(base, draft);
  const others = lifecycle.rules.filter((other) => nameOf(other) !== nameOf(base));
  const errors = errorsOf(draft, base, others);
  const isValid = !Object.values(errors).some(Boolean);
  const confirmation = confirmationOf(base, after, versioning.data);
  const limits = JSON.stringify(limitsOf(after));
  const isConfirmed = confirmation === undefined || confirmed === limits;
  const isComplete = nameOf(after) !== '' && describeRule(after).actions !== '';
  // S3 does not allow a rule with tags to act on uploads or delete markers.
  const hasTags = conditionsOf(base).Tag !== undefined;
  // An expiry removes delete markers too, and the explicit removal would replace its date.
  const hasExpiry = expiresCurrent(after);
  const input = (name: keyof typeof errors) => ({
    errorText: errors[name],
    value: draft[name],
    onChange: (text: string) => change({ [name]: name === 'name' ? text : text.trim() }),
  });
  async function save(): Promise<void> {
    await requireVersioning(bucket, versioning.data ?? 'Unknown');
    await saveRule(bucket, { before, after });
    notify('The rule was saved.');
  }
  return (
    <ActionModal
      title={before ? `Edit the rule ${nameOf(before)}` : 'Create a lifecycle rule'}
      size="large"
      submitText={before ? 'Save' : 'Create rule'}
      disabled={!isValid || !isComplete || !isConfirmed || versioning.data === undefined}
      command={ruleCommand(bucket, lifecycle, { before, after })}
      onSubmit={save}
      onClose={onClose}
    >
      <ColumnLayout columns={2}>
        <TextField label="Rule name" {...input('name')} />
        <TextField
          label="Prefix (optional)"
          constraintText="For a folder, end it with a slash, as in logs/."
          warningText={
            /^\/|[*?]/.test(draft.prefix) &&
            `A leading slash, * and ? are ordinary characters here. The rule matches only objects whose names begin with exactly ${draft.prefix}`
          }
          value={draft.prefix}
          onChange={(prefix) => change({ prefix })}
        />
        <TextField label="Days until current versions expire" {...input('days')} />
        {!hasTags && <TextField label="Days until incomplete uploads are aborted" {...input('uploadDays')} />}
        <TextField label="Days until earlier versions are deleted" {...input('noncurrentDays')} />
        <TextField label="Earlier versions to keep" {...input('newerVersions')} />
      </ColumnLayout>
      <div>
        {!hasTags && (
          <Checkbox
            checked={draft.removesMarkers || hasExpiry}
            disabled={hasExpiry}
            description={hasExpiry && 'A rule that expires current versions always removes them.'}
            onChange={({ detail }) => change({ removesMarkers: detail.checked })}
          >
            Remove delete markers that hide no version
          </Checkbox>
        )}
        <Checkbox checked={draft.isEnabled} onChange={({ detail }) => change({ isEnabled: detail.checked })}>
          Enable the rule
        </Checkbox>
      </div>
      <Loaded query={versioning}>{(state) => isValid && <Effect rule={after} versioning={state} />}</Loaded>
      {confirmation && (
        <Checkbox
          checked={isConfirmed}
          onChange={({ detail }) => setConfirmed(detail.checked ? limits : undefined)}
        >
          {confirmation}
        </Checkbox>
      )}
    </ActionModal>
  );
}

/** Describes the whole rule, including the conditions and actions that the form has no field for. */
function Effect({ rule, versioning }: { readonly rule: Rule; readonly versioning: Versioning }) {
  const { scope, actions } = describeRule(rule, versioning);
  if (actions === '') return <Alert>Fill in at least one action. Leave the other fields empty.</Alert>;
  const consequence = consequenceOf(rule, versioning);
  return (
    <Alert type={consequence ? 'warning' : 'info'} header={scope}>
      {actions}{' '}
      {consequence && `Existing objects that are already due are deleted soon after you save. ${consequence}`}
    </Alert>
  );
}

/** Says whether the rule's deletions can be undone. Returns undefined if it deletes no version. */
function consequenceOf(rule: Rule, versioning: Versioning): string | undefined {
  if (rule.Status !== 'Enabled') return undefined;
  const deletesEarlier = rule.NoncurrentVersionExpiration !== undefined && versioning !== 'Off';
  if (deletesEarlier && (versioning === 'Enabled' || !expiresCurrent(rule)))
    return 'The deletion of an earlier version cannot be undone.';
  return expiresCurrent(rule) ? consequences[versioning] : undefined;
}
