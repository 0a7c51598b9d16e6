/** S3's operations in the test's process, on real rows, files and keys. Importing this file starts them. */
import assert from 'node:assert/strict';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { after } from 'node:test';
import { BulkSpace } from '../../src/backup/write/bulk-space.ts';
import { LruCache, MIB } from '../../src/base/lru-cache.ts';
import { ServerNames } from '../../src/platform/api/bucket-host.ts';
import { writeXml } from '../../src/platform/api/rest-xml/xml.ts';
import { DataKeys } from '../../src/platform/service/data-keys.ts';
import { BodyThreads } from '../../src/s3/content/body-threads.ts';
import { ObjectFiles } from '../../src/s3/content/files.ts';
import { folderStore } from '../../src/s3/content/folder-store.ts';
import { Packs } from '../../src/s3/content/packs.ts';
import type { S3 } from '../../src/s3/dependencies.ts';
import { ObjectKeys } from '../../src/s3/envelope/key-wrapping.ts';
import { S3Roots } from '../../src/s3/envelope/s3-root.ts';
import { DatabaseCorruption } from '../../src/s3/model/database-corruption.ts';
import { StorageReclaimer } from '../../src/s3/model/storage/storage-reclaimer.ts';
import type { S3Answer } from '../../src/s3/operation.ts';
import { operationTable } from '../../src/s3/operations/index.ts';
import { toPipelineDeclaration } from '../../src/s3/requests/authorization.ts';
import { internalRequest } from '../../src/s3/requests/internal-request.ts';
import { element } from '../support/any-service.ts';
import { newCall } from '../support/calls.ts';
import { openDeletionGuard } from '../support/deletion-guard.ts';
import { ACCOUNT, startKms } from '../support/kms.ts';

/** `unsaved` is the id of the key material that the backup lacks. */
export const backup = { unsaved: 'none' };
export const kms = await startKms({ withheldMaterial: () => ({ has: (id) => id.endsWith(backup.unsaved) }) });
export const { rows, clock } = kms;
const folder = join(kms.folder, 'objects');
export const files = await ObjectFiles.open(folder, assert.ifError);
export const packs = await Packs.open(join(folder, 'packs'));
const threads = new BodyThreads();
export const deletionGuard = await openDeletionGuard(kms);
const reclaimer = new StorageReclaimer({ rows, deletionGuard, files, packs, failed: assert.ifError });
after(async () => {
  for (const each of [reclaimer, threads, packs, files]) await each.close();
  await kms.stop();
});

const { engine } = kms;
export const roots = new S3Roots({
  rows,
  engine,
  now: clock.now,
  commitRoot: (_, __, change) => rows.commit(change),
});
const reservation = { grow: () => undefined, [Symbol.dispose]: () => undefined };
export const dataKeys = new DataKeys((operation, _, input) => kms.call(operation, input));
export const shared: S3 = {
  rows,
  clock,
  reclaimer,
  regions: [],
  scheme: 'http',
  names: new ServerNames({ dev: false, s3Domain: [], publicUrl: null, consoleUrl: null, xksUrl: null }),
  principals: { toIds: async (policy) => policy, toArns: async (policy) => policy },
  findKeyArn: () => assert.fail('no test expects a key to be looked up'),
  backupSpace: new BulkSpace(clock, () => undefined),
  ledger: { reserve: async () => reservation },
  authorizer: { authorize: (_call: unknown, _target: { readonly action: string }): void => undefined },
  keys: new ObjectKeys(roots, dataKeys),
  content: folderStore(files, packs, threads),
  corruption: new DatabaseCorruption(() => false),
  reportDamage: () => undefined,
  partLists: new LruCache({ bytes: MIB, sizeOf: () => 1 }),
  disk: { problem: undefined, reserve: async () => reservation },
  trustedTime: async () => clock.time,
};
export const keyArn: string = (await kms.call('CreateKey')).KeyMetadata.Arn;

/** Each runs once: before a call first reads old content, or before it first commits. */
export type Rivals = Partial<Record<'read' | 'commit', () => Promise<unknown>>>;

export async function send(method: string, target: string, body = '', headers = {}, rivals: Rivals = {}) {
  const once = async (moment: keyof Rivals) => {
    const { [moment]: rival } = rivals;
    delete rivals[moment];
    await rival?.();
  };
  const s3 = { ...shared, ledger: { reserve: () => once('read').then(() => reservation) } };
  const { name, input } = await internalRequest(method, target, Buffer.from(body), headers);
  const row = operationTable.find((each) => each.name === name) ?? assert.fail(name);
  const { resolve, run } = toPipelineDeclaration(row).bind({ s3 }, '');
  const call = newCall({
    account: ACCOUNT,
    time: clock.time,
    commit: (change) => once('commit').then(() => rows.commit(change)),
  });
  const answer = (await run(input, call, (await resolve(input, call)).resolved)) as S3Answer;
  const headerOf = (header: string) =>
    answer.headers?.find((_, i, all) => all[i - 1]?.toLowerCase() === header);
  return { xml: answer.xml ? writeXml(...answer.xml) : '', headerOf };
}

/** Runs one pass, and returns its responses. With the `keyId` null, the request names no KMS key. */
export async function rekey(bucket: string, rivals: Rivals, keyId: string | null = keyArn): Promise<string> {
  const query = keyId === null ? 'rekey' : `rekey&key-id=${keyId}`;
  const page = (marker: string, given?: Rivals) =>
    send('POST', `/${bucket}?${query}&marker=${marker}`, '', {}, given);
  let all = '';
  for (let { xml } = await page(''); element(xml, 'NextMarker') !== ''; all += xml)
    ({ xml } = await page(element(xml, 'NextMarker'), rivals));
  assert.deepEqual(rivals, {});
  return all;
}

/** It is too large for a pack, so it has a file of its own. */
export const LARGE = 'x'.repeat(100_000);
export const LOCKABLE = { 'x-amz-bucket-object-lock-enabled': 'true' };
export const keyOf = async (path: string) =>
  (await send('HEAD', path)).headerOf('x-amz-server-side-encryption-aws-kms-key-id');

export async function countFiles(): Promise<number> {
  await files.finishRemovals();
  return readdirSync(folder, { recursive: true }).filter((name) => /^\w\w\/\w{32}$/.test(String(name)))
    .length;
}
