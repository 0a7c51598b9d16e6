/**
 * Lists the resources that would become unreadable without a KMS key. The list appears as a tab of the key's
 * page, and in the dialogs that disable or delete the key.
 */

import Alert from '@cloudscape-design/components/alert';
import Checkbox from '@cloudscape-design/components/checkbox';
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import SpaceBetween from '@cloudscape-design/components/space-between';
import TextContent from '@cloudscape-design/components/text-content';
import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { dependencyOf, notesOf } from '../../../src/base/aws/key-dependents.ts';
import { type KeyMetadata, kms } from '../api/kms.ts';
import { type KeyDependent, lockholm } from '../api/lockholm.ts';
import { asList, useCall } from '../api/queries.ts';
import { useSnapshot } from '../buckets/dialog-hooks.tsx';
import { ActionModal, type ActionModalProps } from '../components/form.tsx';
import { Link } from '../components/link.tsx';
import { Loading } from '../components/loaded.tsx';
import { Prose } from '../components/prose.tsx';
import { ResourceTable } from '../components/resource-table.tsx';
import { inWords } from '../components/state.tsx';
import { Time } from '../components/time.tsx';
import type { KeyProps } from './key.tsx';

/**
 * Loads the key's dependent resources. Users base destructive decisions on the list, so it is reloaded each
 * time it is shown.
 */
const useDependents = ({ Arn: KeyArn = '' }: KeyMetadata) =>
  useQuery({
    queryKey: ['lockholm', 'ListKeyDependents', KeyArn],
    queryFn: ({ signal }) => lockholm.call('ListKeyDependents', { KeyArn }, { signal }),
    refetchOnMount: 'always',
  });

const paths = {
  bucket: '/buckets',
  volume: '/volumes',
  snapshot: '/volumes/snapshots',
  'volume-default': undefined,
  'xks-proxy': undefined,
};
const linkTo = ({ Kind, Name }: KeyDependent) =>
  paths[Kind] ? <Link to={`${paths[Kind]}/${Name}`}>{Name}</Link> : Name;
const isProxy = ({ Kind }: KeyDependent): boolean => Kind === 'xks-proxy';

function Dependents({ metadata, query }: KeyProps & { readonly query: ReturnType<typeof useDependents> }) {
  const { data, error, isFetchedAfterMount } = query;
  if (!isFetchedAfterMount) return <Loading />;
  if (error || data === undefined)
    return (
      <Alert type="warning" header="The dependent data could not be listed">
        Assume that some data needs this key. <Prose>{error?.message}</Prose>
      </Alert>
    );
  return (
    <SpaceBetween size="s">
      {data.Dependents.length > 0 && (
        <ResourceTable
          title="Dependent resources"
          variant="embedded"
          list={asList(query, ({ Dependents }) => Dependents)}
          idOf={({ Kind, Name }) => `${Kind}/${Name}`}
          columns={[
            {
              header: 'Name',
              value: ({ Name }) => Name,
              cell: linkTo,
            },
            { header: 'Type', value: (each) => (isProxy(each) ? 'XKS proxy' : inWords(each.Kind)) },
            { header: 'Data', value: dependencyOf },
          ]}
          empty=""
        />
      )}
      <TextContent>
        <ul>
          {notesOf(data).map((note) => (
            <li key={note}>{note}</li>
          ))}
          <LastUse metadata={metadata} />
        </ul>
      </TextContent>
    </SpaceBetween>
  );
}

function LastUse({ metadata: { KeyId } }: KeyProps) {
  const usage = useCall(kms, 'GetKeyLastUsage', { KeyId }).data?.KeyLastUsage;
  return (
    usage?.Timestamp !== undefined && (
      <li>
        Last recorded use: {usage.Operation}, <Time value={usage.Timestamp} />.
      </li>
    )
  );
}

export const DependentsTab = ({ metadata }: KeyProps) => (
  <Container
    header={<Header description="This data cannot be decrypted without the key.">Dependent data</Header>}
  >
    <Dependents metadata={metadata} query={useDependents(metadata)} />
  </Container>
);

/** Returns the Regions of the other keys that have the same material. */
function otherRegionsOf({ Arn, MultiRegionConfiguration }: KeyMetadata): readonly string[] {
  const { PrimaryKey, ReplicaKeys = [] } = MultiRegionConfiguration ?? {};
  return [PrimaryKey, ...ReplicaKeys].flatMap((key) => (key?.Arn === Arn ? [] : (key?.Region ?? [])));
}

type DependentsModalProps = KeyProps &
  Omit<ActionModalProps, 'disabled'> & {
    /** Describes the change, for the key as it is when the dialog opens. */
    readonly effect: (key: KeyMetadata) => string;
    /** The label of a box that the user must tick. */
    readonly confirmation?: string;
  };

/**
 * A dialog for a change that makes a key unusable. It can be submitted only once it shows what depends on the
 * key.
 */
export function DependentsModal({
  metadata,
  effect,
  confirmation,
  children,
  ...dialog
}: DependentsModalProps) {
  const query = useDependents(metadata);
  const { KeyId } = metadata;
  const described = useSnapshot((signal) => kms.call('DescribeKey', { KeyId }, { signal }));
  const key = described.data?.KeyMetadata ?? metadata;
  const regions = otherRegionsOf(key);
  const [isConfirmed, setConfirmed] = useState(confirmation === undefined);
  const isLoaded = query.isFetchedAfterMount && !described.isPending;
  return (
    <ActionModal {...dialog} size="large" disabled={!isConfirmed || !isLoaded}>
      <Alert type="warning">{effect(key)}</Alert>
      {regions.length > 0 && (
        <Alert type="warning" header="This changes the key only in this Region">
          Its related keys in {regions.join(', ')} have the same key material. While one of them is enabled,
          it can still{' '}
          {key.KeyUsage === 'ENCRYPT_DECRYPT' ? 'decrypt the same data' : 'be used in place of this key'}. To
          prevent that, repeat the change in each Region, which you can open from the Regions tab.
        </Alert>
      )}
      <Dependents metadata={metadata} query={query} />
      {children}
      {confirmation && (
        <Checkbox checked={isConfirmed} onChange={({ detail }) => setConfirmed(detail.checked)}>
          {confirmation}
        </Checkbox>
      )}
    </ActionModal>
  );
}
