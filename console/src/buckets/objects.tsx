/**
 * The table of a bucket's objects or versions, browsed folder by folder. The URL stores the prefix and the
 * view.
 */
import Box from '@cloudscape-design/components/box';
import Button from '@cloudscape-design/components/button';
import Input from '@cloudscape-design/components/input';
import SpaceBetween from '@cloudscape-design/components/space-between';
import Toggle from '@cloudscape-design/components/toggle';
import { useState } from 'react';
import { Navigate, useNavigate, useSearchParams } from 'react-router';
import { isAccessDenied } from '../api/error.ts';
import { useList } from '../api/queries.ts';
import { custodyColumn } from '../components/custody-link.tsx';
import { keyLabel, keyText } from '../components/key-text.ts';
import { Link } from '../components/link.tsx';
import { type Column, ResourceTable } from '../components/resource-table.tsx';
import { sizeText } from '../components/size.ts';
import { timeColumn } from '../components/time.tsx';
import { type Entry, listObjectOfKey, listObjects, listVersions, listVersionsOfKey } from './listing.ts';
import { entryText } from './names.tsx';
import { ObjectActions, VersionActions } from './object-actions.tsx';
import { ObjectEncryption } from './object-encryption.tsx';
import { useRecount } from './other-keys.tsx';

const PAGE_SIZE = 1000;

/**
 * The views of the table. `history` shows the versions of the one key that equals the prefix. `object` takes
 * its place for a user who may not list versions.
 */
const views = {
  objects: { list: listObjects, hasVersions: false, isOneKey: false },
  versions: { list: listVersions, hasVersions: true, isOneKey: false },
  history: { list: listVersionsOfKey, hasVersions: true, isOneKey: true },
  object: { list: listObjectOfKey, hasVersions: false, isOneKey: true },
};
type View = keyof typeof views;

const parseView = (text: string | null): View =>
  text !== null && Object.hasOwn(views, text) ? (text as View) : 'objects';
const folderOf = (prefix: string): string => prefix.slice(0, prefix.lastIndexOf('/') + 1);
const pathTo = (bucket: string, prefix: string, view: View): string =>
  `/buckets/${bucket}?${new URLSearchParams({ prefix, ...(view !== 'objects' && { view }) })}`;

const versionColumn: Column<Entry> = {
  header: 'Version',
  cell: (entry) =>
    'versionId' in entry ? (
      <div className="no-wrap">
        {entry.isLatest ? 'Current' : 'Earlier'} {entry.kind === 'marker' ? 'delete marker' : 'version'}
        <Box variant="small" display="block">
          {entry.versionId}
        </Box>
      </div>
    ) : (
      '-'
    ),
};

function columnsOf(bucket: string, folder: string, view: View): Column<Entry>[] {
  const { hasVersions, isOneKey } = views[view];
  const nameOf = ({ key }: Entry) => keyLabel(key.slice(folder.length)) || '(this folder)';
  const custody = custodyColumn<Entry>(({ key, kind }) =>
    kind === 'folder' ? undefined : `s3://${bucket}/${key}`,
  );
  return [
    {
      header: 'Name',
      value: ({ key }) => key,
      cell: (entry) =>
        isOneKey ? (
          nameOf(entry)
        ) : (
          <Link to={pathTo(bucket, entry.key, entry.kind === 'folder' ? view : 'history')}>
            {nameOf(entry)}
          </Link>
        ),
    },
    ...(hasVersions ? [versionColumn] : []),
    {
      header: 'Encryption',
      cell: (entry) => ('size' in entry ? <ObjectEncryption bucket={bucket} object={entry} /> : '-'),
    },
    {
      header: 'Size',
      value: (entry) => ('size' in entry ? entry.size : undefined),
      cell: (entry) => ('size' in entry ? <span className="no-wrap">{sizeText(entry.size)}</span> : '-'),
    },
    timeColumn<Entry>('Modified', (entry) => (entry.kind === 'folder' ? undefined : entry.modified)),
    ...(hasVersions ? [] : [custody]),
  ];
}

function placeText(prefix: string, view: View): string {
  if (view === 'object') return 'Earlier versions are shown only with the permission s3:ListBucketVersions.';
  return view === 'history' ? `Of ${keyText(prefix)}` : `In ${keyText(folderOf(prefix))}`;
}

function emptyText(prefix: string, view: View): string {
  const noun = views[view].hasVersions ? 'versions' : 'current objects';
  if (prefix === '') return `This bucket has no ${noun}.`;
  if (view === 'history') return 'This object has no versions.';
  if (view === 'object') return 'No current object has this name.';
  return prefix.endsWith('/') ? `This folder has no ${noun}.` : 'No object has this prefix.';
}

export function Objects({ bucket }: { readonly bucket: string }) {
  const navigate = useNavigate();
  const [search] = useSearchParams();
  const prefix = search.get('prefix') ?? '';
  const view = parseView(search.get('view'));
  const folder = folderOf(prefix);
  const { hasVersions, isOneKey } = views[view];
  const isFolderItself = (entry: Entry) =>
    entry.kind === 'object' && entry.key === folder && entry.size === 0;
  const list = useList(
    ['s3', view, bucket, prefix],
    async (marker, signal) => {
      const { items, next } = await views[view].list({ bucket, prefix, delimiter: '/' }, marker, signal);
      return { items: items?.filter((entry) => !isFolderItself(entry)), next };
    },
    { limit: PAGE_SIZE, gcTime: 0 },
  );
  useRecount(list.items);
  if (view === 'history' && isAccessDenied(list.error))
    return <Navigate replace to={pathTo(bucket, prefix, 'object')} />;
  const parent = isOneKey
    ? pathTo(bucket, folder, 'objects')
    : pathTo(bucket, folderOf(folder.slice(0, -1)), view);
  return (
    <SpaceBetween size="s">
      <Toggle
        checked={hasVersions}
        onChange={({ detail }) =>
          void navigate(pathTo(bucket, isOneKey ? folder : prefix, detail.checked ? 'versions' : 'objects'))
        }
      >
        Show versions
      </Toggle>
      <ResourceTable
        key={`${view}/${folder}`}
        title={hasVersions ? 'Versions' : 'Objects'}
        description={
          (isOneKey || folder !== '') && (
            <>
              {placeText(prefix, view)}{' '}
              <Link variant="primary" fontSize="inherit" to={parent}>
                Up one level
              </Link>
            </>
          )
        }
        list={list}
        idOf={(entry) => entryText(entry, keyLabel)}
        selectionType="multi"
        filter={
          !isOneKey && (
            <PrefixFilter
              applied={prefix.slice(folder.length)}
              placeholder={folder === '' ? 'Find objects by prefix' : 'Find objects in this folder by prefix'}
              onApply={(typed) => void navigate(pathTo(bucket, folder + typed, view))}
            />
          )
        }
        columns={columnsOf(bucket, folder, view)}
        actions={(selected) =>
          hasVersions ? (
            <VersionActions bucket={bucket} selected={selected} />
          ) : (
            <ObjectActions bucket={bucket} selected={selected} folder={folder} />
          )
        }
        empty={emptyText(prefix, view)}
      />
    </SpaceBetween>
  );
}

interface PrefixFilterProps {
  /** The part of the prefix that follows the open folder. */
  readonly applied: string;
  readonly placeholder: string;
  readonly onApply: (text: string) => void;
}

function PrefixFilter({ applied, placeholder, onApply }: PrefixFilterProps) {
  const [draft, setDraft] = useState({ applied, text: applied });
  // The search also changes with the browser's Back button.
  if (draft.applied !== applied) setDraft({ applied, text: applied });
  return (
    <form
      className="search-form"
      onSubmit={(event) => {
        event.preventDefault();
        onApply(draft.text);
      }}
    >
      <Input
        type="search"
        ariaLabel="Find objects by prefix"
        clearAriaLabel="Clear the search"
        placeholder={placeholder}
        value={draft.text}
        onChange={({ detail: { value } }) => {
          setDraft({ applied, text: value });
          if (value === '' && applied !== '') onApply('');
        }}
      />
      <Button>Find</Button>
    </form>
  );
}
