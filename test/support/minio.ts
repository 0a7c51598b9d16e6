/** MinIO on a free port. The test file must require the program `minio`. */
import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { programEnvironment } from './environment.ts';
import { reservePorts } from './free-address.ts';
import type { Store } from './migration.ts';
import { waitFor } from './polling.ts';
import { findProgram } from './programs.ts';

const credentials = { accessKeyId: 'minio-root', secretAccessKey: 'minio-secret' };

/** Resolves when the server takes writes. */
export async function startMinio(): Promise<Store & { stop(): Promise<void> }> {
  const address = `127.0.0.1:${await reservePorts()}`;
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-minio-'));
  const minio = spawn(
    findProgram('minio') ?? 'minio',
    ['server', join(folder, 'data'), '--address', address],
    {
      env: {
        ...programEnvironment,
        HOME: folder,
        MINIO_ROOT_USER: credentials.accessKeyId,
        MINIO_ROOT_PASSWORD: credentials.secretAccessKey,
        MINIO_KMS_SECRET_KEY: `test-key:${Buffer.alloc(32).toString('base64')}`,
        MINIO_BROWSER: 'off',
        MINIO_UPDATE: 'off',
      },
      stdio: 'ignore',
    },
  );
  const endpoint = `http://${address}`;
  await waitFor('MinIO to be ready', async () => {
    if (minio.exitCode !== null) throw new Error('MinIO ended before it was ready');
    return (await fetch(`${endpoint}/minio/health/cluster`).catch(() => undefined))?.ok;
  });
  return {
    endpoint,
    credentials,
    async stop() {
      if (minio.kill('SIGKILL')) await once(minio, 'exit');
      rmSync(folder, { recursive: true, force: true });
    },
  };
}
