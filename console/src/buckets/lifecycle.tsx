/** The table of a bucket's lifecycle rules, with the buttons that create, edit and delete them. */
import { useState } from 'react';
import { asList } from '../api/queries.ts';
import { Actions } from '../components/details.tsx';
import { DialogButton, type DialogProps } from '../components/dialogs.tsx';
import { ActionModal } from '../components/form.tsx';
import { notify } from '../components/notifications.tsx';
import { ResourceTable } from '../components/resource-table.tsx';
import { State } from '../components/state.tsx';
import { type LifecycleProps, RuleDialog } from './lifecycle-dialog.tsx';
import { nameOf, parseLifecycle, type Rule, ruleCommand, saveRule } from './lifecycle-rules.ts';
import { describeRule } from './lifecycle-text.ts';
import { type BucketProps, useSetting } from './setting.tsx';
import type { Versioning } from './versioning.ts';

export function LifecycleRules({
  bucket,
  versioning,
}: BucketProps & { readonly versioning: Versioning | undefined }) {
  const query = useSetting(bucket, 'lifecycle', parseLifecycle);
  const lifecycle = query.data;
  return (
    <ResourceTable
      title="Lifecycle rules"
      description="They delete objects automatically."
      list={asList(query, ({ rules }) => rules.map((rule) => ({ rule, ...describeRule(rule, versioning) })))}
      idOf={({ rule }) => nameOf(rule)}
      selectionType="single"
      columns={[
        {
          header: 'Name',
          value: ({ rule }) => nameOf(rule),
          cell: ({ rule }) => nameOf(rule),
        },
        { header: 'Status', cell: ({ rule }) => <State value={String(rule.Status)} /> },
        {
          header: 'Applies to',
          value: ({ scope }) => scope,
          cell: ({ scope }) => scope,
        },
        { header: 'Actions', cell: ({ actions }) => <div className="wide-cell">{actions}</div> },
      ]}
      actions={([selected]) =>
        lifecycle && <RuleActions bucket={bucket} lifecycle={lifecycle} selected={selected?.rule} />
      }
      empty="This bucket has no lifecycle rules."
    />
  );
}

const RuleActions = ({ selected, ...props }: LifecycleProps & { readonly selected: Rule | undefined }) => (
  <Actions>
    <DialogButton text="Delete rule" disabled={selected === undefined}>
      {(onClose) => <DeleteRule {...props} rule={selected} onClose={onClose} />}
    </DialogButton>
    <DialogButton text="Edit rule" disabled={selected === undefined}>
      {(onClose) => <RuleDialog {...props} rule={selected} onClose={onClose} />}
    </DialogButton>
    <DialogButton text="Create rule">
      {(onClose) => <RuleDialog {...props} rule={undefined} onClose={onClose} />}
    </DialogButton>
  </Actions>
);

function DeleteRule({
  bucket,
  lifecycle,
  rule,
  onClose,
}: LifecycleProps & DialogProps & { readonly rule: Rule | undefined }) {
  const [before = {}] = useState(rule);
  return (
    <ActionModal
      title={`Delete the rule ${nameOf(before)}`}
      submitText="Delete rule"
      command={ruleCommand(bucket, lifecycle, { before })}
      onSubmit={() => saveRule(bucket, { before }).then(() => notify('The rule was deleted.'))}
      onClose={onClose}
    >
      This rule then deletes no more objects. To pause it instead, edit the rule.
    </ActionModal>
  );
}
