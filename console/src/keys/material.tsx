/**
 * The Key material tab for a KMS key with imported material (origin EXTERNAL). It imports, rotates and
 * deletes material. Only a symmetric key can have several materials.
 */

import { keySpecs } from '../../../src/base/aws/key-specs.ts';
import { type KeyMetadata, kms, type RotationsListEntry } from '../api/kms.ts';
import { Actions, Details } from '../components/details.tsx';
import { calling, DialogButton } from '../components/dialogs.tsx';
import { ResourceTable } from '../components/resource-table.tsx';
import { inWords } from '../components/state.tsx';
import { Time, timeColumn } from '../components/time.tsx';
import { DependentsModal } from './dependents.tsx';
import { ImportDialog } from './import.tsx';
import type { KeyProps } from './key.tsx';
import { ifNotRotatable, ifPendingDeletion } from './refusals.ts';
import { RotateButton, useMaterials } from './rotation.tsx';

export const ImportedMaterial = ({ metadata }: KeyProps) =>
  keySpecs[metadata.KeySpec ?? 'SYMMETRIC_DEFAULT'].rotates ? (
    <Materials metadata={metadata} />
  ) : (
    <OnlyMaterial metadata={metadata} />
  );

/** The tab for a key that can have only one key material. */
function OnlyMaterial({ metadata }: KeyProps) {
  // KMS reports an expiration model only while the material is imported.
  const isPresent = metadata.ExpirationModel !== undefined;
  return (
    <Details
      title="Key material"
      actions={
        <Actions>
          <DeleteButton metadata={metadata} disabled={!isPresent} />
          <ImportButton metadata={metadata} />
        </Actions>
      }
      items={{
        Status: isPresent ? 'Imported' : 'The key cannot be used until you import its material.',
        Expires: isPresent && (metadata.ValidTo ? <Time value={metadata.ValidTo} /> : 'Never'),
      }}
    />
  );
}

function Materials({ metadata }: KeyProps) {
  const list = useMaterials(metadata.KeyId);
  const isRotationPending = list.items.some(
    ({ KeyMaterialState }) => KeyMaterialState === 'PENDING_ROTATION',
  );
  // The new material of a multi-Region key first waits for its import into the replicas.
  const hasNewMaterial = list.items.some(({ KeyMaterialState }) => KeyMaterialState?.startsWith('PENDING'));
  return (
    <ResourceTable
      title="Key materials"
      description="To rotate this key, import new material, then rotate."
      list={list}
      idOf={({ KeyMaterialId = '' }) => KeyMaterialId}
      selectionType="single"
      columns={[
        { header: 'Key material ID', value: ({ KeyMaterialId }) => KeyMaterialId },
        { header: 'State', value: ({ KeyMaterialState }) => inWords(KeyMaterialState) },
        { header: 'Import state', value: ({ ImportState }) => inWords(ImportState) },
        timeColumn<RotationsListEntry>('Expires', ({ ValidTo }) => ValidTo),
      ]}
      actions={([selected]) => (
        <Actions>
          <DeleteButton
            metadata={metadata}
            id={selected?.KeyMaterialId}
            disabled={selected?.ImportState !== 'IMPORTED'}
          />
          <RotateButton metadata={metadata} disabled={!isRotationPending} />
          <DialogButton
            text="Import new material"
            disabled={hasNewMaterial}
            disabledReason={ifNotRotatable(metadata)}
          >
            {(onClose) => <ImportDialog metadata={metadata} type="NEW_KEY_MATERIAL" onClose={onClose} />}
          </DialogButton>
          <ImportButton metadata={metadata} id={selected?.KeyMaterialId} />
        </Actions>
      )}
      empty="The key cannot be used until you import its material."
    />
  );
}

const ImportButton = ({ metadata, id }: KeyProps & { readonly id?: string | undefined }) => (
  <DialogButton
    text={metadata.KeyState === 'PendingImport' ? 'Import material' : 'Reimport material'}
    disabledReason={ifPendingDeletion(metadata)}
  >
    {(onClose) => <ImportDialog metadata={metadata} materialId={id} onClose={onClose} />}
  </DialogButton>
);

function deletionEffect({ KeyState }: KeyMetadata): string {
  const forgotten = KeyState === 'Disabled' ? ', and that the key is disabled: the import enables it' : '';
  return `There is no waiting period. If the key has used this material, it stops working until you import the same material again. Without your own copy, its data is lost. KMS forgets the material’s expiry${forgotten}.`;
}

const DeleteButton = ({
  metadata,
  id,
  disabled,
}: KeyProps & { readonly id?: string | undefined; readonly disabled: boolean }) => (
  <DialogButton text="Delete material" disabled={disabled}>
    {(onClose) => (
      <DependentsModal
        metadata={metadata}
        title="Delete the key material"
        submitText="Delete material"
        effect={deletionEffect}
        confirmation="I have a copy of this material, or no longer need the data"
        onClose={onClose}
        {...calling(
          kms,
          'DeleteImportedKeyMaterial',
          { KeyId: metadata.KeyId, KeyMaterialId: id },
          'The key material was deleted.',
        )}
      />
    )}
  </DialogButton>
);
