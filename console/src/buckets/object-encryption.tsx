/** Reads and shows how an object is encrypted. A listing does not say, so it takes a call of HeadObject. */
import { useQuery } from '@tanstack/react-query';
import { ApiError, isAccessDenied } from '../api/error.ts';
import { s3, UnaddressableKeyError } from '../api/s3.ts';
import { LoadedCell } from '../components/state.tsx';
import { EncryptionKey } from './encryption.tsx';
import { type CurrentObject, type Version, versionIdOf } from './listing.ts';

/** Returns an object's encryption and storage class. The server decrypts no content for this. */
export async function headObject(bucket: string, object: CurrentObject | Version, signal: AbortSignal) {
  try {
    const query = { versionId: versionIdOf(object) };
    const { headers } = await s3({ method: 'HEAD', bucket, key: object.key, query }, { signal });
    return {
      algorithm: headers.get('x-amz-server-side-encryption') ?? '',
      key: headers.get('x-amz-server-side-encryption-aws-kms-key-id') ?? undefined,
      hasBucketKey: headers.get('x-amz-server-side-encryption-bucket-key-enabled') === 'true',
      storageClass: headers.get('x-amz-storage-class') ?? undefined,
    };
  } catch (error) {
    // Status 400 probably means SSE-C: S3 refuses HeadObject without the customer's key, and the response has
    // no body with the reason.
    if (error instanceof ApiError && error.status === 400) return 'SSE-C' as const;
    throw error;
  }
}

export const useObjectHead = (bucket: string, object: CurrentObject | Version) =>
  useQuery({
    queryKey: ['s3', 'HeadObject', bucket, object],
    queryFn: ({ signal }) => headObject(bucket, object, signal),
  });

export function ObjectEncryption({
  bucket,
  object,
}: {
  readonly bucket: string;
  readonly object: CurrentObject | Version;
}) {
  const query = useObjectHead(bucket, object);
  if (query.error instanceof UnaddressableKeyError) return 'Not shown: a browser cannot address this key';
  if (isAccessDenied(query.error)) return 'Not shown: needs permission to read the object';
  return (
    <LoadedCell query={query}>
      {(head) =>
        head === 'SSE-C' ? 'Not shown: probably a customer-provided key (SSE-C)' : <EncryptionKey of={head} />
      }
    </LoadedCell>
  );
}
