/**
 * The page that lists the custom key stores of the Region, and the page of one store. A store is backed by a
 * CloudHSM cluster or by an external key store (XKS) proxy.
 */

import Alert from '@cloudscape-design/components/alert';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useParams } from 'react-router';
import { lockholmCommand, runnable } from '../api/command.ts';
import { type CustomKeyStoresListEntry, kms } from '../api/kms.ts';
import { asList, usePolling } from '../api/queries.ts';
import { CodeBlock } from '../components/code.tsx';
import { CustodyButton, custodyColumn } from '../components/custody-link.tsx';
import { Actions, Details } from '../components/details.tsx';
import { CommandButton, ConfirmButton, calling, DialogButton } from '../components/dialogs.tsx';
import { Link, LinkButton } from '../components/link.tsx';
import { Loaded } from '../components/loaded.tsx';
import { notify, warn } from '../components/notifications.tsx';
import { Page } from '../components/page.tsx';
import { type Column, ResourceTable } from '../components/resource-table.tsx';
import { isChanging } from '../components/state.tsx';
import { Time } from '../components/time.tsx';
import { CreateExternalKey } from '../keys/create/external.tsx';
import { type Backends, lacksCluster, type Problem, storeProblem } from '../usability/problems.ts';
import { stateDetails, UsabilityAlert, usabilityColumn } from '../usability/usability.tsx';
import { CreateStoreButton } from './create-store.tsx';
import { DeleteStoreButton } from './deletion.tsx';
import { useBackends, withBackends } from './queries.ts';

type Store = CustomKeyStoresListEntry;

export const ClusterLink = ({ id }: { readonly id: string | undefined }) => (
  <Link to={`/hsms/${id}`}>
    <span className="no-wrap">{id}</span>
  </Link>
);

const columnsOf = (backends: Backends): readonly Column<Store>[] => [
  {
    header: 'Name',
    value: (store) => store.CustomKeyStoreName,
    cell: (store) => <Link to={`/keys/stores/${store.CustomKeyStoreId}`}>{store.CustomKeyStoreName}</Link>,
  },
  usabilityColumn(
    (store) => store.ConnectionState,
    (store) => storeProblem(store, backends),
  ),
  { header: 'Key store ID', value: (store) => store.CustomKeyStoreId },
  {
    header: 'HSM cluster or proxy',
    value: (store) => store.CloudHsmClusterId ?? store.XksProxyConfiguration?.UriEndpoint,
    cell: (store) => store.XksProxyConfiguration?.UriEndpoint ?? <ClusterLink id={store.CloudHsmClusterId} />,
  },
  custodyColumn((store) => store.CloudHsmClusterId),
];

/** Lists the Region's key stores, or those of one cluster. */
export function KeyStoreTable({ clusterId, empty }: { readonly clusterId?: string; readonly empty: string }) {
  const backends = useBackends();
  const stores = asList(backends.stores, (all) =>
    all.filter((store) => clusterId === undefined || store.CloudHsmClusterId === clusterId),
  );
  usePolling(
    stores.items.some(({ ConnectionState }) => isChanging(ConnectionState)),
    stores,
  );
  return (
    <ResourceTable
      title="Key stores"
      list={withBackends(stores, backends)}
      idOf={({ CustomKeyStoreId = '' }) => CustomKeyStoreId}
      columns={columnsOf(backends)}
      empty={empty}
    />
  );
}

export const KeyStoresPage = () => (
  <Page
    title="Custom key stores"
    description="The keys of a store stay in your HSMs, or behind your XKS proxy. KMS can use them only while the store is connected."
    actions={<CreateStoreButton text="Create key store" />}
  >
    <KeyStoreTable empty="You have no custom key stores in this Region." />
  </Page>
);

export function KeyStorePage() {
  const { id = '' } = useParams();
  const backends = useBackends();
  const query = backends.stores;
  const store = query.data?.find(({ CustomKeyStoreId }) => CustomKeyStoreId === id);
  const problem = store && storeProblem(store, backends);
  const proxy = store?.XksProxyConfiguration;
  usePolling(isChanging(store?.ConnectionState), query);
  return (
    <Page
      title={store?.CustomKeyStoreName ?? id}
      parents={[{ text: 'Custom key stores', path: '/keys/stores' }]}
      actions={
        store &&
        (proxy ? <ExternalStoreActions store={store} /> : <StoreActions store={store} problem={problem} />)
      }
    >
      {problem && <UsabilityAlert problem={problem} />}
      <Loaded query={query}>
        {() =>
          store ? (
            <Details
              title="Summary"
              description={problem === undefined && (proxy ? EXTERNAL_MEANING : CONNECTED_MEANING)}
              items={{
                ...stateDetails(store.ConnectionState, problem),
                'Connection error': store.ConnectionErrorCode,
                'HSM cluster': !proxy && <ClusterLink id={store.CloudHsmClusterId} />,
                Proxy: proxy && `${proxy.UriEndpoint}${proxy.UriPath}`,
                'Key store ID': id,
                Created: <Time value={store.CreationDate} />,
              }}
            />
          ) : (
            !query.isFetching && 'You have no key store with this ID in this Region.'
          )
        }
      </Loaded>
    </Page>
  );
}

const CONNECTED_MEANING = "KMS can use the store's keys, and so can the operator of the server.";

function StoreActions({ store, problem }: { readonly store: Store; readonly problem: Problem | undefined }) {
  const { CustomKeyStoreId = '', CustomKeyStoreName = '', CloudHsmClusterId = '', ConnectionState } = store;
  const connect = lockholmCommand('key-store connect', CustomKeyStoreName);
  return (
    <Actions>
      <DeleteStoreButton id={CustomKeyStoreId} name={CustomKeyStoreName} />
      {ConnectionState !== 'DISCONNECTED' && (
        <ConfirmButton
          text="Disconnect"
          title={`Disconnect ${CustomKeyStoreName}`}
          {...calling(
            kms,
            'DisconnectCustomKeyStore',
            { CustomKeyStoreId },
            'The disconnection was started.',
          )}
        >
          <SpaceBetween size="m">
            <Alert type="warning">
              KMS can then use no key of this store, so data under these keys cannot be decrypted. Attached
              volumes keep working until they are detached or the server restarts.
            </Alert>
            <div>
              To connect it again you need this command, and the password of an HSM administrator. Without
              that password, the data is lost.
            </div>
            <CodeBlock name="connect command">{runnable(connect)}</CodeBlock>
          </SpaceBetween>
        </ConfirmButton>
      )}
      {ConnectionState === 'CONNECTED' && problem?.kind !== 'unusable' && problem?.kind !== 'loading' && (
        <LinkButton to={`/keys/create?origin=AWS_CLOUDHSM&store=${CustomKeyStoreId}`}>Create key</LinkButton>
      )}
      {ConnectionState !== 'CONNECTED' && !lacksCluster(problem) && (
        <CommandButton text="Connect" title={`Connect ${CustomKeyStoreName}`} command={connect}>
          Connecting needs the password of an HSM administrator, which never enters the browser. Run this
          command in a terminal.
        </CommandButton>
      )}
      <CustodyButton subject={CloudHsmClusterId} />
    </Actions>
  );
}

const EXTERNAL_MEANING =
  "KMS can use the store's keys for as long as your proxy allows it, and so can the operator of the server. A failure of the proxy, or a key that is disabled there, is shown only after the key has been used.";

/** ConnectCustomKeyStore succeeds even if the proxy fails, so the store's state decides what is reported. */
async function connectExternalStore(CustomKeyStoreId: string): Promise<void> {
  await kms.call('ConnectCustomKeyStore', { CustomKeyStoreId });
  const [store] = (await kms.call('DescribeCustomKeyStores', { CustomKeyStoreId })).CustomKeyStores ?? [];
  if (store?.ConnectionState === 'CONNECTED') notify('The key store was connected.');
  else warn('The key store is not connected. Its state below gives the cause.');
}

function ExternalStoreActions({ store }: { readonly store: Store }) {
  const { CustomKeyStoreId = '', CustomKeyStoreName = '', ConnectionState } = store;
  return (
    <Actions>
      <DeleteStoreButton id={CustomKeyStoreId} name={CustomKeyStoreName} />
      {ConnectionState === 'DISCONNECTED' ? (
        <ConfirmButton
          text="Connect"
          title={`Connect ${CustomKeyStoreName}`}
          command={kms.command('ConnectCustomKeyStore', { CustomKeyStoreId })}
          onSubmit={() => connectExternalStore(CustomKeyStoreId)}
        >
          KMS checks that the proxy answers, and can then use the keys of this store.
        </ConfirmButton>
      ) : (
        <ConfirmButton
          text="Disconnect"
          title={`Disconnect ${CustomKeyStoreName}`}
          {...calling(
            kms,
            'DisconnectCustomKeyStore',
            { CustomKeyStoreId },
            'The key store was disconnected.',
          )}
        >
          <Alert type="warning">
            KMS then refuses to use the keys of this store, but keeps the credential. To lock out the operator
            too, disable the keys or the credential at your proxy.
          </Alert>
        </ConfirmButton>
      )}
      {ConnectionState === 'CONNECTED' && (
        <DialogButton text="Create key">
          {(onClose) => <CreateExternalKey storeId={CustomKeyStoreId} onClose={onClose} />}
        </DialogButton>
      )}
    </Actions>
  );
}
