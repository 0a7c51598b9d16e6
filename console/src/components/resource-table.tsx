/**
 * The table that the console uses for every list of resources. Searching, sorting and paging happen in the
 * browser.
 */

import { useCollection } from '@cloudscape-design/collection-hooks';
import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import Header from '@cloudscape-design/components/header';
import Pagination from '@cloudscape-design/components/pagination';
import StatusIndicator from '@cloudscape-design/components/status-indicator';
import Table, { type TableProps } from '@cloudscape-design/components/table';
import TextFilter from '@cloudscape-design/components/text-filter';
import { useQueryClient } from '@tanstack/react-query';
import { type ReactNode, useEffect, useEffectEvent, useMemo, useState } from 'react';
import type { List } from '../api/queries.ts';
import { breakable } from './breakable.tsx';
import { Actions } from './details.tsx';
import { ErrorAlert } from './error-alert.tsx';

export interface Column<Item> {
  /** The column's heading, which must be unique in its table. */
  readonly header: string;
  /**
   * The value to sort by, and to search if it is a string. It is also displayed, unless the column has a
   * `cell`.
   */
  readonly value?: (item: Item) => string | number | undefined;
  /**
   * Renders the cell. It is called for visible rows only, so its component may load the details of its row.
   */
  readonly cell?: (item: Item) => ReactNode;
}

export interface ResourceTableProps<Item> {
  /** The table's heading, in the plural, such as `Users`. */
  readonly title: string;
  /** The number beside the heading, if it differs from the number of rows. */
  readonly count?: number;
  readonly description?: ReactNode;
  readonly list: List<Item>;
  readonly columns: readonly Column<Item>[];
  /** Returns an id that is unique in the list. Screen readers use it as the name of the row. */
  readonly idOf: (item: Item) => string;
  /** Shown if the list has no items. */
  readonly empty: ReactNode;
  readonly selectionType?: 'single' | 'multi';
  readonly actions?: (selected: readonly Item[]) => ReactNode;
  /** Replaces the search field, if the server does the filtering. */
  readonly filter?: ReactNode;
  readonly variant?: TableProps.Variant;
}

const PAGE_SIZE = 25;
const collator = new Intl.Collator(undefined, { numeric: true });
const orDash = (value: string | number = '') => (value === '' ? '-' : value);

/**
 * A list with search, sorting and pages, and its states: loading, empty, failed and denied. It renders one
 * page at a time.
 */
export function ResourceTable<Item>(props: ResourceTableProps<Item>) {
  const {
    title,
    description,
    list,
    columns,
    idOf,
    empty,
    selectionType,
    actions,
    variant = 'container',
  } = props;
  const client = useQueryClient();
  const { collection, sorting, sortBy, selected, clearSelection } = useRows(props);
  const { items, filteredItemsCount, collectionProps, filterProps, paginationProps } = collection;
  const selectedElsewhere = selected.filter((item) => !items.includes(item)).length;
  const noun = title.replace(/^[A-Z](?=[a-z])/, (first) => first.toLowerCase());
  const failure = list.error && <ErrorAlert error={list.error} onRetry={list.refresh} />;
  const hasItems = list.items.length > 0;
  const partialWork = [sorting && 'sorted', filterProps.filteringText.trim() && 'searched'].filter(Boolean);
  const noMatch = list.loadMore
    ? `None of the loaded ${noun} matches the search.`
    : 'Nothing matches the search.';
  const count = `(${(props.count ?? list.items.length).toLocaleString('en')}${list.loadMore ? '+' : ''})`;
  return (
    <Table
      {...collectionProps}
      {...(selectionType && { selectionType })}
      variant={variant}
      items={items}
      trackBy={idOf}
      wrapLines
      columnDefinitions={columns.map(({ header, value, cell }, i) => ({
        id: header,
        header,
        isRowHeader: i === 0,
        cell: (item: Item) => breakable(cell ? cell(item) : orDash(value?.(item))),
        ...(value && { sortingField: header }),
      }))}
      {...(sorting && {
        sortingColumn: { sortingField: sorting.header },
        sortingDescending: sorting.isDescending,
      })}
      onSortingChange={({ detail }) =>
        sortBy({
          header: detail.sortingColumn.sortingField ?? '',
          isDescending: detail.isDescending ?? false,
        })
      }
      ariaLabels={{
        tableLabel: title,
        selectionGroupLabel: `Select ${noun}`,
        allItemsSelectionLabel: () => 'Select all on this page',
        itemSelectionLabel: (_, item) => idOf(item),
      }}
      loading={list.isPending}
      loadingText={`Loading ${noun}`}
      empty={
        failure ? (
          <Box textAlign="left">{failure}</Box>
        ) : (
          <Box color="inherit">{hasItems ? noMatch : empty}</Box>
        )
      }
      header={
        <>
          <Header
            {...(!list.isPending && (hasItems || !failure) && { counter: count })}
            description={description}
            actions={
              <Actions>
                <Button
                  iconName="refresh"
                  formAction="none"
                  ariaLabel={`Refresh ${noun}`}
                  loading={list.isFetching}
                  // Reload the whole page, because its cells and panels would otherwise contradict the list.
                  onClick={() => void client.invalidateQueries()}
                />
                {actions?.(selected)}
              </Actions>
            }
          >
            {title}
          </Header>
          {list.loadMore && partialWork.length > 0 && (
            <Box padding={{ bottom: 'xs' }}>
              <StatusIndicator type="warning">
                Only the {list.items.length.toLocaleString('en')} rows that are loaded so far are{' '}
                {partialWork.join(' and ')}. To include others, choose Load more.
              </StatusIndicator>
            </Box>
          )}
          {selectedElsewhere > 0 && (
            <Box padding={{ bottom: 'xs' }}>
              {selected.length} selected, including {selectedElsewhere} on other pages.{' '}
              <Button variant="inline-link" formAction="none" onClick={clearSelection}>
                Clear selection
              </Button>
            </Box>
          )}
        </>
      }
      filter={
        props.filter ??
        (hasItems && (
          <TextFilter
            {...filterProps}
            filteringPlaceholder={`Find ${noun}`}
            filteringAriaLabel={`Find ${noun}`}
            countText={filteredItemsCount === 1 ? '1 match' : `${filteredItemsCount} matches`}
          />
        ))
      }
      pagination={paginationProps.pagesCount > 1 && <Pagination {...paginationProps} />}
      footer={
        (items.length > 0 && failure) ||
        (list.loadMore && (
          <Button formAction="none" loading={list.isFetching} onClick={list.loadMore}>
            Load more
          </Button>
        ))
      }
    />
  );
}

interface Sorting {
  readonly header: string;
  readonly isDescending: boolean;
}

/**
 * Sorts, searches, pages and selects the rows. A row stays selected on another page, but not once it has left
 * the list or the search hides it.
 */
function useRows<Item>({ list, columns, idOf }: ResourceTableProps<Item>) {
  const [sorting, setSorting] = useState<Sorting>();
  const collection = useCollection(useSorted(list.items, columns, sorting), {
    filtering: { filteringFunction: (item, text) => matches(item, columns, text) },
    pagination: { pageSize: PAGE_SIZE },
    selection: { trackBy: idOf, keepSelection: true },
  });
  const { actions, allPageItems, collectionProps } = collection;
  // The selection holds old copies of the items, so look up the current ones by id.
  const selectedIds = new Set(collectionProps.selectedItems?.map(idOf));
  const selected = selectedIds.size === 0 ? [] : allPageItems.filter((item) => selectedIds.has(idOf(item)));
  if (selected.length < selectedIds.size) actions.setSelectedItems(selected);
  const showFirstPage = useEffectEvent(() => actions.setCurrentPage(1));
  useEffect(() => {
    if (list.isPending) showFirstPage();
  }, [list.isPending]);
  function sortBy(chosen: Sorting): void {
    setSorting(chosen);
    actions.setCurrentPage(1);
  }
  return { collection, sorting, sortBy, selected, clearSelection: () => actions.setSelectedItems([]) };
}

function useSorted<Item>(
  items: readonly Item[],
  columns: readonly Column<Item>[],
  sorting: Sorting | undefined,
): readonly Item[] {
  const value = columns.find(({ header }) => header === sorting?.header)?.value;
  const sign = sorting?.isDescending ? -1 : 1;
  return useMemo(
    () => (value === undefined ? items : items.toSorted((a, b) => sign * compare(value(a), value(b)))),
    [items, value, sign],
  );
}

const compare = (a: string | number = '', b: string | number = ''): number =>
  typeof a === 'number' && typeof b === 'number' ? a - b : collator.compare(String(a), String(b));

/** The start of an ARN, or of a name such as `alias/payroll`. Tables show resources without it. */
const TYPE_PREFIX =
  /^(?:s3:\/\/|arn:aws:s3:::|(?:arn:(?:[^:]*:){4})?(?:alias|key|volume|snapshot)\/|(?:arn:(?:[^:]*:){4})?(?:user|group|role|policy)\/(?:[^/]*\/)*)/;

function matches<Item>(item: Item, columns: readonly Column<Item>[], text: string): boolean {
  const wanted = text.trim().toLowerCase();
  const name = wanted.replace(TYPE_PREFIX, '') || wanted;
  const has = (value: unknown) => typeof value === 'string' && value.toLowerCase().includes(name);
  return wanted === '' || columns.some(({ value }) => has(value?.(item)));
}
