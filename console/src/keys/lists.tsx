/** The pages that list the Region's customer managed keys and AWS managed keys. */

import { type ReactNode, useMemo } from 'react';
import type { KeyMetadata } from '../api/kms.ts';
import { custodyColumn } from '../components/custody-link.tsx';
import { ErrorAlert } from '../components/error-alert.tsx';
import { Link, LinkButton } from '../components/link.tsx';
import { Page } from '../components/page.tsx';
import { type Column, ResourceTable } from '../components/resource-table.tsx';
import { LoadedCell, State } from '../components/state.tsx';
import { keyPath, type ListedKey, origins, useKey, useKeys } from './key.tsx';

/** Shows a key's state. Only visible rows call DescribeKey, and the cells of a row share that call. */
const KeyState = ({ id }: { readonly id: string }) => (
  <LoadedCell query={useKey(id)}>{({ KeyMetadata }) => <State value={KeyMetadata?.KeyState} />}</LoadedCell>
);

/** Shows one property of a key, once DescribeKey has returned. */
function KeyProperty({ id, of }: { readonly id: string; readonly of: (key: KeyMetadata) => ReactNode }) {
  const key = useKey(id).data?.KeyMetadata;
  return key === undefined ? '-' : <span className="no-wrap">{of(key)}</span>;
}

const nameOf = ({ id, aliases }: ListedKey): string => aliases.join(', ') || id;

const columns: readonly Column<ListedKey>[] = [
  { header: 'Name', value: nameOf, cell: (key) => <Link to={keyPath(key.id)}>{nameOf(key)}</Link> },
  { header: 'State', cell: ({ id }) => <KeyState id={id} /> },
  {
    header: 'Type',
    cell: ({ id }) => (
      <KeyProperty id={id} of={({ KeySpec }) => (KeySpec === 'SYMMETRIC_DEFAULT' ? 'Symmetric' : KeySpec)} />
    ),
  },
  {
    header: 'Origin',
    cell: ({ id }) => <KeyProperty id={id} of={({ Origin }) => Origin && origins[Origin]} />,
  },
  custodyColumn(({ arn }) => arn),
  { header: 'Key ID', value: ({ id }) => id, cell: ({ id }) => <span className="no-wrap">{id}</span> },
];

function KeyTable({ isAwsManaged, empty }: { readonly isAwsManaged: boolean; readonly empty: string }) {
  const { aliasError, ...all } = useKeys();
  const items = useMemo(
    () => all.items.filter((key) => key.isAwsManaged === isAwsManaged),
    [all.items, isAwsManaged],
  );
  const error = all.error ?? (isAwsManaged ? aliasError : null);
  const lacksAliases = aliasError !== null && error === null;
  return (
    <ResourceTable
      title="Keys"
      description={
        lacksAliases && (
          <>
            <p>The aliases could not be loaded, so this list may include AWS managed keys.</p>
            <ErrorAlert error={aliasError} />
          </>
        )
      }
      list={{ ...all, items, error }}
      idOf={({ id }) => id}
      columns={columns}
      empty={empty}
    />
  );
}

export const CustomerManagedKeysPage = () => (
  <Page
    title="Customer managed keys"
    description="You decide who may use these keys, and can rotate, disable and delete them."
    actions={
      <LinkButton variant="primary" to="/keys/create">
        Create key
      </LinkButton>
    }
  >
    <KeyTable isAwsManaged={false} empty="You have no customer managed keys in this Region." />
  </Page>
);

export const AwsManagedKeysPage = () => (
  <Page
    title="AWS managed keys"
    description="A service uses its own key if you choose none. You cannot change, disable or delete such a key."
  >
    <KeyTable isAwsManaged empty="No service has created its key in this Region yet." />
  </Page>
);
