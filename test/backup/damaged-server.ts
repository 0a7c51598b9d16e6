/** A server with a backup, whose rows and backup files a test can damage. */

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import type { Finding } from '../../src/backup/copies/contract.ts';
import { openGoodCopies } from '../../src/backup/copies/open.ts';
import { checkFiles, findMissing } from '../../src/backup/copies/walk.ts';
import { bucketRepository, initBucketRepository } from '../../src/backup/repository/bucket.ts';
import { RepositoryCipher } from '../../src/backup/repository/cipher.ts';
import { writeCopy } from '../../src/backup/repository/copies.ts';
import { guardRemovals } from '../../src/backup/repository/removals.ts';
import { restoreBackup } from '../../src/backup/restore/restore.ts';
import { KnownDamage } from '../../src/backup/write/damage.ts';
import { openSession } from '../../src/backup/write/session.ts';
import { Gmac } from '../../src/base/crypto/gcm.ts';
import { databasePath } from '../../src/base/files/data-files.ts';
import type { Row } from '../../src/platform/database/contract.ts';
import type { RowAuthenticator } from '../../src/platform/database/rows-contract.ts';
import { openUnverifiedRows } from '../../src/platform/database/sqlite/inspect.ts';
import { type FileRef, untypedTable } from '../../src/platform/database/table.ts';
import { event } from '../platform/audit/sample.ts';
import { HmacAuthenticator } from '../platform/database/hmac-authenticator.ts';
import { setUp, usualParts } from './fixture.ts';
import { ignore } from './in-memory.ts';
import { useMemoryBucket } from './memory-bucket.ts';

export const flipped = (bytes: Uint8Array, at: number) =>
  Buffer.from(bytes.with(at, (bytes.at(at) ?? 0) ^ 1));

const hmac = new HmacAuthenticator();
/** An archive needs a MAC of the real size, which begins with a version. */
export const authenticator: RowAuthenticator = {
  authenticate: async (rows) => (await hmac.authenticate(rows)).map((mac) => Buffer.from([1, ...mac])),
  verify: (rows) => hmac.verify(rows.map((row) => ({ ...row, mac: row.mac.subarray(1) }))),
};

export async function openServer(t: TestContext, place: string) {
  const { source: plain, store, rows, folder, file, clock } = await setUp(t);
  const findings: Finding[] = [];
  const source = { ...plain, rows, authenticator, report: (each: Finding) => void findings.push(each) };
  const bucket = place === 'bucket' ? useMemoryBucket(t) : undefined;
  const cipher = new RepositoryCipher({ generation: 1, key: randomBytes(32).toString('base64') });
  if (bucket) await initBucketRepository(bucket.client, 'repo');
  const files = bucket ? bucketRepository(bucket.client, cipher) : folder;
  const access = guardRemovals({
    ...files,
    copy: (name, from, replaces) => writeCopy(files, name, from, ignore, replaces),
  });
  const keyOf = (name: string) => {
    const encrypted = cipher.encryptName(name).toString('base64url');
    return [...(bucket?.objects.keys() ?? [])].find((key) => key.endsWith(encrypted)) ?? name;
  };
  let damage = new KnownDamage(source);
  const open = () => openSession({ ...usualParts, source, path: '' }, access, ignore, damage);
  let session = await open();
  const save = (withSnapshot = false) =>
    session.writer.write(withSnapshot).then(() => session.writer.copied());
  const maintain = (now = false) => session.maintain(save, now);
  const restored = join(source.data, 'restored');
  return {
    source,
    store,
    clock,
    files,
    findings,
    save,
    maintain,
    restored,
    copies: openGoodCopies(() => ({ repository: files, [Symbol.dispose]: ignore }), authenticator),
    pruningStopped: () => session.describe().pruningStopped,
    awaitsRetry: () => session.describe().awaitsRetry,
    async restart() {
      damage = new KnownDamage(source);
      session = await open();
    },
    async put(table: string, id: string, value: object, version = 1) {
      const row = { table, id, version, content: Buffer.from(JSON.stringify(value)) };
      const [mac = assert.fail()] = await authenticator.authenticate([row]);
      await store.commit({ put: [{ ...row, mac }] });
      await source.journal.append(event());
      return { ...row, mac };
    },
    /** From now on, the backup reads the row `id` with this damage. */
    damageRow(id: string, hit: (row: Row) => Row) {
      const { readSnapshot } = source;
      t.mock.method(source, 'readSnapshot', async () => {
        const instant = await readSnapshot();
        const next = async (since?: string) =>
          (await instant.readSnapshot.next(since)).map((row) => (row.id === id ? hit(row) : row));
        return {
          ...instant,
          readSnapshot: { ...instant.readSnapshot, next, close: () => instant.readSnapshot.close() },
        };
      });
    },
    async flip(name: string, at: number) {
      if (bucket)
        bucket.objects.set(keyOf(name), flipped(bucket.objects.get(keyOf(name)) ?? assert.fail(), at));
      else await writeFile(file(name), flipped(await readFile(file(name)), at));
    },
    /** Finds all damage, repairs it, and returns the names and the outcomes. */
    async scrub() {
      const names = new Set(await Array.fromAsync(findMissing(files, source.data)));
      for await (const { name, isIntact } of checkFiles(files, '')) if (!isIntact) names.add(name);
      for (const name of names) damage.add(name);
      await maintain();
      return [...names].map((name) => damage.outcomeOf(name));
    },
    async restore() {
      await rm(restored, { recursive: true, force: true });
      return restoreBackup({ backup: '', repository: files, data: restored, tables: source.allTables });
    },
    async restoredRow(table: string, id: string) {
      using found = openUnverifiedRows(databasePath(restored));
      return (await found.get(untypedTable(table), id))?.value;
    },
  };
}

type Server = Awaited<ReturnType<typeof openServer>>;

/** Stores a large object, and 20 small ones in a pack. */
export async function putObjects({ source, put }: Server) {
  const [large, pack] = [randomBytes(500), randomBytes(20 * 1000)];
  const gmacOf = (bytes: Buffer) => new Gmac().update(bytes).digest();
  await mkdir(join(source.data, 'notes'), { recursive: true });
  await writeFile(join(source.data, 'notes/large'), large);
  await writeFile(join(source.data, 'notes/pack'), pack);
  const whole: FileRef = { path: 'notes/large', range: 'whole', isList: false, gmac: gmacOf(large) };
  const small = Array.from({ length: 20 }, (_, i): FileRef => {
    const range = { at: i * 1000, size: 1000 };
    return {
      path: 'notes/pack',
      range,
      isList: false,
      gmac: gmacOf(pack.subarray(range.at, range.at + 1000)),
    };
  });
  for (const [i, ref] of [whole, ...small].entries()) await put('note', String(i), ref);
  return { whole, small, large };
}
