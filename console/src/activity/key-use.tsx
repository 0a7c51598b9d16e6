/** The Key use page: a chart of the calls that used the account's KMS keys, and a table of their callers. */

import Alert from '@cloudscape-design/components/alert';
import BarChart from '@cloudscape-design/components/bar-chart';
import Button from '@cloudscape-design/components/button';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import { failureOf, operationLabel } from '../../../src/base/aws/event-result.ts';
import type { EventCount } from '../api/lockholm.ts';
import { asList } from '../api/queries.ts';
import { Loaded } from '../components/loaded.tsx';
import { Page } from '../components/page.tsx';
import { type Column, ResourceTable } from '../components/resource-table.tsx';
import { Time } from '../components/time.tsx';
import { Filters, HOUR_MS, LogLink, NoMatch, type Range, useFilters } from './filters.tsx';
import { useKeyUses } from './key-uses.ts';
import { Caller, originText, Text } from './log.tsx';

const total = (counts: readonly EventCount[]): number => counts.reduce((sum, { Count }) => sum + Count, 0);

const idOf = ({
  Principal,
  SourceIPAddress,
  OperatorCredential,
  Person,
  PersonSubject,
  PersonVia,
  ...operation
}: EventCount): string =>
  [
    Principal,
    operationLabel(operation),
    SourceIPAddress,
    OperatorCredential,
    Person,
    PersonSubject,
    PersonVia,
  ].join(' ');

/** Adds up the counts of each caller and operation, and sorts them with the most calls first. */
const byCaller = (counts: readonly EventCount[]): readonly EventCount[] =>
  [...Map.groupBy(counts, idOf).values()]
    .map((same) => ({ ...same.reduce((a, b) => (b.Last > a.Last ? b : a)), Count: total(same) }))
    .sort((a, b) => b.Count - a.Count);

const columns: readonly Column<EventCount>[] = [
  {
    header: 'Caller',
    value: ({ Principal, Person = '' }) => `${Principal} ${Person}`,
    cell: (count) => <Caller {...count} />,
  },
  { header: 'Operation', value: operationLabel },
  { header: 'Calls', value: ({ Count }) => Count, cell: ({ Count }) => Count.toLocaleString('en') },
  { header: 'Address', value: ({ SourceIPAddress }) => originText(SourceIPAddress) },
  {
    header: 'Last call',
    value: ({ Last }) => Last,
    cell: ({ Last }) => (
      <Text>
        <Time value={Last} />
      </Text>
    ),
  },
];

export function KeyUsePage() {
  const { range, isFiltered } = useFilters();
  const query = useKeyUses();
  const counts = query.data?.counts ?? [];
  const none = isFiltered ? 'No use of a key matches the filters.' : 'No key was used in this time.';
  const empty = query.hasNextPage ? 'No use of a key was found so far.' : none;
  return (
    <Page
      title="Key use"
      description="The calls that used a KMS key of your account. Reading the server’s memory or disk leaves no event."
    >
      <Filters hasKinds={false} />
      {query.hasNextPage && (
        <Alert
          type="warning"
          action={
            <Button loading={query.isFetching} onClick={() => void query.fetchNextPage()}>
              Count earlier calls
            </Button>
          }
        >
          <Coverage counts={counts} /> The earlier calls of the {range.label.toLowerCase()} are not counted
          yet.
        </Alert>
      )}
      <Container
        header={
          <Header
            counter={query.data && `(${total(counts).toLocaleString('en')}${query.hasNextPage ? '+' : ''})`}
            description={
              <>
                A denied call uses no key, so it is not counted.{' '}
                <LogLink kind="failures">Show failed calls</LogLink>
              </>
            }
          >
            Calls
          </Header>
        }
      >
        <Loaded query={query}>
          {({ start }) => {
            if (counts.length > 0) return <Chart counts={counts} start={start} range={range} />;
            return query.hasNextPage ? empty : <NoMatch text={empty} isOfOneKind={isFiltered} />;
          }}
        </Loaded>
      </Container>
      {!query.error && (
        <ResourceTable
          title="Callers"
          count={new Set(counts.map(({ Principal }) => Principal)).size}
          list={asList(query, () => byCaller(counts))}
          idOf={idOf}
          columns={columns}
          empty={empty}
        />
      )}
    </Page>
  );
}

function Coverage({ counts }: { readonly counts: readonly EventCount[] }) {
  if (counts.length === 0) return 'Only the newest events were searched.';
  return (
    <>
      These figures cover the calls since{' '}
      <Time value={counts.reduce((oldest, { First }) => Math.min(oldest, First), Infinity)} />.
    </>
  );
}

interface ChartProps {
  readonly counts: readonly EventCount[];
  /** Milliseconds since the epoch. */
  readonly start: number;
  readonly range: Range;
}

const FAILED = 'Failed';
const FAILED_COLOR = '#d63f38';

function Chart({ counts, start, range: { ms, periodMs, label } }: ChartProps) {
  const first = start - (start % periodMs);
  // Extend the chart to the newest event, because the server's clock may be ahead of the browser's.
  const last = counts.reduce((latest, { Last }) => Math.max(latest, Last), start + ms);
  const starts = Array.from(
    { length: Math.floor((last - first) / periodMs) + 1 },
    (_, i) => first + i * periodMs,
  );
  const format = new Intl.DateTimeFormat(undefined, {
    ...(ms > 24 * HOUR_MS && { month: 'short', day: 'numeric' }),
    ...(periodMs < 24 * HOUR_MS && { hour: '2-digit', minute: '2-digit' }),
  });
  const series = [...Map.groupBy(counts, (count) => (failureOf(count) ? FAILED : operationLabel(count)))].map(
    ([title, all]) => {
      const byPeriod = Map.groupBy(all, ({ PeriodStart }) => PeriodStart);
      const data = starts.map((time) => ({ x: String(time), y: total(byPeriod.get(time) ?? []) }));
      return { type: 'bar' as const, title, data, ...(title === FAILED && { color: FAILED_COLOR }) };
    },
  );
  return (
    <BarChart
      ariaLabel={`Key usage by operation. ${label}.`}
      series={series}
      stackedBars
      hideFilter
      height={240}
      xScaleType="categorical"
      xTickFormatter={(time) => format.format(Number(time))}
      yTickFormatter={(count) => (Number.isInteger(count) ? count.toLocaleString('en') : '')}
    />
  );
}
