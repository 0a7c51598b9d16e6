/** The dialog that changes a bucket's default encryption, after showing whom that would cut off. */
import Alert from '@cloudscape-design/components/alert';
import { type DialogProps, staleError, useOpenedWith } from '../components/dialogs.tsx';
import { useDraft } from '../components/fields.tsx';
import { ActionModal } from '../components/form.tsx';
import { notify } from '../components/notifications.tsx';
import { AccessPreview, useAccessPreview } from './access-preview.tsx';
import {
  defaultKeyOf,
  type Encryption,
  EncryptionFields,
  encryptionCommand,
  getEncryption,
  isComplete,
  putEncryption,
  usesKms,
} from './encryption.tsx';

/** The explanation of which objects the default encryption applies to. */
export const SCOPE =
  'It applies to new objects whose upload names no other key. Existing objects keep their keys.';

export function EditEncryption({
  bucket,
  stored,
  onClose,
}: DialogProps & { readonly bucket: string; readonly stored: Encryption }) {
  const seen = useOpenedWith(stored);
  const [draft, change] = useDraft(seen);
  const key = defaultKeyOf(draft);
  const preview = useAccessPreview(bucket, key === defaultKeyOf(seen) ? undefined : key);
  const risk = uncheckedRisk(seen, draft);
  async function save(): Promise<void> {
    const current = await getEncryption(bucket);
    // The form does not show the blocked encryption types (such as SSE-C), so it keeps a change of those.
    const { blockedTypes } = current;
    if (JSON.stringify(current) !== JSON.stringify({ ...seen, blockedTypes }))
      throw staleError('The default encryption');
    await putEncryption(bucket, { ...draft, blockedTypes });
    notify('The default encryption was saved.');
  }
  return (
    <ActionModal
      title="Edit default encryption"
      submitText="Save"
      disabled={!isComplete(draft) || preview.isLoading}
      command={encryptionCommand(bucket, draft)}
      onSubmit={save}
      onClose={onClose}
    >
      <div>{SCOPE}</div>
      <EncryptionFields draft={draft} change={change} />
      <AccessPreview query={preview} header="This key changes who has access to new objects" />
      {risk && <Alert type="warning">{risk}</Alert>}
    </ActionModal>
  );
}

/** Describes an effect on access that the preview does not cover, because it compares only KMS keys. */
function uncheckedRisk(stored: Encryption, draft: Encryption): string | undefined {
  if (!usesKms(stored)) return undefined;
  if (!usesKms(draft))
    return 'No key policy will then restrict who reads new objects. If a policy requires a KMS key, uploads will fail.';
  if (draft.algorithm !== stored.algorithm)
    return 'If a policy requires the present type of encryption, uploads will fail.';
  return draft.hasBucketKey === stored.hasBucketKey
    ? undefined
    : 'With an S3 Bucket Key, the encryption context is the bucket’s ARN instead of the object’s. If a policy tests it, uploads may fail.';
}
