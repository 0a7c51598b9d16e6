/** Re-encrypts the versions of a bucket, as `lockholm key rekey` does. */
import { useEffect, useRef, useState } from 'react';
import {
  isComplete,
  type RequestPage,
  rekeyLines,
  rekeyRequest,
  runRekey,
} from '../../../src/base/aws/rekey.ts';
import { lockholmCommand, quote } from '../api/command.ts';
import { children, childText, s3 } from '../api/s3.ts';
import { DialogButton, type DialogProps } from '../components/dialogs.tsx';
import { ActionModal } from '../components/form.tsx';
import { notify, warn } from '../components/notifications.tsx';
import { KeyField } from '../keys/key-field.tsx';

interface RekeyProps {
  /** A bucket, or a folder or object in it. */
  readonly name: string;
  /** Whether the data must move to another key. */
  readonly needsKey: boolean;
}

/** Offers to carry out a step of the custody report's advice, if that is a rekey with an unquoted name. */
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
        defaultLabel={needsKey ? 'Choose the new key' : 'The newest material of each version’s own key'}
        value={key}
        onChange={setKey}
      />
      <div role="status">{progress}</div>
    </ActionModal>
  );
}

const pagesOf =
  (name: string, key: string | undefined, signal: AbortSignal): RequestPage =>
  async (marker) => {
    const { bucket, query } = rekeyRequest(name, key);
    const { xml } = await s3({ method: 'POST', bucket, query: { ...query, marker } }, { signal });
    const textOf = (element: Element | undefined) => (child: string) => childText(element, child);
    return { text: textOf(xml), left: children(xml, 'Left').map(textOf) };
  };
