/** Measures what clients send: TLS, and the 8 MiB into which the AWS CLI and boto3 split large files. */
import { lockholm } from '../contenders/lockholm.ts';
import { minioWithSseS3 } from '../contenders/minio.ts';
import { plainFiles } from '../contenders/plain-files.ts';
import { seaweedFsWithSseS3 } from '../contenders/seaweedfs.ts';
import { withTls } from '../contenders/tls.ts';
import type { Group } from './group.ts';
import {
  lockholmBuckets,
  make,
  otherBucket,
  plainBucket,
  type Size,
  SSE_S3_HEADERS,
  trialsOf,
} from './s3.ts';

const OURS = ['sse-s3-tls', 'sse-kms-tls'] as const;

const sizes: readonly Size[] = [
  { name: 'small', pieceBytes: 4 * 1024, pieces: 1, objects: 64 },
  { name: 'medium', pieceBytes: 8 * 2 ** 20, pieces: 1, objects: 16 },
];

const yardstick = withTls(plainFiles, ({ cert, key }) => ({ env: { TLS_CERT: cert, TLS_KEY: key } }));
const ours = withTls(lockholm, ({ cert, key }) => ({ args: [`--tls-cert=${cert}`, `--tls-key=${key}`] }));
export const minioWithTls = withTls(minioWithSseS3, ({ folder }) => ({ args: ['--certs-dir', folder] }));
export const seaweedFsWithTls = withTls(seaweedFsWithSseS3, ({ cert, key }) => ({
  args: [`-s3.cert.file=${cert}`, `-s3.key.file=${key}`],
}));
const peers = [minioWithTls, seaweedFsWithTls];

export const s3Tls: Group = {
  name: 's3-tls',
  yardstick: yardstick.name,
  contenders: [...OURS, ...peers.map(({ name }) => name)],
  ours: OURS,
  operations: ['PutObject', 'GetObject'],
  async prepare(bench) {
    const wanted = sizes.filter(({ name }) => bench.options.sizes.includes(name));
    const buckets = [await plainBucket(yardstick, bench), ...(await lockholmBuckets(ours, OURS, bench))];
    for (const peer of peers.filter(({ name }) => bench.wants(name))) {
      const bucket = await otherBucket(peer, bench, SSE_S3_HEADERS);
      if (bucket !== undefined) buckets.push(bucket);
    }
    for (const bucket of buckets) await make(bucket, wanted);
    return wanted.flatMap((size) => trialsOf(buckets, size, bench));
  },
};
