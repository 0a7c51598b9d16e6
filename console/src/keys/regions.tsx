/** The Regions tab of a multi-Region key's page, which creates replicas and changes the primary key. */

import Button from '@cloudscape-design/components/button';
import Link from '@cloudscape-design/components/link';
import { useState } from 'react';
import { kms, type MultiRegionKey } from '../api/kms.ts';
import { asList } from '../api/queries.ts';
import { offeredRegions } from '../api/server.ts';
import { switchRegion } from '../api/session.ts';
import { useSnapshot } from '../buckets/dialog-hooks.tsx';
import { Actions } from '../components/details.tsx';
import { ConfirmButton, calling, type DialogProps, staleError } from '../components/dialogs.tsx';
import { Fields, SelectField } from '../components/fields.tsx';
import { Loaded } from '../components/loaded.tsx';
import { notify } from '../components/notifications.tsx';
import { PolicyEditor } from '../components/policy-editor.tsx';
import { ResourceTable } from '../components/resource-table.tsx';
import { type KeyProps, keyPath, useKey } from './key.tsx';
import { PolicyName } from './policy.tsx';
import { ifNotEnabled } from './refusals.ts';

export function Regions({ metadata }: KeyProps) {
  const { KeyId, MultiRegionConfiguration: { PrimaryKey = {}, ReplicaKeys = [] } = {} } = metadata;
  const related = [PrimaryKey, ...ReplicaKeys];
  const list = asList(useKey(KeyId), () => related);
  const [isCreating, setCreating] = useState(false);
  if (isCreating)
    return <CreateReplica metadata={metadata} related={related} onClose={() => setCreating(false)} />;
  const regionLink = ({ Arn, Region = '' }: MultiRegionKey) =>
    Arn === metadata.Arn ? (
      Region
    ) : (
      <Link
        href={`/${Region}${keyPath(KeyId)}?tab=regions`}
        onFollow={(event) => {
          event.preventDefault();
          switchRegion(Region, `${keyPath(KeyId)}?tab=regions`);
        }}
      >
        {Region}
      </Link>
    );
  const actions = ([{ Arn = metadata.Arn, Region: PrimaryRegion = '' } = {}]: readonly MultiRegionKey[]) => (
    <Actions>
      <ConfirmButton
        text="Make primary"
        title={`Make the key in ${PrimaryRegion} the primary key`}
        disabled={Arn === metadata.Arn || !metadata.Enabled}
        {...calling(kms, 'UpdatePrimaryRegion', { KeyId, PrimaryRegion }, 'The primary key was changed.')}
      >
        This key becomes a replica. Both keys keep working, but only the primary key can be rotated and
        replicated.
      </ConfirmButton>
      <Button
        disabled={!metadata.Enabled}
        disabledReason={ifNotEnabled(metadata) ?? ''}
        onClick={() => setCreating(true)}
      >
        Create replica
      </Button>
    </Actions>
  );
  return (
    <ResourceTable
      title="Related keys"
      description="These keys have the same key material. Replicas are created from the primary key."
      list={list}
      idOf={({ Arn = '' }) => Arn}
      filter={false}
      columns={[
        { header: 'Region', cell: regionLink },
        { header: 'Type', value: ({ Arn }) => (Arn === PrimaryKey.Arn ? 'Primary' : 'Replica') },
        { header: 'ARN', value: ({ Arn }) => Arn },
      ]}
      {...(metadata.Arn === PrimaryKey.Arn && { selectionType: 'single', actions })}
      empty="This key has no related keys."
    />
  );
}

type ReplicaProps = KeyProps & DialogProps & { readonly related: readonly MultiRegionKey[] };

/**
 * The form starts with the primary key's policy. A replica can decrypt the same data, and KMS's default
 * policy could open it to more principals.
 */
const CreateReplica = (props: ReplicaProps) => (
  <Fields title="Create a replica">
    <Loaded query={useSnapshot(() => loadPolicy(props.metadata.KeyId))}>
      {(policy) => <ReplicaEditor {...props} copied={policy} />}
    </Loaded>
  </Fields>
);

const loadPolicy = async (KeyId: string): Promise<string> =>
  (await kms.call('GetKeyPolicy', { KeyId, PolicyName })).Policy ?? '{}';

function ReplicaEditor({
  metadata: { KeyId, Description, Origin },
  related,
  copied,
  onClose,
}: ReplicaProps & { readonly copied: string }) {
  const [ReplicaRegion, setRegion] = useState('');
  const request = (Policy: string) => ({ KeyId, ReplicaRegion, Description, Policy });

  async function create(Policy: string): Promise<void> {
    if ((await loadPolicy(KeyId)) !== copied) throw staleError('The primary key’s policy');
    await kms.call('ReplicateKey', request(Policy));
    const next = Origin === 'EXTERNAL' ? ' Now import the same key material into it.' : '';
    notify(`The replica was created in ${ReplicaRegion}.${next}`);
    onClose();
  }

  return (
    <PolicyEditor
      initial={copied}
      submitText="Create replica"
      constraintText="The replica starts with this copy of the primary key’s policy. Later changes are not copied, and neither are tags, aliases and grants."
      disabled={ReplicaRegion === ''}
      command={(text) => kms.command('ReplicateKey', request(text))}
      onSubmit={create}
      onCancel={onClose}
    >
      <SelectField
        label="Replica Region"
        choices={offeredRegions
          .filter((each) => !related.some(({ Region }) => Region === each))
          .map((value) => ({ value, label: value }))}
        value={ReplicaRegion}
        onChange={setRegion}
      />
    </PolicyEditor>
  );
}
