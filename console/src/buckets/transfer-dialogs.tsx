/** The dialogs that upload a file to a bucket and download an object, each with a progress bar. */

import Alert from '@cloudscape-design/components/alert';
import Checkbox from '@cloudscape-design/components/checkbox';
import FileUpload from '@cloudscape-design/components/file-upload';
import FormField from '@cloudscape-design/components/form-field';
import ProgressBar from '@cloudscape-design/components/progress-bar';
import { useEffect, useRef, useState } from 'react';
import { awsCommand, quote } from '../api/command.ts';
import { useRegion } from '../api/session.ts';
import type { DialogProps } from '../components/dialogs.tsx';
import { ActionModal } from '../components/form.tsx';
import { notify } from '../components/notifications.tsx';
import { sizeText } from '../components/size.ts';
import { download, MAX_DOWNLOAD_BYTES, type ObjectName, type Transfer, upload } from './transfer.ts';

const copyCommand = (from: string, to: string): string => awsCommand('s3', `cp ${quote(from)} ${quote(to)}`);

/** Runs a transfer with a progress bar. Closing the dialog cancels it. */
function useTransfer(label: string) {
  const region = useRegion();
  const [percent, setPercent] = useState<number>();
  const controller = useRef<AbortController>(undefined);
  useEffect(() => () => controller.current?.abort(), []);
  function run(work: (transfer: Transfer) => Promise<void>): Promise<void> {
    controller.current = new AbortController();
    setPercent(0);
    const onProgress = (share: number) => setPercent(Math.floor(100 * share));
    return work({ region, signal: controller.current.signal, onProgress }).finally(() =>
      setPercent(undefined),
    );
  }
  return { run, progress: percent !== undefined && <ProgressBar label={label} value={percent} /> };
}

/** Uploads one file into a folder. */
export function UploadDialog({
  bucket,
  folder,
  onClose,
}: DialogProps & { readonly bucket: string; readonly folder: string }) {
  const [file, setFile] = useState<File>();
  const [mayReplace, setMayReplace] = useState(false);
  const { run, progress } = useTransfer('Uploading');
  async function submit(transfer: Transfer): Promise<void> {
    if (file === undefined) throw new Error('Choose a file.');
    await upload({ bucket, key: folder + file.name }, file, mayReplace, transfer);
    notify(`${file.name} was uploaded.`);
  }
  return (
    <ActionModal
      title="Upload a file"
      submitText="Upload"
      command={copyCommand(`./${file?.name ?? 'FILE'}`, `s3://${bucket}/${folder}`)}
      onSubmit={() => run(submit)}
      onClose={onClose}
    >
      <FormField
        label="File"
        description={`It is stored in s3://${bucket}/${folder} with the bucket's default encryption.`}
      >
        <FileUpload
          value={file ? [file] : []}
          showFileSize
          i18nStrings={{ formatFileSize: sizeText }}
          onChange={({ detail }) => setFile(detail.value[0])}
        />
      </FormField>
      <Checkbox checked={mayReplace} onChange={({ detail }) => setMayReplace(detail.checked)}>
        Replace an object of the same name
      </Checkbox>
      {progress}
    </ActionModal>
  );
}

/** Downloads one object of `size` bytes. */
export function DownloadDialog({
  object,
  size,
  onClose,
}: DialogProps & { readonly object: ObjectName; readonly size: number }) {
  const { run, progress } = useTransfer('Downloading');
  const isTooLarge = size > MAX_DOWNLOAD_BYTES;
  return (
    <ActionModal
      title="Download the object"
      submitText="Download"
      disabled={isTooLarge}
      command={copyCommand(`s3://${object.bucket}/${object.key}`, 'FILE')}
      onSubmit={() => run((transfer) => download(object, transfer))}
      onClose={onClose}
    >
      <div>
        The server decrypts {object.key} ({sizeText(size)}), and your browser saves it unencrypted.
      </div>
      {isTooLarge && (
        <Alert>The console downloads up to {sizeText(MAX_DOWNLOAD_BYTES)}. Use the aws command below.</Alert>
      )}
      {progress}
    </ActionModal>
  );
}
