import { randomBytes } from 'node:crypto';
import { runToEnd } from '../harness/child.ts';
import type { Contender } from '../harness/contender.ts';

/** MinIO rejects a secret as short as the one in `anyCredentials`. */
const credentials = { accessKeyId: 'bench', secretAccessKey: 'bench-secret' };

export const minio: Contender = {
  // The name is also used for the bucket, and MinIO reserves the bucket name `minio`.
  name: 'minio-server',
  about: 'MinIO (`minio` in PATH): checks signatures, keeps objects unencrypted',
  install: () => runToEnd('minio', ['--version']),
  command: (port, folder) => ({
    program: 'minio',
    args: ['server', folder, '--address', `127.0.0.1:${port}`],
    env: {
      MINIO_ROOT_USER: credentials.accessKeyId,
      MINIO_ROOT_PASSWORD: credentials.secretAccessKey,
      MINIO_BROWSER: 'off',
      MINIO_UPDATE: 'off',
    },
  }),
  readyPath: '/minio/health/live',
  credentials: () => credentials,
};

/**
 * The closest peer to Lockholm's SSE-S3. Its root key is in its own process, so it makes no call to a key
 * service.
 */
export const minioWithSseS3: Contender = {
  ...minio,
  name: 'minio-sse-s3',
  about: 'MinIO (`minio` in PATH): checks signatures, encrypts every object with SSE-S3 under a built-in key',
  command(port, folder, checkout) {
    const command = minio.command(port, folder, checkout);
    const key = `bench:${randomBytes(32).toString('base64')}`;
    return { ...command, env: { ...command.env, MINIO_KMS_SECRET_KEY: key } };
  },
};
