/** The home page's numbers of keys, buckets and volumes, and the first steps for an account that has none. */
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import { useQuery } from '@tanstack/react-query';
import { ec2 } from '../api/ec2.ts';
import { kms } from '../api/kms.ts';
import type { ListPage } from '../api/queries.ts';
import { children, childText, s3 } from '../api/s3.ts';
import { useRegion } from '../api/session.ts';
import { Details } from '../components/details.tsx';
import { Link } from '../components/link.tsx';
import { LoadedCell } from '../components/state.tsx';

/** Only one page of each listing is counted, so that the cost does not grow with the account. */
const PAGE_SIZE = 1000;

/** Loads a count as text, such as `12` or `1,000+`. */
const useCount = (
  name: string,
  path: string,
  loadPage: (signal: AbortSignal) => Promise<ListPage<unknown>>,
) => ({
  name,
  path,
  query: useQuery({
    queryKey: ['count', name],
    async queryFn({ signal }) {
      const { items = [], next } = await loadPage(signal);
      return `${items.length.toLocaleString('en')}${next ? '+' : ''}`;
    },
  }),
});

export function useCounts() {
  const region = useRegion();
  return [
    useCount('Keys', '/keys', async (signal) => {
      const page = await kms.call('ListKeys', { Limit: PAGE_SIZE }, { signal });
      return { items: page.Keys, next: page.NextMarker };
    }),
    useCount('Buckets', '/buckets', async (signal) => {
      const query = { 'bucket-region': region, 'max-buckets': String(PAGE_SIZE) };
      const { xml } = await s3({ method: 'GET', query }, { signal });
      return { items: children(xml, 'Buckets', 'Bucket'), next: childText(xml, 'ContinuationToken') };
    }),
    useCount('Volumes', '/volumes', async (signal) => {
      const page = await ec2.call('DescribeVolumes', { MaxResults: PAGE_SIZE }, { signal });
      return { items: page.Volumes, next: page.NextToken };
    }),
  ];
}

export const ResourceCounts = ({ counts }: { readonly counts: ReturnType<typeof useCounts> }) => (
  <Details
    title="Resources"
    description={`In ${useRegion()}. The keys include AWS managed keys.`}
    items={Object.fromEntries(
      counts.map(({ name, path, query }) => [
        name,
        <LoadedCell key={name} query={query}>
          {(count) => (
            <Link variant="awsui-value-large" to={path} ariaLabel={`${name}: ${count}`}>
              {count}
            </Link>
          )}
        </LoadedCell>,
      ]),
    )}
  />
);

const steps = [
  ['/custody/options', 'Choose an encryption option', 'The options differ in who could read your data.'],
  ['/keys/create', 'Create a key', 'You decide who may use it.'],
  ['/buckets/_create', 'Create a bucket', 'Select the key, and upload a file.'],
] as const;

export const FirstSteps = () => (
  <Container
    header={
      <Header description={`You have no keys, buckets or volumes in ${useRegion()}.`}>First steps</Header>
    }
  >
    <ol>
      {steps.map(([path, title, text]) => (
        <li key={path}>
          <Link variant="primary" to={path}>
            {title}
          </Link>
          . {text}
        </li>
      ))}
    </ol>
  </Container>
);
