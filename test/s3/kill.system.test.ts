/** `kill -9` while objects are written: what was acknowledged is there, what was not leaves nothing. */
import assert from 'node:assert/strict';
import { mkdtempSync, readdirSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, before, test } from 'node:test';
import { waitFor } from '../support/polling.ts';
import { folderOnly, startServer, type TestServer } from '../support/server.ts';
import { pattern } from './object-file.ts';
import { type S3Call, s3Caller } from './s3-raw.ts';

let data: string;
let server: TestServer;
before(async () => {
  data = join(mkdtempSync(join(tmpdir(), 'lockholm-kill-')), 'data');
  server = await startServer({ data });
});
after(async () => {
  await server.stop();
  rmSync(join(data, '..'), { recursive: true, force: true });
});

/** Whether an object has a file of its own. Others are in packs. */
const isLarge = (name: string): boolean => name.startsWith('large');
const bodyOf = (name: string): Buffer =>
  Buffer.concat([Buffer.from(name), pattern(isLarge(name) ? 100_000 : 3_000)]);
const files = () =>
  readdirSync(join(data, 'objects'), { recursive: true })
    .map((name) => join(data, 'objects', String(name)))
    .filter(
      (path) => !/\/(?:packs|removed)/.test(path) && statSync(path, { throwIfNoEntry: false })?.isFile(),
    );

const PART = Buffer.concat([pattern(5 * 1024 * 1024), Buffer.from('a first part')]);
const LAST = Buffer.from('the last part');

interface Upload {
  readonly path: string;
  id?: string | undefined;
  /** ETags of the parts that were acknowledged. */
  readonly tags: string[];
  completed: boolean;
}

/** Uploads objects in two parts, one after another, until the server is gone. */
async function uploadParts(s3: S3Call, name: string, uploads: Upload[]): Promise<void> {
  for (let i = 0; ; i++) {
    const upload: Upload = { path: `/kill/${name}-${i}`, tags: [], completed: false };
    uploads.push(upload);
    await finishUpload(s3, upload);
    if (!upload.completed) return;
  }
}

async function finishUpload(s3: S3Call, upload: Upload): Promise<void> {
  const ask = async (method: string, query: string, body?: Buffer | string) => {
    const reply = await s3(method, `${upload.path}?${query}`, { ...(body && { body }) }).catch(
      () => undefined,
    );
    if (reply !== undefined) assert.equal(reply.status, 200, reply.text);
    return reply;
  };
  upload.id ??= /<UploadId>(.*?)</.exec((await ask('POST', 'uploads'))?.text ?? '')?.[1];
  if (upload.id === undefined) return;
  const query = `uploadId=${upload.id}`;
  for (const body of [PART, LAST].slice(upload.tags.length)) {
    const reply = await ask('PUT', `${query}&partNumber=${upload.tags.length + 1}`, body);
    if (reply === undefined) return;
    upload.tags.push(String(reply.headers.etag));
  }
  const parts = upload.tags.map(
    (tag, i) => `<Part><PartNumber>${i + 1}</PartNumber><ETag>${tag}</ETag></Part>`,
  );
  const list = `<CompleteMultipartUpload>${parts.join('')}</CompleteMultipartUpload>`;
  upload.completed = (await ask('POST', query, list)) !== undefined;
}

/** Acknowledged versions: the content keyed by id, null for a delete marker. */
type History = Map<string, string | null>;

/** Writes, hides and removes versions of a few objects until the server is gone. */
async function changeVersions(s3: S3Call, worker: string, history: History): Promise<void> {
  for (let i = 0; ; i++) {
    const path = `/history/${i % 3}`;
    const body = `${worker} ${i} ${'x'.repeat(i % 4 === 0 ? 100_000 : 100)}`;
    // A removal whose answer is lost may have come through.
    const [removed] = i % 5 === 4 ? [...history.keys()].filter((id) => id.startsWith(`${path} `)) : [];
    if (removed !== undefined) history.delete(removed);
    const call =
      removed !== undefined
        ? s3('DELETE', removed.replace(' ', '?versionId='))
        : i % 5 === 3
          ? s3('DELETE', path)
          : s3('PUT', path, { body });
    const reply = await call.catch(() => undefined);
    if (reply === undefined) return;
    assert.ok(reply.status < 300, reply.text);
    if (removed === undefined)
      history.set(`${path} ${reply.headers['x-amz-version-id']}`, reply.status === 204 ? null : body);
  }
}

/** Resolves with how many versions have a file of their own. */
async function checkVersions(s3: S3Call, history: History): Promise<number> {
  const { text } = await s3('GET', '/history?versions');
  const listed = [...text.matchAll(/<Key>(.*?)<.*?<VersionId>(.*?)<.*?<IsLatest>(.*?)</g)].map(
    ([, key = '', id = '', latest = '']) => [key, id, latest] as const,
  );
  const names = listed.map(([key, id]) => `/history/${key} ${id}`);
  assert.equal(new Set(names).size, names.length);
  for (const key of new Set(listed.map(([each]) => each)))
    assert.equal(listed.filter(([each, , latest]) => each === key && latest === 'true').length, 1, key);
  for (const [name, body] of history) {
    assert.ok(names.includes(name), name);
    if (body !== null) assert.equal((await s3('GET', name.replace(' ', '?versionId='))).text, body, name);
  }
  return text.match(/<Size>\d{6}</g)?.length ?? 0;
}

/** Files of versions, which stay. */
let kept = 0;

test('each acknowledged version exists once, and each object has one latest version', async () => {
  const history: History = new Map();
  const s3 = s3Caller(server);
  // Its objects can be locked, so that it keeps versions.
  await s3('PUT', '/history', { headers: { 'x-amz-bucket-object-lock-enabled': 'true' } });
  const workers = ['a', 'b', 'c', 'd'].map((worker) => changeVersions(s3, worker, history));
  await waitFor('some versions', async () => history.size > 20);
  await server.kill();
  await Promise.all(workers);
  server = await startServer({ data });
  kept = await checkVersions(s3Caller(server), history);
});

test('nothing acknowledged is lost, and no orphaned file is left', folderOnly, async () => {
  const written = new Map<string, Buffer>();
  const uploads: Upload[] = [];
  await s3Caller(server)('PUT', '/kill');
  for (let round = 0; round < 2; round++) {
    const s3 = s3Caller(server);
    let stop = false;
    const write = async (worker: number): Promise<void> => {
      for (let i = 0; !stop; i++) {
        // Overwrites too: the file of the older object must be removed, whichever process is killed.
        const name = `${worker % 2 === 0 ? 'large' : 'small'}-${worker}-${i % 5}`;
        const body = bodyOf(`${name}-${round}-${i}`);
        const reply = await s3('PUT', `/kill/${name}`, { body }).catch(() => undefined);
        if (reply === undefined) return;
        assert.equal(reply.status, 200, reply.text);
        written.set(name, body);
      }
    };
    const workers = [0, 1, 2, 3, 5, 7].map(write);
    for (const worker of [0, 1, 2]) workers.push(uploadParts(s3, `parts-${round}-${worker}`, uploads));
    await new Promise((resolve) => setTimeout(resolve, 700));
    await waitFor('some objects', async () => written.size > 5);
    await server.kill();
    stop = true;
    await Promise.all(workers);
    writeFileSync(join(data, 'objects', 'ab', 'ab'.repeat(16)), 'a file of nobody');
    server = await startServer({ data });
  }
  const s3 = s3Caller(server);
  assert.ok(written.size > 5);
  for (const [name, body] of written) {
    const reply = await s3('GET', `/kill/${name}`);
    assert.equal(reply.status, 200, `${name}: ${reply.text}`);
    // A write whose answer was lost may have come after the last that was acknowledged.
    if (!reply.bytes.equals(body)) assert.ok(reply.text.startsWith(`${name}-`), name);
  }
  for (const upload of uploads.filter(({ id }) => id !== undefined)) {
    if (!upload.completed) await finishUpload(s3, upload);
    const reply = await s3('GET', upload.path);
    assert.ok(reply.bytes.equals(Buffer.concat([PART, LAST])), `${upload.path} ${reply.status}`);
  }
  for (const [, key, id] of (await s3('GET', '/kill?uploads')).text.matchAll(
    /<Key>(.*?)<.*?<UploadId>(.*?)</g,
  ))
    assert.equal((await s3('DELETE', `/kill/${key}?uploadId=${id}`)).status, 204);
  const inParts = 2 * uploads.filter(({ completed }) => completed).length;
  const large = (await s3('GET', '/kill?list-type=2&prefix=large')).text.match(/<Contents>/g)?.length ?? 0;
  const listed = large + inParts + kept;
  await waitFor(`${listed} files`, async () => files().length === listed);
});
