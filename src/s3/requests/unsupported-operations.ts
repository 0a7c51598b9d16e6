/**
 * The S3 operations that Lockholm does not implement, so that the NotImplemented error can name the
 * operation.
 */
import type { RequestTarget } from '../operations/shared/request.ts';

/** The operation names, by the query parameter that selects them and then by HTTP method. */
const operations: Readonly<Record<string, Readonly<Record<string, string>>>> = {
  abac: { PUT: 'PutBucketAbac' },
  annotation: {
    PUT: 'PutObjectAnnotation',
    DELETE: 'DeleteObjectAnnotation',
  },
  'default-storage-class': { PUT: 'PutBucketDefaultStorageClass' },
  inventory: { PUT: 'PutBucketInventoryConfiguration', DELETE: 'DeleteBucketInventoryConfiguration' },
  metadataAnnotationTable: { PUT: 'UpdateBucketMetadataAnnotationTableConfiguration' },
  metadataConfiguration: {
    POST: 'CreateBucketMetadataConfiguration',
    DELETE: 'DeleteBucketMetadataConfiguration',
  },
  metadataInventoryTable: { PUT: 'UpdateBucketMetadataInventoryTableConfiguration' },
  metadataJournalTable: { PUT: 'UpdateBucketMetadataJournalTableConfiguration' },
  metadataTable: {
    POST: 'CreateBucketMetadataTableConfiguration',
    DELETE: 'DeleteBucketMetadataTableConfiguration',
  },
  renameObject: { PUT: 'RenameObject' },
  restore: { POST: 'RestoreObject' },
  select: { POST: 'SelectObjectContent' },
  session: { GET: 'CreateSession' },
  torrent: { GET: 'GetObjectTorrent' },
};

/** Returns the name of the unsupported operation that a request asks for, if there is one. */
export const unsupportedOperation = (method: string, query: RequestTarget['query']): string | undefined =>
  Object.entries(operations).find(([marker, names]) => query.has(marker) && method in names)?.[1][method];
