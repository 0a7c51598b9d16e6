/** The pages that list the Region's customer managed keys and AWS managed keys. */

import { useMemo } from 'react';
import { ErrorAlert } from '../components/error-alert.tsx';
import { LinkButton } from '../components/link.tsx';
import { Page } from '../components/page.tsx';
import { ResourceTable } from '../components/resource-table.tsx';
import { keyColumns } from './columns.tsx';
import { useKeys } from './key.tsx';

function KeyTable({ isAwsManaged, empty }: { readonly isAwsManaged: boolean; readonly empty: string }) {
  const { aliasError, backends, ...all } = useKeys();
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
      idOf={({ KeyId }) => KeyId}
      columns={keyColumns(backends)}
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
