/** The dialogs that upload files and folders, create a folder and download an object. */

import Alert from '@cloudscape-design/components/alert';
import Checkbox from '@cloudscape-design/components/checkbox';
import { useState } from 'react';
import { awsCommand, type CommandOptions, keyOption, quote } from '../api/command.ts';
import type { DialogProps } from '../components/dialogs.tsx';
import { TextField } from '../components/fields.tsx';
import { ActionModal } from '../components/form.tsx';
import { keyText } from '../components/key-text.ts';
import { Loaded } from '../components/loaded.tsx';
import { notify, warn } from '../components/notifications.tsx';
import { sizeText } from '../components/size.ts';
import { useProgress, useSnapshot } from './dialog-hooks.tsx';
import { type CurrentObject, type Version, versionIdOf } from './listing.ts';
import { countText, entryText, ItemList } from './names.tsx';
import { useObjectHead } from './object-encryption.tsx';
import { download, MAX_DOWNLOAD_BYTES, type Transfer, upload } from './transfer.ts';
import { sizeOf, sourceOf, UploadField, useSelection } from './upload-field.tsx';
import { consequences, getVersioning, requireVersioning } from './versioning.ts';

type FolderProps = DialogProps & { readonly bucket: string; readonly folder: string };

export const copyCommand = (from: string, to: string, options?: CommandOptions): string =>
  awsCommand('s3', `cp ${quote(from)} ${quote(to)}`, options);

/** The options that pass a customer-provided key (SSE-C) to `aws s3` and to `aws s3api`. */
const CUSTOMER_KEY_OPTIONS = {
  s3: { 'sse-c': 'AES256', 'sse-c-key': 'fileb://KEY_FILE' },
  s3api: { 'sse-customer-algorithm': 'AES256', 'sse-customer-key': 'fileb://KEY_FILE' },
};

/** Returns the command that stores an object unless it exists. */
const createCommand = (bucket: string, key: string, body?: string): string =>
  awsCommand('s3api', 'put-object', { bucket, ...keyOption(key), body, 'if-none-match': '*' });

function uploadCommand(bucket: string, folder: string, name: string, mayReplace: boolean): string {
  const path = `./${name}`;
  const isFolder = name.endsWith('/');
  if (mayReplace)
    return copyCommand(path, `s3://${bucket}/${folder}${name}`, { recursive: isFolder || undefined });
  if (!isFolder) return createCommand(bucket, folder + name, path);
  const put = awsCommand('s3api', 'put-object', { bucket, 'if-none-match': '*' });
  return `find ${quote(path.slice(0, -1))} -type f | while IFS= read -r file; do\n${put} \\\n  --body "$file" --key=${quote(folder)}"\${file#./}"\ndone`;
}

/**
 * Uploads files and folders, one file at a time. The files that fail stay in the dialog, for another attempt.
 */
export function UploadDialog({ bucket, folder, onClose }: FolderProps) {
  const [failures, setFailures] = useState<readonly string[]>([]);
  const [mayReplace, setMayReplace] = useState(false);
  const [label, setLabel] = useState('');
  const versioning = useSnapshot((signal) => getVersioning(bucket, signal));
  const { run, progress } = useProgress(label);
  const selection = useSelection(progress !== false);
  const { sources } = selection;

  async function submit(transfer: Transfer): Promise<void> {
    const files = sources.flatMap((source) => source.files);
    const totalBytes = sizeOf(files) || 1;
    const failed = new Map<File, string>();
    let doneBytes = 0;
    setFailures([]);
    for (const [i, file] of files.entries()) {
      const onProgress = (share: number) => transfer.onProgress((doneBytes + share * file.size) / totalBytes);
      setLabel(`Uploading ${keyText(file.name)} (${i + 1} of ${files.length})`);
      try {
        if (mayReplace && versioning.data) await requireVersioning(bucket, versioning.data, transfer.signal);
        await upload({ bucket, key: folder + file.name }, file, mayReplace, { ...transfer, onProgress });
      } catch (error) {
        if (transfer.signal.aborted) {
          warn(`The upload was cancelled after ${countText(i - failed.size, 'file')} of ${files.length}.`);
          throw error;
        }
        failed.set(file, `${keyText(file.name)}: ${(error as Error).message}`);
      }
      onProgress(1);
      doneBytes += file.size;
    }
    selection.replace([...failed.keys()].map(sourceOf));
    setFailures([...failed.values()]);
    const report = `Uploaded ${countText(files.length - failed.size, 'file')}.`;
    if (failed.size > 0) throw new Error(`${report} Could not upload ${countText(failed.size, 'file')}.`);
    notify(report);
  }

  const names = sources.length > 0 ? sources.map(({ name }) => name) : ['FILE'];
  return (
    <ActionModal
      title="Upload files"
      submitText="Upload"
      disabled={sources.length === 0 || selection.isReading || versioning.data === undefined}
      command={names.map((name) => uploadCommand(bucket, folder, name, mayReplace))}
      canStop
      onSubmit={() => run(submit)}
      onClose={onClose}
    >
      {progress || (
        <UploadField
          description={`They are stored in ${keyText(`s3://${bucket}/${folder}`)} with the bucket's default encryption.`}
          selection={selection}
        />
      )}
      <Loaded query={versioning}>
        {(state) => (
          <Checkbox
            checked={mayReplace}
            disabled={progress !== false}
            description={consequences[state]}
            onChange={({ detail }) => setMayReplace(detail.checked)}
          >
            Replace objects of the same name
          </Checkbox>
        )}
      </Loaded>
      {versioning.data === 'Suspended' && (
        <Alert type="warning">
          While versioning is suspended, uploading the name of a deleted object also replaces its version with
          the ID null.
        </Alert>
      )}
      {failures.length > 0 && <ItemList title="Not uploaded" items={failures} textOf={(line) => line} />}
    </ActionModal>
  );
}

/** Creates a folder, which is an empty object whose key ends with a slash. */
export function CreateFolderDialog({ bucket, folder, onClose }: FolderProps) {
  const [name, setName] = useState('');
  const { run } = useProgress('Creating');
  const key = `${folder}${name}/`;
  const isInvalid = /\/|^\.\.?$/.test(name);
  async function create(transfer: Transfer): Promise<void> {
    await upload({ bucket, key }, new Blob(), false, transfer);
    notify(`The folder ${keyText(key)} was created.`);
  }
  return (
    <ActionModal
      title="Create folder"
      submitText="Create folder"
      disabled={name === '' || isInvalid}
      command={createCommand(bucket, key)}
      onSubmit={() => run(create)}
      onClose={onClose}
    >
      <TextField
        label="Folder name"
        description={`It is created in ${keyText(`s3://${bucket}/${folder}`)}`}
        errorText={isInvalid && 'A name cannot contain a slash, or be "." or "..".'}
        value={name}
        onChange={setName}
      />
    </ActionModal>
  );
}

export function DownloadDialog({
  bucket,
  object,
  onClose,
}: DialogProps & { readonly bucket: string; readonly object: CurrentObject | Version }) {
  const { run, progress } = useProgress('Downloading');
  const { key, size } = object;
  const versionId = versionIdOf(object);
  const isTooLarge = size > MAX_DOWNLOAD_BYTES;
  const customerKey = useObjectHead(bucket, object).data === 'SSE-C' ? CUSTOMER_KEY_OPTIONS : undefined;
  return (
    <ActionModal
      title={`Download the ${object.kind}`}
      submitText="Download"
      disabled={isTooLarge}
      command={
        versionId === undefined
          ? copyCommand(`s3://${bucket}/${key}`, 'FILE', customerKey?.s3)
          : awsCommand('s3api', 'get-object FILE', {
              bucket,
              ...keyOption(key),
              'version-id': versionId,
              ...customerKey?.s3api,
            })
      }
      canStop
      onSubmit={() => run((transfer) => download({ bucket, key }, versionId, transfer))}
      onClose={onClose}
    >
      <div>
        The server decrypts {entryText(object)}, and your browser saves its {sizeText(size)} unencrypted.
      </div>
      {isTooLarge && (
        <Alert>The console downloads up to {sizeText(MAX_DOWNLOAD_BYTES)}. Use the aws command below.</Alert>
      )}
      {customerKey && (
        <Alert>
          This {object.kind} probably has a customer-provided key (SSE-C), which the console cannot send. Use
          the aws command below, with the key in KEY_FILE.
        </Alert>
      )}
      {progress}
    </ActionModal>
  );
}
