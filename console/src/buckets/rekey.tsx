/** The dialog that re-encrypts the object versions in a bucket, as `lockholm key rekey` does. */
import Checkbox from '@cloudscape-design/components/checkbox';
import SpaceBetween from '@cloudscape-design/components/space-between';
import { useEffect, useRef, useState } from 'react';
import {
  isComplete,
  keyText as keyName,
  leftLines,
  type RekeyResult,
  type RequestPage,
  rekeyLines,
  rekeyRequest,
  runRekey,
  SSE_S3,
} from '../../../src/base/aws/rekey.ts';
import { lockholmCommand, quote } from '../api/command.ts';
import { kms } from '../api/kms.ts';
import { lockholm, type ObjectsUnderKey } from '../api/lockholm.ts';
import { children, childText, s3 } from '../api/s3.ts';
import { DialogButton, type DialogProps, staleError, useOpenedWith } from '../components/dialogs.tsx';
import { ActionModal } from '../components/form.tsx';
import { keyText } from '../components/key-text.ts';
import { notify, warn } from '../components/notifications.tsx';
import { KeyField } from '../keys/key-field.tsx';
import { AccessPreview, useAccessPreview } from './access-preview.tsx';
import { defaultKeyOf, getEncryption } from './encryption.tsx';
import { amountUnder, otherKeys, versionsUnder } from './other-keys.tsx';

interface RekeyProps {
  /** A bucket, or a folder or object in it. */
  readonly name: string;
  /** Whether the data must move to another key. */
  readonly needsKey: boolean;
  /** The key that is selected at first. */
  readonly initialKey?: string | undefined;
  /** The bucket's default key or SSE_S3, as the page shows it. It is selected in place of `initialKey`. */
  readonly bucketKey?: string | undefined;
}

/**
 * Shows a Re-encrypt button next to a step of the custody report's advice, if the step is `lockholm key
 * rekey` with an unquoted name.
 */
export function RekeyStep({ command }: { readonly command: string }) {
  const [, name, key] = /^lockholm key rekey ([\w.:/-]+)(?: --key ([\w/-]+))?$/.exec(command) ?? [];
  if (name === undefined) return null;
  return (
    <div>
      <RekeyButton
        name={name}
        needsKey={key !== undefined}
        initialKey={key === 'NEW_KEY' ? undefined : key}
      />
    </div>
  );
}

/** A re-encryption that has not finished. */
interface Attempt {
  /** Undefined keeps each version's key. */
  readonly key: string | undefined;
  /** The bucket's default key at that time. */
  readonly bucketKey: string | undefined;
}

/**
 * A re-encryption that fails at its start leaves the old default key in place. Until the default changes, the
 * dialog therefore opens with the key of that attempt.
 */
export function RekeyButton({ disabled = false, ...props }: RekeyProps & { readonly disabled?: boolean }) {
  const [unfinished, setUnfinished] = useState<Attempt>();
  return (
    <DialogButton text="Re-encrypt" disabled={disabled}>
      {(onClose) => (
        <RekeyDialog
          {...props}
          unfinished={unfinished?.bucketKey === props.bucketKey ? unfinished : undefined}
          onAttempt={setUnfinished}
          onClose={onClose}
        />
      )}
    </DialogButton>
  );
}

interface RekeyDialogProps extends RekeyProps, DialogProps {
  readonly unfinished: Attempt | undefined;
  /** Receives the attempt when it starts, and undefined when it has finished. */
  readonly onAttempt: (attempt: Attempt | undefined) => void;
}

function RekeyDialog({
  name,
  needsKey,
  initialKey,
  bucketKey,
  unfinished,
  onAttempt,
  onClose,
}: RekeyDialogProps) {
  const seen = useOpenedWith(bucketKey);
  const [key, setKey] = useState(unfinished ? unfinished.key : (seen ?? initialKey));
  const [progress, setProgress] = useState('');
  const preview = useAccessPreview(name, key);
  const running = useRef<AbortController>(undefined);
  useEffect(() => () => running.current?.abort(), []);

  async function run(): Promise<void> {
    running.current = new AbortController();
    const { signal } = running.current;
    // The key becomes the default, so a move to the former default would undo another user's change.
    if (seen !== undefined && key === seen && (defaultKeyOf(await getEncryption(name)) ?? SSE_S3) !== seen)
      throw staleError('The default encryption');
    onAttempt({ key, bucketKey });
    await rekey(name, key, signal, setProgress);
    onAttempt(undefined);
  }

  return (
    <ActionModal
      title={`Re-encrypt ${name}`}
      submitText="Re-encrypt"
      disabled={key === '' || (needsKey && key === undefined) || preview.isLoading}
      command={lockholmCommand(commandWords(key), name)}
      canStop
      onSubmit={run}
      onClose={onClose}
    >
      <div>
        The server encrypts every version again, and keeps ids, dates, tags and locks. If a whole bucket moves
        to a key, that becomes its default. Closing this dialog stops the work, and starting again resumes it.
      </div>
      {seen === SSE_S3 || key === SSE_S3 ? (
        <SseS3Choice value={key} onChange={setKey} />
      ) : (
        <KeyField
          defaultLabel={
            needsKey ? 'Choose the new key' : 'The newest key material of each version’s current key'
          }
          value={key}
          onChange={setKey}
        />
      )}
      <AccessPreview query={preview} header="This key changes who has access" />
      <div role="status">{progress}</div>
    </ActionModal>
  );
}

function commandWords(key: string | undefined): string {
  if (key === undefined) return 'key rekey';
  return key === SSE_S3 ? 'key rekey --sse-s3' : `key rekey --key ${quote(key)}`;
}

/** The choice of key for a bucket whose default is SSE-S3. */
const SseS3Choice = ({
  value,
  onChange,
}: {
  readonly value: string | undefined;
  readonly onChange: (key: string | undefined) => void;
}) => (
  <SpaceBetween size="l">
    <Checkbox
      checked={value === undefined}
      description="Each version then gets the newest material of its key."
      onChange={({ detail }) => onChange(detail.checked ? undefined : SSE_S3)}
    >
      Keep the objects under their current keys
    </Checkbox>
    {value !== undefined && (
      <KeyField
        defaultLabel="SSE-S3: S3 managed key, which no key policy restricts"
        value={value === SSE_S3 ? undefined : value}
        onChange={(key = SSE_S3) => onChange(key)}
      />
    )}
  </SpaceBetween>
);

/**
 * Re-encrypts, and reports the result with what remains. `stop` takes effect between two pages, because the
 * server finishes a page in any case, and the count of what remains must include it.
 */
async function rekey(
  name: string,
  key: string | undefined,
  stop: AbortSignal,
  show: (text: string) => void,
): Promise<void> {
  const { bucket, query } = rekeyRequest(name, key);
  const isWholeBucket = query.prefix === '';
  let done = 0;
  const requestPage: RequestPage = async (marker) => {
    stop.throwIfAborted();
    const { xml } = await s3({ method: 'POST', bucket, query: { ...query, marker } });
    const textOf = (element: Element | undefined) => (child: string) => childText(element, child);
    done += Number(childText(xml, 'Rekeyed')) + Number(childText(xml, 'Unchanged'));
    return { text: textOf(xml), left: children(xml, 'Left').map(textOf) };
  };
  const unchecked = (keys: readonly ObjectsUnderKey[]) =>
    `Versions not checked yet: ${Math.max(0, versionsUnder(keys) - done)}.`;
  const result = await runRekey(requestPage, show).catch(async (error: unknown) => {
    // Until a version is done, the default key may still be the old key, and a count would mislead.
    const rest =
      isWholeBucket && done > 0
        ? await describeKeys(bucket, key ? underOtherKeys : unchecked)
        : `Versions done: ${done}.`;
    const choice = key === undefined ? 'the same choice of key' : await withAlias(keyName(key));
    warn(
      `The re-encryption was stopped before it had finished. ${rest} To continue, choose Re-encrypt again, with ${choice}.`,
    );
    throw error;
  });
  if (done + result.Left.length === 0 && !isWholeBucket) throw new Error(`No object matches ${name}.`);
  if (key !== undefined && isComplete(result) && result.Rekeyed === 0 && result.DefaultKey === undefined)
    return warn(`Nothing was moved. Every version is under ${await withAlias(keyName(key))} already.`);
  // With a key, the result itself lists the versions that are not under it.
  const rest = isWholeBucket && !key ? await describeKeys(bucket, underOtherKeys) : '';
  (isComplete(result) && rest === '' ? notify : warn)(
    [...(await resultLines(result)), rest].join('\n').trim(),
  );
}

/** Returns the summary of a re-encryption, with the failures first. */
async function resultLines({ Left, DefaultKey, ...counts }: RekeyResult): Promise<readonly string[]> {
  const failures = await Promise.all(
    Left.map(async (left) =>
      leftLines({
        ...left,
        Reason: await withAlias(left.Reason),
        Versions: left.Versions.map((each) => ({ ...each, Key: keyText(each.Key) })),
      }),
    ),
  );
  const summary = rekeyLines({
    ...counts,
    Left: [],
    DefaultKey: DefaultKey && (await withAlias(DefaultKey)),
  });
  return [...failures.flat(), ...summary];
}

/** Replaces a key's ARN in a text with an alias, if the key has one that the user may list. */
async function withAlias(text: string): Promise<string> {
  const [KeyId] = /arn:aws:kms:[\w:-]+:key\/[\w-]+/.exec(text) ?? [];
  if (KeyId === undefined) return text;
  const listed = await kms.call('ListAliases', { KeyId, Limit: 1 }).catch(() => undefined);
  return text.replace(KeyId, listed?.Aliases?.[0]?.AliasName ?? KeyId);
}

/** Returns a warning about the data that is not under the default key, or an empty text if there is none. */
function underOtherKeys(keys: readonly ObjectsUnderKey[]): string {
  const others = otherKeys(keys);
  return others.length === 0
    ? ''
    : `Not under the bucket’s default key: ${amountUnder(others)}. Keep their keys enabled.`;
}

const describeKeys = (
  Bucket: string,
  describe: (keys: readonly ObjectsUnderKey[]) => string,
): Promise<string> =>
  lockholm.call('CountObjectsByKey', { Bucket }).then(
    ({ Keys }) => describe(Keys),
    (error: Error) => `Versions under other keys could not be counted. ${error.message}`,
  );
