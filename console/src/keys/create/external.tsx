/** The dialog that creates a KMS key in an external key store. */
import { useNavigate } from 'react-router';
import { characterError, lengthError } from '../../components/checks.ts';
import type { DialogProps } from '../../components/dialogs.tsx';
import { TextField, useDraft } from '../../components/fields.tsx';
import { ActionModal } from '../../components/form.tsx';
import { AliasField } from '../alias-field.tsx';
import { keyPath } from '../key.tsx';
import { createKey, useRootArn } from './creation.ts';
import { commandOf, emptyDraft, type KeyDraft } from './draft.ts';

export function CreateExternalKey({ storeId, onClose }: DialogProps & { readonly storeId: string }) {
  const navigate = useNavigate();
  const root = useRootArn();
  const [draft, change] = useDraft<KeyDraft>({ ...emptyDraft, origin: 'EXTERNAL_KEY_STORE', storeId });
  const { externalKeyId, alias } = draft;
  return (
    <ActionModal
      title="Create a key in this store"
      submitText="Create key"
      listPath="/keys"
      disabled={externalKeyId === ''}
      command={commandOf(draft, root)}
      onSubmit={async () => navigate(keyPath(await createKey(draft, root)))}
      onClose={onClose}
    >
      <TextField
        label="External key ID"
        description="The ID of an enabled AES-256 key behind your proxy. It cannot be changed later."
        errorText={characterError(externalKeyId, /[^\w.-]/u) ?? lengthError(externalKeyId, 128)}
        value={externalKeyId}
        onChange={(text) => change({ externalKeyId: text.trim() })}
      />
      <AliasField label="Alias (optional)" value={alias} onChange={(alias) => change({ alias })} />
    </ActionModal>
  );
}
