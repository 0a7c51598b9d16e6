/** The Aliases tab of a KMS key's page, which lists, creates and deletes the key's aliases. */

import { useState } from 'react';
import { type AliasListEntry, kms } from '../api/kms.ts';
import { Actions } from '../components/details.tsx';
import { ConfirmButton, calling, DialogButton, type DialogProps } from '../components/dialogs.tsx';
import { TextField } from '../components/fields.tsx';
import { ActionModal } from '../components/form.tsx';
import { ResourceTable } from '../components/resource-table.tsx';
import { timeColumn } from '../components/time.tsx';
import { fullAlias, type KeyProps, shortAlias, useAliases } from './key.tsx';

export const ALIAS_RULE = 'Letters, digits, /, _ and -. It must not begin with aws/.';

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
          {...calling(kms, 'DeleteAlias', { AliasName }, 'The alias was deleted.')}
        >
          The key is kept, but applications and buckets that name it by this alias will fail.
        </ConfirmButton>
        <DialogButton text="Create alias">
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
      <TextField label="Alias" constraintText={ALIAS_RULE} value={name} onChange={setName} />
    </ActionModal>
  );
}
