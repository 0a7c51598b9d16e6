/** The field that chooses files and folders to upload, with the browser's pickers or by dropping them. */
import Button from '@cloudscape-design/components/button';
import FileDropzone from '@cloudscape-design/components/file-dropzone';
import FileInput from '@cloudscape-design/components/file-input';
import FormField from '@cloudscape-design/components/form-field';
import SpaceBetween from '@cloudscape-design/components/space-between';
import TokenGroup from '@cloudscape-design/components/token-group';
import { useEffect, useEffectEvent, useState } from 'react';
import { Actions } from '../components/details.tsx';
import { keyText } from '../components/key-text.ts';
import { Loading } from '../components/loaded.tsx';
import { sizeText } from '../components/size.ts';
import { countText } from './names.tsx';

/** A chosen file or folder. */
interface Source {
  /** A folder's name ends with a slash. */
  readonly name: string;
  /** The name of each file is its path, which begins with the name of the source. */
  readonly files: readonly File[];
}

export const sourceOf = (file: File): Source => ({ name: file.name, files: [file] });
export const sizeOf = (files: readonly File[]): number => files.reduce((sum, { size }) => sum + size, 0);

const withPath = (file: File, path: string): File => new File([file], path, { type: file.type });

/** Returns a dropped file, or all files below a dropped folder. */
async function filesIn(entry: FileSystemEntry): Promise<readonly File[]> {
  if (entry.isFile) {
    const file = await new Promise<File>((...settle) => (entry as FileSystemFileEntry).file(...settle));
    return [withPath(file, entry.fullPath.slice(1))];
  }
  const reader = (entry as FileSystemDirectoryEntry).createReader();
  const found = [];
  // Each call returns only some of the entries, and an empty list marks the end.
  for (;;) {
    const entries = await new Promise<FileSystemEntry[]>((...settle) => reader.readEntries(...settle));
    if (entries.length === 0) return found.flat(2);
    found.push(await Promise.all(entries.map(filesIn)));
  }
}

/** Reads a dropped item. It MUST be called during the event, after which the browser empties the item. */
async function readDropped(item: DataTransferItem): Promise<readonly Source[]> {
  const entry = item.webkitGetAsEntry();
  if (entry?.isDirectory) return [{ name: `${entry.name}/`, files: await filesIn(entry) }];
  const file = item.getAsFile();
  return file === null ? [] : [sourceOf(file)];
}

/** Opens the browser's folder picker, which Cloudscape's file input does not offer. */
function pickFolder(onPick: (source: Source) => void): void {
  const input = Object.assign(document.createElement('input'), { type: 'file', webkitdirectory: true });
  input.addEventListener('change', () => {
    const files = Array.from(input.files ?? [], (file) => withPath(file, file.webkitRelativePath));
    if (files[0]) onPick({ name: `${files[0].name.split('/')[0]}/`, files });
  });
  input.click();
}

/** Receives drops anywhere in the window. The browser would otherwise leave the page to open the file. */
function useDrop(onDrop: (items: readonly DataTransferItem[]) => void): void {
  const receive = useEffectEvent(onDrop);
  useEffect(() => {
    const controller = new AbortController();
    const { signal } = controller;
    addEventListener('dragover', (event) => event.preventDefault(), { signal });
    addEventListener(
      'drop',
      (event) => {
        event.preventDefault();
        receive(Array.from(event.dataTransfer?.items ?? []));
      },
      { signal },
    );
    return () => controller.abort();
  }, []);
}

interface Selection {
  readonly sources: readonly Source[];
  /** Why some of the last additions were left out. */
  readonly problems: readonly string[];
}

/** Adds sources, except those whose files would overwrite the files of an earlier source. */
function withSources({ sources }: Selection, added: readonly Source[]): Selection {
  const kept = [...sources];
  const problems = [];
  const paths = new Set(sources.flatMap(({ files }) => files.map(({ name }) => name)));
  for (const source of added) {
    const repeated = source.files.find(({ name }) => paths.has(name));
    if (source.files.length === 0) problems.push(`${keyText(source.name)} has no files.`);
    else if (repeated)
      problems.push(
        `${keyText(source.name)} was not added, because the list already has a file named ${keyText(repeated.name)}.`,
      );
    else {
      kept.push(source);
      for (const { name } of source.files) paths.add(name);
    }
  }
  return { sources: kept, problems };
}

const NO_FILES: readonly File[] = [];

/** Holds the chosen files and folders. `isReading` is true while a dropped folder is being listed. */
export function useSelection(isUploading: boolean) {
  const [selection, setSelection] = useState<Selection>({ sources: [], problems: [] });
  const [reading, setReading] = useState(0);
  const add = (added: readonly Source[]) => setSelection((before) => withSources(before, added));
  useDrop((items) => {
    if (isUploading) return;
    setReading((count) => count + 1);
    void Promise.all(items.map(readDropped))
      .then(
        (read) => add(read.flat()),
        (error: Error) =>
          setSelection((before) => ({ ...before, problems: [`Nothing was added. ${error.message}`] })),
      )
      .finally(() => setReading((count) => count - 1));
  });
  const replace = (sources: readonly Source[]) => setSelection({ sources, problems: [] });
  return { ...selection, isReading: reading > 0, add, replace };
}

export const UploadField = ({
  description,
  selection: { sources, problems, isReading, add, replace },
}: {
  readonly description: string;
  readonly selection: ReturnType<typeof useSelection>;
}) => (
  <SpaceBetween size="xs">
    <FormField stretch label="Files" description={description} warningText={problems.join(' ')}>
      {/* `useSelection` receives the drop, because this component cannot read folders. */}
      <FileDropzone onChange={() => undefined}>
        <SpaceBetween size="xs" alignItems="center">
          {isReading ? <Loading /> : <div>Drop files and folders here</div>}
          <Actions>
            <FileInput multiple value={NO_FILES} onChange={({ detail }) => add(detail.value.map(sourceOf))}>
              Choose files
            </FileInput>
            <Button iconName="folder" formAction="none" onClick={() => pickFolder((folder) => add([folder]))}>
              Choose folder
            </Button>
          </Actions>
        </SpaceBetween>
      </FileDropzone>
    </FormField>
    <TokenGroup
      alignment="vertical"
      limit={5}
      items={sources.map(({ name, files }) => ({
        label: keyText(name),
        description: `${name.endsWith('/') ? `${countText(files.length, 'file')}, ` : ''}${sizeText(sizeOf(files))}`,
        dismissLabel: `Remove ${keyText(name)}`,
      }))}
      onDismiss={({ detail }) => replace(sources.toSpliced(detail.itemIndex, 1))}
    />
  </SpaceBetween>
);
