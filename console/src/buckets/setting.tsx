/**
 * Loads and frames one setting of a bucket. Each setting loads alone, because each needs its own permission.
 */
import Container from '@cloudscape-design/components/container';
import Header from '@cloudscape-design/components/header';
import { type UseQueryResult, useQuery } from '@tanstack/react-query';
import type { ReactNode } from 'react';
import { hasCode } from '../api/error.ts';
import { type S3Response, s3 } from '../api/s3.ts';
import { Loaded } from '../components/loaded.tsx';

export interface BucketProps {
  readonly bucket: string;
}

/** For each subresource, the error codes which mean that the bucket has no such setting. */
const absenceCodes = {
  lifecycle: ['NoSuchLifecycleConfiguration'],
  'object-lock': ['ObjectLockConfigurationNotFoundError'],
  policy: ['NoSuchBucketPolicy'],
  publicAccessBlock: ['NoSuchPublicAccessBlockConfiguration'],
  versioning: [],
};
type SettingName = keyof typeof absenceCodes;
type SettingDocument = Partial<S3Response>;

/** Returns the response with a setting, or an empty object if the bucket has no such setting. */
export const getSetting = (
  bucket: string,
  name: SettingName,
  signal?: AbortSignal,
): Promise<SettingDocument> =>
  s3({ method: 'GET', bucket, query: { [name]: '' } }, { signal }).catch((error: unknown) => {
    if (hasCode(error, ...absenceCodes[name])) return {};
    throw error;
  });

export const useSetting = <Value,>(
  bucket: string,
  name: SettingName,
  parse: (document: SettingDocument) => Value,
) =>
  useQuery({
    queryKey: ['s3', name, bucket],
    queryFn: ({ signal }) => getSetting(bucket, name, signal).then(parse),
  });

interface SettingProps<Value> {
  readonly title: string;
  readonly description: string;
  readonly query: UseQueryResult<Value>;
  readonly actions?: (value: Value) => ReactNode;
  readonly children: (value: Value) => ReactNode;
}

/** The panel of a setting. It keeps its heading if the setting cannot be read. */
export const Setting = <Value,>({ title, description, query, actions, children }: SettingProps<Value>) => (
  <Container
    header={
      <Header description={description} actions={query.data !== undefined && actions?.(query.data)}>
        {title}
      </Header>
    }
  >
    <Loaded query={query}>{children}</Loaded>
  </Container>
);
