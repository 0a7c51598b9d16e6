/** Shows a resource's state as a status indicator, and the loading state of a table cell. */

import StatusIndicator, { type StatusIndicatorProps } from '@cloudscape-design/components/status-indicator';
import type { UseQueryResult } from '@tanstack/react-query';
import type { ReactNode } from 'react';
import { isAccessDenied } from '../api/error.ts';
import { Prose } from './prose.tsx';

/**
 * Formats a state for display: `PendingDeletion`, `PENDING_DELETION` and `pending-deletion` all become
 * `Pending deletion`.
 */
export function inWords(name = ''): string {
  const words = name.replace(/(?<=[a-z])(?=[A-Z])|[_-]/g, ' ').toLowerCase();
  return words.charAt(0).toUpperCase() + words.slice(1);
}

/** The states of all services, by indicator type. Any other state gets a warning sign. */
const states: Partial<Record<StatusIndicatorProps.Type, readonly string[]>> = {
  success: ['Active', 'Available', 'Completed', 'Connected', 'Enabled', 'In use', 'Ready'],
  stopped: ['Deleted', 'Disabled', 'Disconnected'],
  error: ['Error', 'Failed'],
  pending: ['Initialized', 'Pending import', 'Uninitialized'],
  'in-progress': [
    'Connecting',
    'Create in progress',
    'Creating',
    'Delete in progress',
    'Deleting',
    'Disconnecting',
    'Initialize in progress',
    'Pending',
    'Updating',
  ],
};

const typeOf = (state: string | undefined) =>
  (Object.entries(states).find(([, names]) => names.includes(inWords(state)))?.[0] ??
    'warning') as StatusIndicatorProps.Type;

/** Returns whether the state is transitional, so that the page should poll. */
export const isChanging = (state: string | undefined): boolean => typeOf(state) === 'in-progress';

export const State = ({ value }: { readonly value: string | undefined }) => (
  <StatusIndicator type={typeOf(value)} wrapText={false}>
    {inWords(value)}
  </StatusIndicator>
);

/** Like `Loaded`, but small enough for a table cell. */
export function LoadedCell<Data>({
  query,
  children,
}: {
  readonly query: UseQueryResult<Data>;
  readonly children: (data: Data) => ReactNode;
}) {
  if (isAccessDenied(query.error))
    return (
      <StatusIndicator type="warning" wrapText={false}>
        Access denied
      </StatusIndicator>
    );
  if (query.error)
    return (
      <div className="wide-cell">
        <StatusIndicator type="error">
          <Prose>{query.error.message}</Prose>
        </StatusIndicator>
      </div>
    );
  return query.data === undefined ? (
    <StatusIndicator type="pending" wrapText={false}>
      Loading
    </StatusIndicator>
  ) : (
    children(query.data)
  );
}
