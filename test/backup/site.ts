/** A server with a repository, writers that keep it busy, and a disaster. */

import assert from 'node:assert/strict';
import { mkdtempSync } from 'node:fs';
import { copyFile, readdir, readFile, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { openRecoveryPoint } from '../../src/backup/repository/archive.ts';
import { bucketRepository, initBucketRepository } from '../../src/backup/repository/bucket.ts';
import { RepositoryCipher } from '../../src/backup/repository/cipher.ts';
import { folderRepository, initRepository } from '../../src/backup/repository/folder.ts';
import type { RecoveryPoint } from '../../src/backup/repository/recovery-point.ts';
import { listNumbered } from '../../src/backup/repository/repository.ts';
import { restoreBackup } from '../../src/backup/restore/restore.ts';
import { callUnchecked } from '../../src/cli/client/operator-client.ts';
import { backupKeyOf } from '../../src/keys/seal/file/backup-key.ts';
import { loadSeal, openByFile } from '../../src/keys/seal/file/file.ts';
import type { BackupKey } from '../../src/keys/seal/state.ts';
import type { Status } from '../../src/operator/operations/get-status.ts';
import { allTables } from '../../src/operator/subsystems.ts';
import { BucketClient } from '../../src/platform/bucket/client.ts';
import type { BucketSettings } from '../../src/platform/bucket/settings.ts';
import { s3Caller } from '../s3/s3-raw.ts';
import {
  type AnyCall,
  anyCaller,
  credentialsIn,
  element,
  policyOf,
  succeeded,
} from '../support/any-service.ts';
import { bucketFlags } from '../support/buckets.ts';
import { waitFor } from '../support/polling.ts';
import { killProcesses } from '../support/processes.ts';
import { type ServerOptions, startServer } from '../support/server.ts';

/** Returns the content of all files, by relative path. */
export async function filesIn(folder: string): Promise<Map<string, string>> {
  const files = new Map<string, string>();
  for (const name of await readdir(folder, { recursive: true }))
    await readFile(join(folder, name), 'latin1').then(
      (text) => files.set(name, text),
      () => undefined,
    );
  return files;
}

/** Returns the backup key of a seal with a file slot. */
export function backupKeyAt(path: string): BackupKey {
  const { seal } = loadSeal(path);
  return { generation: seal.generation, key: backupKeyOf(openByFile(seal)) };
}

export const cipherOf = (seal: string): RepositoryCipher => new RepositoryCipher(backupKeyAt(seal));

/** Opens a repository in a folder, so that its rows and its audit log can be read. */
export const unsealedFolder = (folder: string, seal: string) => ({
  ...folderRepository(folder),
  cipher: cipherOf(seal),
});

/** With `bucket`, the repository `repo` is there. With `elsewhere`, it is that existing folder. */
export async function startSite(
  common: readonly string[] = [],
  bucket?: BucketSettings,
  elsewhere?: string,
  first: ServerOptions = {},
) {
  const folder = mkdtempSync(join(tmpdir(), 'lockholm-backup-'));
  const path = (name: string): string => join(folder, name);
  const client = bucket && new BucketClient(bucket);
  await (client ? initBucketRepository(client, 'repo') : initRepository(path('repo'), 'repo'));
  const place = (name: string) =>
    bucket && name === 'repo'
      ? [bucket.url, ...bucketFlags('backup', bucket)]
      : [name === 'repo' ? (elsewhere ?? path(name)) : path(name)];
  const start = async (name: string, repository = 'repo', options: ServerOptions = {}) => ({
    ...(await startServer({
      ...options,
      data: path(name),
      args: ['--backup', ...place(repository), '--seal', path('seal'), ...common, ...(options.args ?? [])],
    })),
    credentialsFile: path('credentials'),
  });
  let server = await start('data', 'repo', first);
  await copyFile(path('data/credentials'), path('credentials'));
  const call: AnyCall = (...args) => anyCaller(server)(...args);
  const s3: ReturnType<typeof s3Caller> = (...args) => s3Caller(server)(...args);
  const kms = async (name: string, input = {}) =>
    JSON.parse(succeeded(await call(`kms:${name}`, input)) || '{}');
  const status = async () => (await callUnchecked<Status>(server.data, 'GetStatus', {})).Backup;
  succeeded(await s3('PUT', '/files'));
  return {
    path,
    call,
    s3,
    kms,
    status,
    start,
    server: () => server,
    operator: <T>(name: string, input = {}) => callUnchecked<T>(server.data, name, input),
    restore: (name: string, at?: number, backup = 'repo') =>
      restoreBackup({
        backup: place(backup)[0] ?? '',
        repository: client && bucketRepository(client, cipherOf(path('seal'))),
        openSeal: async () => backupKeyAt(path('seal')),
        data: path(name),
        tables: allTables,
        at,
      }),
    async use(name: string, repository?: string, options?: ServerOptions) {
      await server.stop();
      server = await start(name, repository, options);
    },
    /** Reads the newest recovery point of a repository in a folder, without a call. */
    async newestPoint(): Promise<RecoveryPoint> {
      const repository = folderRepository(path('repo'));
      const name = (await listNumbered(repository, 'points')).at(-1) ?? '';
      return (await openRecoveryPoint(repository, name)).summary;
    },
    /** Waits for a complete recovery point that is later than this call, and returns its time. */
    async saved(): Promise<number> {
      await kms('CreateKey');
      await waitFor('a complete recovery point', async () => (await status()).IncompletePoints === 0);
      return Date.parse((await status()).NewestPoint ?? '');
    },
    async putMultipart(key: string) {
      const upload = `uploadId=${element(succeeded(await s3('POST', `${key}?uploads`)), 'UploadId')}`;
      succeeded(await s3('PUT', `${key}?partNumber=1&${upload}`, { body: 'part' }));
      const etag = element(succeeded(await s3('GET', `${key}?${upload}`)), 'ETag');
      const body = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${etag}</ETag></Part></CompleteMultipartUpload>`;
      succeeded(await s3('POST', `${key}?${upload}`, { body }));
    },
    /** Kills the server before it can write another recovery point, and deletes its folder. */
    async lose() {
      process.kill(server.pid, 'SIGSTOP');
      killProcesses(server.pid, 'server/api-process/main');
      await server.kill();
      await rm(server.data, { recursive: true, maxRetries: 5 });
    },
    /** Overwrites small and large objects until it is disposed. */
    churn(): AsyncDisposable {
      let isRunning = true;
      const writers = [1000, 100_000].map(async (size) => {
        for (let i = 0; isRunning; i++) {
          await s3('PUT', `/files/churn-${size}-${i % 3}`, { body: 'x'.repeat(size) }).catch(() => undefined);
          await delay(100);
        }
      });
      return {
        async [Symbol.asyncDispose]() {
          isRunning = false;
          await Promise.all(writers);
        },
      };
    },
    async [Symbol.asyncDispose]() {
      await server.stop();
      await rm(folder, { recursive: true });
    },
  };
}

export type Site = Awaited<ReturnType<typeof startSite>>;

/**
 * Kills a busy server and deletes its folder, repeatedly. Everything that was acknowledged must survive each
 * time.
 */
export async function survivesDisasters(site: Site, rounds: number): Promise<void> {
  const { call, s3, kms } = site;
  const checks: (() => Promise<void>)[] = [];
  await using _ = site.churn();
  for (let round = 0; round < rounds; round++) {
    const objects = {
      [`/files/small${round}`]: 'plain secret',
      [`/files/large${round}`]: 'plain secret'.repeat(200_000),
    };
    for (const [key, body] of Object.entries(objects)) succeeded(await s3('PUT', key, { body }));
    const joined = `/files/joined${round}`;
    await site.putMultipart(joined);
    if (round % 2 === 1) await site.operator('PruneBackup');
    await site.saved();

    const policy = { UserName: `user${round}`, PolicyName: 'all' };
    succeeded(await call('iam:CreateUser', { UserName: policy.UserName }));
    succeeded(
      await call('iam:PutUserPolicy', {
        ...policy,
        PolicyDocument: policyOf({ Effect: 'Allow', Action: '*', Resource: '*' }),
      }),
    );
    const credentials = credentialsIn(
      succeeded(await call('iam:CreateAccessKey', { UserName: policy.UserName })),
    );
    const { KeyId } = (await kms('CreateKey')).KeyMetadata;
    await kms('RotateKeyOnDemand', { KeyId });
    const { CiphertextBlob } = await kms('Encrypt', { KeyId, Plaintext: 'a2VwdA==' });
    succeeded(await call('iam:DeleteUserPolicy', policy));
    checks.push(async () => {
      assert.equal((await kms('Decrypt', { CiphertextBlob })).Plaintext, 'a2VwdA==');
      assert.match((await call('kms:ListKeys', {}, { credentials })).text, /not authorized/);
      for (const [key, text] of Object.entries({ ...objects, [joined]: 'part' }))
        assert.ok((await s3('GET', key)).text === text, key);
    });

    await site.lose();
    const { losses } = await site.restore('data');
    assert.deepEqual(
      losses.filter((loss) => !loss.includes('churn')),
      [],
    );
    await site.use('data');
    await site.operator('PromoteServer', { UpToDate: true });
    for (const check of checks) await check();
  }
}
