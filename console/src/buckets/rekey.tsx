/** The dialog that re-encrypts the object versions in a bucket, as `lockholm key rekey` does. */
import Alert from '@cloudscape-design/components/alert';
import { useEffect, useRef, useState } from 'react';
import {
  isComplete,
  needsConsent,
  previewLines,
  previewRequest,
  type RequestPage,
  rekeyLines,
  rekeyRequest,
  runRekey,
} from '../../../src/base/aws/rekey.ts';
import { lockholmCommand, quote } from '../api/command.ts';
import { children, childText, s3 } from '../api/s3.ts';
import { DialogButton, type DialogProps } from '../components/dialogs.tsx';
import { ActionModal } from '../components/form.tsx';
import { Loading } from '../components/loaded.tsx';
import { notify, warn } from '../components/notifications.tsx';
import { Prose } from '../components/prose.tsx';
import { useCustody } from '../custody/queries.ts';
import { KeyField } from '../keys/key-field.tsx';

/** Matches a complete key or alias ARN, so that no preview is requested while the user is still typing. */
const KEY_ARN = /:(?:key\/[\w-]{36}|alias\/[\w/-]+)$/;

interface RekeyProps {
  /** A bucket, or a folder or object in it. */
  readonly name: string;
  /** Whether the data must move to another key. */
  readonly needsKey: boolean;
}

/**
 * Shows a Re-encrypt button next to a step of the custody report's advice, if the step is `lockholm key
 * rekey` with an unquoted name.
 */
export function RekeyStep({ command }: { readonly command: string }) {
  const [, name, key] = /^lockholm key rekey ([\w.:/-]+)( --key NEW_KEY)?$/.exec(command) ?? [];
  if (name === undefined) return null;
  return (
    <div>
      <RekeyButton name={name} needsKey={key !== undefined} />
    </div>
  );
}

export const RekeyButton = (props: RekeyProps) => (
  <DialogButton text="Re-encrypt">{(onClose) => <RekeyDialog {...props} onClose={onClose} />}</DialogButton>
);

function RekeyDialog({ name, needsKey, onClose }: RekeyProps & DialogProps) {
  const [key, setKey] = useState<string>();
  const [progress, setProgress] = useState('');
  const running = useRef<AbortController>(undefined);
  useEffect(() => () => running.current?.abort(), []);

  async function run(): Promise<void> {
    running.current = new AbortController();
    const result = await runRekey(pagesOf(name, key, running.current.signal), setProgress);
    (isComplete(result) ? notify : warn)(rekeyLines(result).join(' '));
  }

  const words = key === undefined ? 'key rekey' : `key rekey --key ${quote(key)}`;
  return (
    <ActionModal
      title={`Re-encrypt ${name}`}
      submitText="Re-encrypt"
      disabled={key === '' || (needsKey && key === undefined)}
      command={lockholmCommand(words, name)}
      onSubmit={run}
      onClose={onClose}
    >
      <div>
        The server encrypts every version again, and keeps ids, dates, tags and locks. If a whole bucket moves
        to a key, that becomes its default. Closing this dialog stops the work, and starting again resumes it.
      </div>
      <KeyField
        defaultLabel={
          needsKey ? 'Choose the new key' : 'The newest key material of each version’s current key'
        }
        value={key}
        onChange={setKey}
      />
      {key && KEY_ARN.test(key) && <Preview name={name} keyArn={key} />}
      <div role="status">{progress}</div>
    </ActionModal>
  );
}

/**
 * Shows who would lose access under the new key, and who would become more able to read the data, according
 * to the custody report.
 */
function Preview({ name, keyArn }: { readonly name: string; readonly keyArn: string }) {
  const { data, error } = useCustody('PreviewRekey', previewRequest(name, keyArn));
  if (error)
    return (
      <Alert type="warning" header="Who would lose or gain access could not be checked">
        <Prose>{error.message}</Prose>
      </Alert>
    );
  if (data === undefined) return <Loading />;
  return (
    <>
      {data.Advice && (
        <Alert type="info">
          <Prose>{data.Advice}</Prose>
        </Alert>
      )}
      {needsConsent(data) && (
        <Alert type="warning" header="This key changes who has access">
          {previewLines(data).map((line) => (
            <div key={line}>{line}</div>
          ))}
          {data.Steps.length > 0 && <div>This dialog’s command prints the steps that keep their access.</div>}
        </Alert>
      )}
    </>
  );
}

/** Returns the function that re-encrypts one page of object versions. */
const pagesOf =
  (name: string, key: string | undefined, signal: AbortSignal): RequestPage =>
  async (marker) => {
    const { bucket, query } = rekeyRequest(name, key);
    const { xml } = await s3({ method: 'POST', bucket, query: { ...query, marker } }, { signal });
    const textOf = (element: Element | undefined) => (child: string) => childText(element, child);
    return { text: textOf(xml), left: children(xml, 'Left').map(textOf) };
  };
