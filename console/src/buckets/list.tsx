/** The page that lists the S3 buckets of the selected Region, with their default encryption. */

import { useList } from '../api/queries.ts';
import { children, childText, s3 } from '../api/s3.ts';
import { useRegion } from '../api/session.ts';
import { custodyColumn } from '../components/custody-link.tsx';
import { Link, LinkButton } from '../components/link.tsx';
import { Page } from '../components/page.tsx';
import { type Column, ResourceTable } from '../components/resource-table.tsx';
import { LoadedCell } from '../components/state.tsx';
import { timeColumn } from '../components/time.tsx';
import { EncryptionKey, useEncryption } from './encryption.tsx';

interface Bucket {
  readonly name: string;
  readonly created: number;
}

const DefaultKey = ({ bucket }: { readonly bucket: string }) => (
  <LoadedCell query={useEncryption(bucket)}>{(encryption) => <EncryptionKey of={encryption} />}</LoadedCell>
);

const columns: readonly Column<Bucket>[] = [
  {
    header: 'Name',
    value: ({ name }) => name,
    cell: ({ name }) => <Link to={`/buckets/${name}`}>{name}</Link>,
  },
  { header: 'Default encryption', cell: ({ name }) => <DefaultKey bucket={name} /> },
  timeColumn('Created', ({ created }) => created),
  custodyColumn(({ name }) => `s3://${name}`),
];

export function BucketsPage() {
  const region = useRegion();
  const list = useList(['s3', 'ListBuckets'], async (token, signal) => {
    const query = { 'bucket-region': region, 'max-buckets': '1000', 'continuation-token': token };
    const { xml } = await s3({ method: 'GET', query }, { signal });
    const items = children(xml, 'Buckets', 'Bucket').map((each) => ({
      name: childText(each, 'Name') ?? '',
      created: Date.parse(childText(each, 'CreationDate') ?? ''),
    }));
    return { items, next: childText(xml, 'ContinuationToken') };
  });
  return (
    <Page
      title="Buckets"
      description={`The buckets of ${region}. Every object is encrypted; you choose the key.`}
      actions={
        <LinkButton variant="primary" to="/buckets/_create">
          Create bucket
        </LinkButton>
      }
    >
      <ResourceTable
        title="Buckets"
        list={list}
        idOf={({ name }) => name}
        columns={columns}
        empty="You have no buckets in this Region."
      />
    </Page>
  );
}
