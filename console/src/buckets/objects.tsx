/**
 * The table of a bucket's current objects, browsed folder by folder. The current prefix is stored in the URL.
 */
import Button from '@cloudscape-design/components/button';
import Input from '@cloudscape-design/components/input';
import { useQuery } from '@tanstack/react-query';
import { useState } from 'react';
import { useSearchParams } from 'react-router';
import { ApiError } from '../api/error.ts';
import { type ListPage, useList } from '../api/queries.ts';
import { children, childText, s3 } from '../api/s3.ts';
import { custodyColumn } from '../components/custody-link.tsx';
import { Actions } from '../components/details.tsx';
import { DialogButton } from '../components/dialogs.tsx';
import { Link } from '../components/link.tsx';
import { ResourceTable } from '../components/resource-table.tsx';
import { sizeText } from '../components/size.ts';
import { LoadedCell } from '../components/state.tsx';
import { timeColumn } from '../components/time.tsx';
import { EncryptionKey } from './encryption.tsx';
import { DownloadDialog, UploadDialog } from './transfer-dialogs.tsx';

interface Entry {
  readonly key: string;
  readonly isFolder: boolean;
  readonly size?: number;
  readonly modified?: number;
}

const PAGE_SIZE = 1000;

/**
 * Returns one page of objects and folders. Object keys are requested URL-encoded, because XML cannot
 * represent every character.
 */
async function listObjects(
  bucket: string,
  prefix: string,
  token: string | undefined,
  signal: AbortSignal,
): Promise<ListPage<Entry>> {
  const query = {
    'list-type': '2',
    'encoding-type': 'url',
    delimiter: '/',
    prefix,
    'continuation-token': token,
  };
  const { xml } = await s3({ method: 'GET', bucket, query }, { signal });
  const decode = (text = '') => decodeURIComponent(text.replaceAll('+', ' '));
  const folders = children(xml, 'CommonPrefixes').map((each) => ({
    key: decode(childText(each, 'Prefix')),
    isFolder: true,
  }));
  const objects = children(xml, 'Contents').map((each) => ({
    key: decode(childText(each, 'Key')),
    isFolder: false,
    size: Number(childText(each, 'Size')),
    modified: Date.parse(childText(each, 'LastModified') ?? ''),
  }));
  return { items: [...folders, ...objects], next: childText(xml, 'NextContinuationToken') };
}

/**
 * Shows an object's encryption key. A listing does not include it, so each visible row calls HeadObject,
 * which decrypts nothing.
 */
function ObjectKey({ bucket, name }: { readonly bucket: string; readonly name: string }) {
  const query = useQuery({
    queryKey: ['s3', 'HeadObject', bucket, name],
    async queryFn({ signal }) {
      const { headers } = await s3({ method: 'HEAD', bucket, key: name }, { signal });
      return {
        algorithm: headers.get('x-amz-server-side-encryption') ?? '',
        key: headers.get('x-amz-server-side-encryption-aws-kms-key-id') ?? undefined,
      };
    },
  });
  // Status 400 probably means SSE-C: S3 refuses HeadObject without the customer's key, and the response has
  // no body with the reason.
  if (query.error instanceof ApiError && query.error.status === 400)
    return 'Not shown: probably a customer-provided key (SSE-C)';
  return <LoadedCell query={query}>{(encryption) => <EncryptionKey of={encryption} />}</LoadedCell>;
}

const folderOf = (prefix: string): string => prefix.slice(0, prefix.lastIndexOf('/') + 1);

export function Objects({ bucket }: { readonly bucket: string }) {
  const [search, setSearch] = useSearchParams();
  const prefix = search.get('prefix') ?? '';
  const folder = folderOf(prefix);
  const list = useList(
    ['s3', 'ListObjectsV2', bucket, prefix],
    (token, signal) => listObjects(bucket, prefix, token, signal),
    { limit: PAGE_SIZE },
  );
  const pathTo = (key: string) => `/buckets/${bucket}?${new URLSearchParams({ prefix: key })}`;
  const nameOf = ({ key }: Entry) => key.slice(folder.length) || '/';
  return (
    <ResourceTable
      key={`${bucket}/${folder}`}
      title="Objects"
      description={
        folder !== '' && (
          <>
            In {folder}{' '}
            <Link variant="primary" fontSize="inherit" to={pathTo(folderOf(folder.slice(0, -1)))}>
              Up one level
            </Link>
          </>
        )
      }
      list={list}
      idOf={({ key }) => key}
      selectionType="single"
      filter={<PrefixFilter prefix={prefix} onApply={(typed) => setSearch({ prefix: typed })} />}
      columns={[
        {
          header: 'Name',
          value: nameOf,
          cell: (entry) =>
            entry.isFolder ? <Link to={pathTo(entry.key)}>{nameOf(entry)}</Link> : nameOf(entry),
        },
        {
          header: 'Encryption',
          cell: ({ key, isFolder }) => (isFolder ? '-' : <ObjectKey bucket={bucket} name={key} />),
        },
        {
          header: 'Size',
          value: ({ size }) => size,
          cell: ({ size }) => (size === undefined ? '-' : sizeText(size)),
        },
        timeColumn<Entry>('Modified', ({ modified }) => modified),
        custodyColumn<Entry>(({ key, isFolder }) => (isFolder ? undefined : `s3://${bucket}/${key}`)),
      ]}
      actions={([entry]) => (
        <Actions>
          <DialogButton text="Download" disabled={entry?.isFolder ?? true}>
            {(onClose) =>
              entry && (
                <DownloadDialog
                  object={{ bucket, key: entry.key }}
                  size={entry.size ?? 0}
                  onClose={onClose}
                />
              )
            }
          </DialogButton>
          <DialogButton text="Upload">
            {(onClose) => <UploadDialog bucket={bucket} folder={folder} onClose={onClose} />}
          </DialogButton>
        </Actions>
      )}
      empty={prefix === '' ? 'This bucket has no current objects.' : 'No object has this prefix.'}
    />
  );
}

function PrefixFilter({
  prefix,
  onApply,
}: {
  readonly prefix: string;
  readonly onApply: (prefix: string) => void;
}) {
  const [draft, setDraft] = useState({ prefix, text: prefix });
  const text = draft.prefix === prefix ? draft.text : prefix;
  return (
    <form
      className="search-form"
      onSubmit={(event) => {
        event.preventDefault();
        onApply(text);
      }}
    >
      <Input
        type="search"
        ariaLabel="Find objects by prefix"
        placeholder="Find objects by prefix"
        value={text}
        onChange={({ detail }) => setDraft({ prefix, text: detail.value })}
      />
      <Button>Find</Button>
    </form>
  );
}
