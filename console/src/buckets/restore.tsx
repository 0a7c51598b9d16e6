/** Restores an earlier version of an object, by copying it onto the same key. */
import Alert from '@cloudscape-design/components/alert';
import KeyValuePairs from '@cloudscape-design/components/key-value-pairs';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { awsCommand } from '../api/command.ts';
import { hasCode } from '../api/error.ts';
import { s3 } from '../api/s3.ts';
import type { DialogProps } from '../components/dialogs.tsx';
import { ActionModal } from '../components/form.tsx';
import { keyText } from '../components/key-text.ts';
import { Loaded } from '../components/loaded.tsx';
import { notify } from '../components/notifications.tsx';
import { Time } from '../components/time.tsx';
import { useSnapshot } from './dialog-hooks.tsx';
import { EncryptionKey } from './encryption.tsx';
import { listAll, listVersionsOfKey, NULL_VERSION, type Version } from './listing.ts';
import { entryText } from './names.tsx';
import { headObject } from './object-encryption.tsx';
import { getVersioning, requireVersioning } from './versioning.ts';

/** The limit of CopyObject. */
const MAX_COPY_BYTES = 5 * 1024 ** 3;

/** The header of each parameter of CopyObject that a restore sets. */
const headerNames = {
  CopySourceIfMatch: 'x-amz-copy-source-if-match',
  IfMatch: 'if-match',
  IfNoneMatch: 'if-none-match',
  ServerSideEncryption: 'x-amz-server-side-encryption',
  SSEKMSKeyId: 'x-amz-server-side-encryption-aws-kms-key-id',
  BucketKeyEnabled: 'x-amz-server-side-encryption-bucket-key-enabled',
  StorageClass: 'x-amz-storage-class',
};

async function planRestore(bucket: string, version: Version, signal: AbortSignal) {
  if (version.size > MAX_COPY_BYTES)
    throw new Error(
      'The console restores versions of up to 5 GiB. Use "aws s3api get-object --version-id", and upload the file again.',
    );
  const [head, versioning, history] = await Promise.all([
    headObject(bucket, version, signal),
    getVersioning(bucket, signal),
    listAll(listVersionsOfKey, bucket, version.key, signal),
  ]);
  if (head === 'SSE-C')
    throw new Error(
      'This version probably has a customer-provided key (SSE-C). Use "aws s3api copy-object" with that key.',
    );
  const versions = history.filter((each) => each.kind === 'version');
  const current = versions.find(({ isLatest }) => isLatest);
  // A copy inherits the metadata and tags, but would get the default encryption and storage class.
  const parameters: Record<keyof typeof headerNames, string | boolean | undefined> = {
    CopySourceIfMatch: version.etag,
    IfMatch: current?.etag,
    IfNoneMatch: current ? undefined : '*',
    ServerSideEncryption: head.algorithm,
    SSEKMSKeyId: head.key,
    BucketKeyEnabled: head.hasBucketKey,
    StorageClass: head.storageClass,
  };
  // Unless versioning is enabled, the copy takes the place of the version with the ID `null`.
  const replaced =
    versioning === 'Enabled' ? undefined : versions.find(({ versionId }) => versionId === NULL_VERSION);
  return { bucket, version, head, versioning, parameters, replaced };
}

type RestorePlan = Awaited<ReturnType<typeof planRestore>>;

async function restore({
  bucket,
  version: { key, versionId },
  versioning,
  parameters,
}: RestorePlan): Promise<void> {
  const headers: Record<string, string> = {
    'x-amz-copy-source': `${bucket}/${encodeURIComponent(key)}?versionId=${versionId}`,
  };
  for (const [name, value] of Object.entries(parameters))
    if (value !== undefined) headers[headerNames[name as keyof typeof headerNames]] = String(value);
  await requireVersioning(bucket, versioning);
  await s3({ method: 'PUT', bucket, key, headers }).catch((error: unknown) => {
    throw hasCode(error, 'PreconditionFailed', 'NoSuchKey')
      ? new Error('The object has changed. Close this dialog and start again.')
      : error;
  });
  notify(`The version of ${keyText(key)} was restored.`);
}

const restoreCommand = ({ bucket, version: { key, versionId }, parameters }: RestorePlan): string =>
  awsCommand('s3api', 'copy-object', {
    bucket,
    'copy-source': `${bucket}/${key}?versionId=${versionId}`,
    'cli-input-json': { Key: key, ...parameters },
  });

const RestoreEffect = ({ version, head, versioning, replaced }: RestorePlan) => (
  <SpaceBetween size="m">
    <div>
      A copy of {entryText(version)} from <Time value={version.modified} /> becomes the current version.
      {!replaced && ' All existing versions are kept.'}
    </div>
    <div>
      The copy keeps the version's metadata, tags and encryption key. It does not inherit a retention period,
      a legal hold or a custom encryption context.
    </div>
    <KeyValuePairs items={[{ label: 'Encryption', value: <EncryptionKey of={head} /> }]} />
    {replaced && (
      <Alert type="warning">
        {versioning === 'Unknown'
          ? 'You may not read the versioning state. If it is suspended,'
          : 'Versioning is suspended, so'}{' '}
        the copy replaces the version with the ID null from <Time value={replaced.modified} />. This cannot be
        undone. To keep that version, enable versioning first.
      </Alert>
    )}
  </SpaceBetween>
);

export function RestoreDialog({
  bucket,
  version,
  onClose,
}: DialogProps & { readonly bucket: string; readonly version: Version }) {
  const plan = useSnapshot((signal) => planRestore(bucket, version, signal));
  return (
    <ActionModal
      title="Restore the version"
      submitText="Restore"
      disabled={plan.data === undefined}
      command={plan.data ? restoreCommand(plan.data) : []}
      onSubmit={async () => plan.data && restore(plan.data)}
      onClose={onClose}
    >
      <Loaded query={plan}>{(loaded) => <RestoreEffect {...loaded} />}</Loaded>
    </ActionModal>
  );
}
