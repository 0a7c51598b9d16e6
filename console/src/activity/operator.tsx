/**
 * The Operator actions page. It shows the legal orders that concern the account, and the operator's actions
 * that needed multi-party approval, with the *custodians* who approved them.
 */
import Alert from '@cloudscape-design/components/alert';
import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import KeyValuePairs from '@cloudscape-design/components/key-value-pairs';
import Modal from '@cloudscape-design/components/modal';
import SpaceBetween from '@cloudscape-design/components/space-between';
import StatusIndicator, { type StatusIndicatorProps } from '@cloudscape-design/components/status-indicator';
import { useState } from 'react';
import { lockholm, type OperatorAction, type Order, type ReviewStatus } from '../api/lockholm.ts';
import { type List, useCall, useList } from '../api/queries.ts';
import { CodeBlock } from '../components/code.tsx';
import { Loaded } from '../components/loaded.tsx';
import { Page } from '../components/page.tsx';
import { type Column, ResourceTable } from '../components/resource-table.tsx';
import { Time } from '../components/time.tsx';
import { Checkpoint } from './checkpoint.tsx';
import { Text } from './log.tsx';

/** The indicator and label for each state of the review that follows an approved action. */
const reviews: Readonly<Record<ReviewStatus, readonly [StatusIndicatorProps.Type, string]>> = {
  open: ['pending', 'Open'],
  overdue: ['warning', 'Overdue'],
  justified: ['success', 'Justified'],
  unjustified: ['error', 'Unjustified'],
  'not needed': ['stopped', 'Not needed'],
};

const actionColumns: readonly Column<OperatorAction>[] = [
  {
    header: 'Time',
    value: (action) => action.Time,
    cell: (action) => (
      <Text>
        <Time value={action.Time} />
      </Text>
    ),
  },
  { header: 'Reason', value: ({ Reason }) => Reason, cell: ({ Reason }) => <Text>{Reason}</Text> },
  { header: 'Requested by', value: ({ Requester }) => Requester },
  { header: 'Approved by', value: ({ Approvers }) => Approvers.join(', ') },
  {
    header: 'Review',
    value: (action) => action.ReviewStatus,
    cell: ({ ReviewStatus: status }) => (
      <StatusIndicator type={reviews[status][0]} wrapText={false}>
        {reviews[status][1]}
      </StatusIndicator>
    ),
  },
];

const newestFirst = <Item,>(list: List<Item>): List<Item> => ({ ...list, items: list.items.toReversed() });

export function OperatorPage() {
  const rules = useCall(lockholm, 'GetCustodianRules', {});
  const actions = useList(['operator-actions'], async (NextToken, signal) => {
    const page = await lockholm.call('ListOperatorActions', { NextToken }, { signal });
    return { items: page.Actions, next: page.NextToken };
  });
  const orders = useList(['orders'], async (NextToken, signal) => {
    const page = await lockholm.call('ListOrders', { NextToken }, { signal });
    return { items: page.Orders, next: page.NextToken };
  });
  const [opened, open] = useState<OperatorAction>();
  const operation: Column<OperatorAction> = {
    header: 'Action',
    value: ({ Operation }) => Operation,
    cell: (action) => (
      <Button variant="inline-link" wrapText={false} onClick={() => open(action)}>
        {action.Operation}
      </Button>
    ),
  };
  return (
    <Page
      title="Operator actions"
      description="What the operator’s staff have done with approval. Root on the server’s machine can act without it, and without a trace."
    >
      <Loaded query={rules}>{({ Rules }) => <RulesNotice rules={Rules} />}</Loaded>
      <Checkpoint />
      <ResourceTable
        title="Legal orders"
        list={newestFirst(orders)}
        idOf={({ Id }) => Id}
        columns={orderColumns(actions.items)}
        empty="Your account has had no notice of an order."
      />
      <ResourceTable
        title="Approved actions"
        description="On your account, and on the whole server."
        list={newestFirst(actions)}
        idOf={({ Id }) => Id}
        columns={[operation, ...actionColumns]}
        empty="No action has been approved."
      />
      {opened && <ActionDetails action={opened} onDismiss={() => open(undefined)} />}
    </Page>
  );
}

/** Whether the action disclosed data under this legal order. */
const produces = ({ Operation, Statement }: OperatorAction, order: string): boolean =>
  Operation === 'ProduceOrder' && JSON.parse(Statement).input.OrderId === order;

const orderColumns = (actions: readonly OperatorAction[]): readonly Column<Order>[] => [
  { header: 'Authority', value: ({ Authority, Jurisdiction }) => `${Authority} (${Jurisdiction})` },
  { header: 'Legal basis', value: ({ Basis }) => Basis },
  {
    header: 'Scope',
    value: ({ Scope }) => Scope.join(', '),
    cell: ({ Scope }) => <Text>{Scope.join(', ')}</Text>,
  },
  {
    header: 'Approved by',
    value: ({ Id }) =>
      [...new Set(actions.flatMap((action) => (produces(action, Id) ? action.Approvers : [])))].join(', '),
  },
  {
    header: 'Approved',
    value: ({ Approved }) => Approved,
    cell: ({ Approved }) => (
      <Text>
        <Time value={Approved} />
      </Text>
    ),
  },
  {
    header: 'Notified',
    value: ({ Noticed }) => Noticed,
    cell: ({ Noticed }) => (
      <Text>
        <Time value={Noticed} />
      </Text>
    ),
  },
];

function RulesNotice({ rules }: { readonly rules: string | undefined }) {
  if (rules === undefined)
    return (
      <Alert type="warning" header="This server has no custodians">
        Its staff need no approval, so their actions are not listed here. Those on your account are in your
        log.
      </Alert>
    );
  const { maxNoticeDelayDays: days }: { maxNoticeDelayDays: number } = JSON.parse(rules);
  return (
    <Alert header="Sensitive actions need the approval of custodians">
      {days === 0
        ? 'The rules require that you are notified of a legal order at once.'
        : `The rules allow notice of a legal order to be delayed by up to ${days} days at a time. Until then, it is not listed here.`}
    </Alert>
  );
}

function ActionDetails({
  action,
  onDismiss,
}: {
  readonly action: OperatorAction;
  readonly onDismiss: () => void;
}) {
  const { Operation, Effects, Statement, Signatures, Review } = action;
  return (
    <Modal visible size="large" header={Operation} closeAriaLabel="Close" onDismiss={onDismiss}>
      <SpaceBetween size="m">
        <KeyValuePairs
          items={[
            { label: 'Description shown to the approvers', value: Effects.join(' ') },
            { label: 'Signed by', value: Signatures.map(({ Name }) => Name).join(', ') },
            ...(Review ? [{ label: `Review by ${Review.By.Name}`, value: Review.Note }] : []),
          ]}
        />
        <Box variant="awsui-key-label">The signed statement</Box>
        <CodeBlock name="statement">{Statement}</CodeBlock>
      </SpaceBetween>
    </Modal>
  );
}
