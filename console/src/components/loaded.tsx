/** Components that show the loading and error states of a query. */

import StatusIndicator from '@cloudscape-design/components/status-indicator';
import type { UseQueryResult } from '@tanstack/react-query';
import type { ReactNode } from 'react';
import { ErrorAlert } from './error-alert.tsx';

interface LoadedProps<Data> {
  readonly query: UseQueryResult<Data>;
  readonly children: (data: Data) => ReactNode;
}

export const Loading = () => <StatusIndicator type="loading">Loading</StatusIndicator>;

/**
 * Renders a query's result once it has arrived. If a reload fails, the old result stays, so forms in it keep
 * their input.
 */
export const Loaded = <Data,>({ query, children }: LoadedProps<Data>) => (
  <>
    {query.error && <ErrorAlert error={query.error} onRetry={() => void query.refetch()} />}
    {query.isPending && <Loading />}
    {query.data !== undefined && children(query.data)}
  </>
);
