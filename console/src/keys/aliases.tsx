/** The Aliases tab of a KMS key's page, which lists, creates, moves and deletes the key's aliases. */

import { useState } from 'react';
import { type AliasListEntry, kms } from '../api/kms.ts';
import { loadAll } from '../api/queries.ts';
import { Actions } from '../components/details.tsx';
import {
  type Change,
  ConfirmButton,
  calling,
  DialogButton,
  type DialogProps,
  ifUnchanged,
  useOpenedWith,
} from '../components/dialogs.tsx';
import { SelectField } from '../components/fields.tsx';
import { ActionModal } from '../components/form.tsx';
import { ResourceTable } from '../components/resource-table.tsx';
import { timeColumn } from '../components/time.tsx';
import { AliasField } from './alias-field.tsx';
import { fullAlias, type KeyProps, shortAlias, useAliases, useKeys } from './key.tsx';
import { keyChoice } from './key-field.tsx';
import { ifPendingDeletion } from './refusals.ts';

/** Refuses a change if the alias has left this key, because KMS would apply it to the alias's new key. */
function ifStillOnKey(KeyId: string, alias: string, change: Change): Change {
  async function isOnKey(): Promise<boolean> {
    const all = await loadAll(async (Marker) => {
      const page = await kms.call('ListAliases', { KeyId, Marker, Limit: 100 });
      return { items: page.Aliases, next: page.NextMarker };
    });
    return all.some(({ AliasName }) => AliasName === alias);
  }
  return ifUnchanged('The alias', true, isOnKey, change);
}

export const Aliases = ({ metadata }: KeyProps) => (
  <ResourceTable
    title="Aliases"
    list={useAliases(metadata.KeyId)}
    idOf={({ AliasName = '' }) => AliasName}
    selectionType="single"
    columns={[
      { header: 'Name', value: ({ AliasName }) => shortAlias(AliasName) },
      { header: 'ARN', value: ({ AliasArn }) => AliasArn },
      timeColumn<AliasListEntry>('Created', ({ CreationDate }) => CreationDate),
    ]}
    actions={([{ AliasName = '' } = {}]) => (
      <Actions>
        <ConfirmButton
          text="Delete"
          title={`Delete ${AliasName}`}
          disabled={AliasName === ''}
          {...ifStillOnKey(
            metadata.KeyId,
            AliasName,
            calling(kms, 'DeleteAlias', { AliasName }, 'The alias was deleted.'),
          )}
        >
          The key is kept, but applications and buckets that name it by this alias will fail.
        </ConfirmButton>
        <DialogButton text="Move" disabled={AliasName === ''}>
          {(onClose) => <MoveAlias metadata={metadata} name={AliasName} onClose={onClose} />}
        </DialogButton>
        <DialogButton text="Create alias" disabledReason={ifPendingDeletion(metadata)}>
          {(onClose) => <CreateAlias metadata={metadata} onClose={onClose} />}
        </DialogButton>
      </Actions>
    )}
    empty="This key has no alias."
  />
);

function CreateAlias({ metadata, onClose }: KeyProps & DialogProps) {
  const [name, setName] = useState('');
  const change = calling(
    kms,
    'CreateAlias',
    { AliasName: fullAlias(name), TargetKeyId: metadata.KeyId },
    'The alias was created.',
  );
  return (
    <ActionModal
      title="Create an alias"
      submitText="Create alias"
      disabled={name === ''}
      onClose={onClose}
      {...change}
    >
      <AliasField label="Alias" value={name} onChange={setName} />
    </ActionModal>
  );
}

function MoveAlias({ metadata, name, onClose }: KeyProps & DialogProps & { readonly name: string }) {
  const AliasName = useOpenedWith(name);
  const [TargetKeyId, setTarget] = useState('');
  const { items, error } = useKeys();
  // KMS requires a key with the same usage, which is symmetric only if this key is.
  const typeOf = (key: Partial<Record<'KeySpec' | 'KeyUsage', string | undefined>> | undefined) =>
    `${key?.KeyUsage} ${key?.KeySpec === 'SYMMETRIC_DEFAULT'}`;
  const choices = items
    .filter(({ KeyId, isAwsManaged }) => !isAwsManaged && KeyId !== metadata.KeyId)
    .filter(({ Details }) => typeOf(Details) === typeOf(metadata) && Details?.KeyState !== 'PendingDeletion')
    .map(keyChoice);
  return (
    <ActionModal
      title={`Move ${AliasName} to another key`}
      submitText="Move"
      disabled={TargetKeyId === ''}
      onClose={onClose}
      {...ifStillOnKey(
        metadata.KeyId,
        AliasName,
        calling(kms, 'UpdateAlias', { AliasName, TargetKeyId }, 'The alias was moved.'),
      )}
    >
      <div>
        Applications and buckets that name this alias then use the other key, and fail if its policy does not
        allow them. Existing data still needs this key, and a request that names the alias cannot decrypt it.
      </div>
      <SelectField
        label="KMS key"
        errorText={error?.message}
        choices={choices}
        value={TargetKeyId}
        onChange={setTarget}
      />
    </ActionModal>
  );
}
