/** The Log page, which lists the account's audit events and shows the full record of each. */

import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import ExpandableSection from '@cloudscape-design/components/expandable-section';
import Modal from '@cloudscape-design/components/modal';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import { Fragment, type ReactNode, useState } from 'react';
import { failureOf } from '../../../src/base/aws/event-result.ts';
import { personLabel } from '../../../src/base/aws/person-label.ts';
import { addressText, INTERNAL_ADDRESS } from '../../../src/base/aws/source-address.ts';
import type { AliasListEntry } from '../api/kms.ts';
import { type EventCount, type LogEvent, lockholm } from '../api/lockholm.ts';
import { useList } from '../api/queries.ts';
import { CodeBlock } from '../components/code.tsx';
import { keyText } from '../components/key-text.ts';
import { Page } from '../components/page.tsx';
import { type Column, ResourceTable } from '../components/resource-table.tsx';
import { Time } from '../components/time.tsx';
import { useAliases } from '../keys/key.tsx';
import { Denial, isDenial } from './denial.tsx';
import { Filters, NoMatch, useFilters } from './filters.tsx';

/** The number of events that are loaded at a time. */
const PAGE = 200;

export const Text = ({ children }: { readonly children: ReactNode }) => (
  <span className="activity-text">{children || '-'}</span>
);

/** Shows the name of an event or an error. A long name wraps, but only between its words. */
const Identifier = ({ name }: { readonly name: string }) => (
  <span className="whole-words">
    {(name.match(/.{10,}?[a-z.](?=[A-Z].{5})|.+/g) ?? []).map((part) => (
      <Fragment key={part}>
        {part}
        <wbr />
      </Fragment>
    ))}
  </span>
);

/**
 * Formats a caller or source address for display. Audit events name this server's services by AWS's host
 * names, such as `s3.amazonaws.com`, so those are reworded.
 */
export const originText = (name = ''): string =>
  addressText(name).replace(/^([a-z0-9]+)\.amazonaws\.com$/, '$1 (this server)');

/**
 * Shows an event's caller, with a note if the operator created its access key. A caller chooses its own
 * session name, so the verified SSO identity is shown on a separate line.
 */
export function Caller({
  Principal = '',
  OperatorCredential,
  Person,
  PersonVia,
}: Pick<EventCount, 'Principal' | 'OperatorCredential' | 'Person' | 'PersonVia'>) {
  return (
    <>
      <Text>{originText(Principal).replace(/^arn:aws:(?:iam|sts)::[0-9]+:/, '')}</Text>
      {Person && (
        <Box variant="small" display="block">
          {personLabel(PersonVia)} {Person}
        </Box>
      )}
      {OperatorCredential && <Box variant="small">via a key from the operator</Box>}
    </>
  );
}

const resourceText = (arn: string): string => keyText(arn.split(':').slice(5).join(':') || arn);

/** Shows an event's resources, and the aliases that its keys have now. */
function Resources({
  arns,
  aliases,
}: {
  readonly arns: readonly string[];
  readonly aliases: readonly AliasListEntry[];
}) {
  const names = aliases
    .filter(({ AliasArn = '', TargetKeyId }) =>
      arns.includes(AliasArn.replace(/:alias\/.*/, `:key/${TargetKeyId}`)),
    )
    .map(({ AliasName }) => AliasName);
  return (
    <Text>
      {arns.map(resourceText).join(', ') || '-'}
      {names.length > 0 && (
        <Box variant="small" display="block">
          now {names.join(', ')}
        </Box>
      )}
    </Text>
  );
}

/** Shows what a call acted on: a person, the items of a batch with their errors, or its resources. */
function Subjects({
  event,
  aliases,
}: {
  readonly event: LogEvent;
  readonly aliases: readonly AliasListEntry[];
}) {
  const { Items, MoreItems, AffectedPerson } = event;
  if (AffectedPerson !== undefined) return <Text>{AffectedPerson}</Text>;
  if (Items === undefined) return <Resources arns={event.Resources} aliases={aliases} />;
  // Several versions of one object have the same ARN.
  const distinct = new Map(Items.map((item) => [`${item.ErrorCode} ${item.Arn}`, item]));
  return (
    <Text>
      {Array.from(distinct, ([id, { Arn, ErrorCode }]) => (
        <div key={id}>
          {resourceText(Arn)}
          {ErrorCode && (
            <Box variant="small" display="block" color="text-status-error">
              {ErrorCode}
            </Box>
          )}
        </div>
      ))}
      {MoreItems !== undefined && <Box variant="small">and {MoreItems} more</Box>}
    </Text>
  );
}

const ITEM_OUTCOMES = {
  denied: { type: 'error', label: 'Denied' },
  failed: { type: 'error', label: 'Failed' },
  'partly-denied': { type: 'warning', label: 'Partly denied' },
  'partly-failed': { type: 'warning', label: 'Partly failed' },
} as const;

function Result(event: LogEvent) {
  if (event.ItemOutcome !== undefined) {
    const { type, label } = ITEM_OUTCOMES[event.ItemOutcome];
    return <StatusIndicator type={type}>{label}</StatusIndicator>;
  }
  const failure = failureOf(event);
  if (failure === undefined)
    return (
      <StatusIndicator type={event.DryRun ? 'info' : 'success'}>
        <Identifier name={event.DryRun ? 'Dry run' : 'Success'} />
      </StatusIndicator>
    );
  return (
    <StatusIndicator type="error">
      <Identifier name={failure} />
      {event.DryRun && ' (dry run)'}
    </StatusIndicator>
  );
}

export const eventColumns = (aliases: readonly AliasListEntry[] = []): readonly Column<LogEvent>[] => [
  {
    header: 'Time',
    cell: (event) => (
      <Text>
        <Time value={event.Time} />
      </Text>
    ),
  },
  { header: 'Caller', cell: (event) => <Caller {...event} /> },
  {
    header: 'Resource',
    cell: (event) => <Subjects event={event} aliases={aliases} />,
  },
  {
    header: 'Result',
    cell: (event) => <Result {...event} />,
  },
  { header: 'Address', cell: ({ SourceIPAddress }) => originText(SourceIPAddress) },
];

export function LogPage() {
  const { range, kind, filter, visit } = useFilters();
  const [opened, open] = useState<LogEvent>();
  const aliases = useAliases();
  const Filter = { ...filter, ...kind.filter };
  const isOfOneKind = kind.value !== 'all';
  const list = useList(
    ['events', Filter, range.value, visit],
    async (NextToken, signal) => {
      const input = { Filter, StartTime: Date.now() - range.ms, MaxResults: PAGE, NextToken };
      const page = await lockholm.call('ListEvents', input, { signal });
      return { items: page.Events, next: page.NextToken };
    },
    { limit: PAGE, gcTime: 0 },
  );
  const name: Column<LogEvent> = {
    header: 'Event',
    cell: (event) => (
      <Button variant="inline-link" onClick={() => open(event)}>
        <Identifier name={event.Name} />
      </Button>
    ),
  };
  return (
    <Page title="Log" description="The calls in your account, in all Regions, newest first.">
      <Filters hasKinds />
      <ResourceTable
        title="Events"
        list={{ ...list, isPending: list.items.length === 0 && list.isFetching }}
        idOf={({ EventId }) => EventId}
        columns={[name, ...eventColumns(aliases.items)]}
        filter={false}
        empty={
          <NoMatch
            text={`No event${isOfOneKind ? ` of the kind “${kind.label}”` : ''} matches the filters.`}
            isOfOneKind={isOfOneKind}
          />
        }
      />
      {opened && (
        <Modal
          visible
          size="large"
          header={opened.Name}
          closeAriaLabel="Close"
          onDismiss={() => open(undefined)}
        >
          {isDenial(opened) && <Denial eventId={opened.EventId} />}
          <EventRecord event={opened} />
        </Modal>
      )}
    </Page>
  );
}

/**
 * Shows an event's JSON unchanged, because it is evidence. If the JSON names AWS for an action of this
 * server, a note above it explains that.
 */
function EventRecord({ event }: { readonly event: LogEvent }) {
  const record = <CodeBlock name="record">{JSON.stringify(JSON.parse(event.Record), null, 2)}</CodeBlock>;
  const folded = <ExpandableSection headerText="Record in CloudTrail's format">{record}</ExpandableSection>;
  if (event.SourceIPAddress !== INTERNAL_ADDRESS) return isDenial(event) ? folded : record;
  return (
    <>
      <Box variant="p">
        The server performed this action itself. The record names AWS because CloudTrail tools expect that.
      </Box>
      {folded}
    </>
  );
}
