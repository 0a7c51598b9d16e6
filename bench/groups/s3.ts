import { createHash, randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { assertDefined } from '../../src/base/ids.ts';
import { lockholm, lockholmWithBackup } from '../contenders/lockholm.ts';
import { minio, minioWithSseS3 } from '../contenders/minio.ts';
import { floor, plainFiles, plainSynced } from '../contenders/plain-files.ts';
import { seaweedFs, seaweedFsWithSseS3 } from '../contenders/seaweedfs.ts';
import { runToEnd } from '../harness/child.ts';
import type { Contender } from '../harness/contender.ts';
import { cpuSeconds } from '../harness/cpu.ts';
import { measureTurn, spanOf } from '../harness/measure.ts';
import type { OperationName, SizeName } from '../harness/options.ts';
import { s3Message, send, wireRequest } from '../harness/requests.ts';
import { logProgress, type Workbench } from '../harness/workbench.ts';
import { makeKey } from '../harness/workload.ts';
import type { Group, Subject, Trial } from './group.ts';
import type { Bucket } from './s3-bucket.ts';
import { listTrial } from './s3-lists.ts';

const SYNCED = plainSynced.name;
const SSE_S3 = 'sse-s3';
const SSE_KMS = 'sse-kms';
const ENCRYPTION = 'x-amz-server-side-encryption';
export const SSE_S3_HEADERS = { [ENCRYPTION]: 'AES256' };

export interface Size {
  readonly name: SizeName;
  readonly pieceBytes: number;
  readonly pieces: number;
  /** The number of objects that the requests cycle through. */
  readonly objects: number;
}
const sizes: readonly Size[] = [
  { name: 'small', pieceBytes: 4 * 1024, pieces: 1, objects: 64 },
  { name: 'medium', pieceBytes: 2 ** 20, pieces: 1, objects: 64 },
  { name: 'large', pieceBytes: 2 ** 20, pieces: 256, objects: 2 },
  { name: 'huge', pieceBytes: 2 ** 20, pieces: 1024, objects: 1 },
];
/** The number of parts of a huge object, which are uploaded at the same time. */
const PARTS = 8;

const bytesOf = ({ pieceBytes, pieces }: Size): number => pieceBytes * pieces;

type Method = 'PUT' | 'GET';

/** The requests that measure one operation. */
interface Work {
  readonly operation: OperationName;
  readonly method: Method;
  readonly sizes: readonly SizeName[];
  /** The object is sent as a multipart upload. */
  readonly inParts?: true;
  readonly copies?: true;
}

/**
 * Under SSE-S3, Lockholm gives one data key to the objects that a bucket receives within a second, and their
 * reads share its unwrapping. Real objects are mostly written at different times. So each object that is read
 * has a bucket of its own there, and therefore its own data key.
 */
const sharesDataKeys = ({ name }: Bucket): boolean =>
  name.startsWith(SSE_S3) || name === lockholmWithBackup.name;

const bucketPathOf = (bucket: Bucket, method: Method, index: number): string =>
  method === 'GET' && index > 0 && sharesDataKeys(bucket) ? `/${bucket.name}-${index}` : `/${bucket.name}`;

/** Reads and writes use separate objects, because the end of a turn interrupts writes. */
const pathsOf = (bucket: Bucket, { name, objects }: Size, method: Method): readonly string[] =>
  Array.from(
    { length: objects },
    (_, index) => `${bucketPathOf(bucket, method, index)}/${method.toLowerCase()}-${name}-${index}`,
  );

/** Uploads the objects for the read trials, and verifies that one of them downloads intact. */
const fill = async (bucket: Bucket, size: Size): Promise<void> => {
  const { target, headers } = bucket;
  const piece = randomBytes(size.pieceBytes);
  const paths = pathsOf(bucket, size, 'GET');
  for (const path of paths) {
    (await send(target, s3Message('PUT', path, headers), piece, size.pieces)).resume();
  }
  const expected = createHash('sha256');
  const found = createHash('sha256');
  for (let index = 0; index < size.pieces; index += 1) expected.update(piece);
  const answer = await send(target, s3Message('GET', paths[0] ?? ''));
  for await (const chunk of answer) found.update(chunk);
  if (ENCRYPTION in headers && answer.headers[ENCRYPTION] !== headers[ENCRYPTION])
    throw new Error(`${bucket.name} did not encrypt the object as requested`);
  if (!expected.digest().equals(found.digest())) throw new Error(`${bucket.name} returned the wrong content`);
};

/**
 * Starts a multipart upload and returns the paths of its parts. A plain file server gets ordinary paths
 * instead.
 */
const partPaths = async (bucket: Bucket): Promise<readonly string[]> => {
  const numbers = Array.from({ length: PARTS }, (_, index) => index + 1);
  if (!bucket.isS3) return numbers.map((number) => `/${bucket.name}/part-${number}`);
  const path = `/${bucket.name}/parts`;
  const answer = await send(bucket.target, s3Message('POST', `${path}?uploads=`, bucket.headers));
  const id = /<UploadId>(.*?)</.exec((await answer.toArray()).join(''))?.[1] ?? '';
  return numbers.map((number) => `${path}?partNumber=${number}&uploadId=${id}`);
};

const requestOf = async (bucket: Bucket, { method, inParts, copies }: Work, size: Size, path: string) => {
  const { target, name } = bucket;
  const bytes = inParts ? bytesOf(size) / PARTS : bytesOf(size);
  const sends = method === 'PUT' && !copies;
  const source = copies && { 'x-amz-copy-source': `/${name}/get-${size.name}-0` };
  // Parts inherit the encryption of their upload.
  const headers = method === 'GET' || inParts ? {} : { ...bucket.headers, ...source };
  const head = await wireRequest(target, s3Message(method, path, headers), sends ? bytes : 0);
  return {
    bytes: head.toString('base64'),
    ...(sends && { bodyBytes: bytes }),
    ...(method === 'GET' && { answerBytes: bytes }),
  };
};

const subjectOf = (bucket: Bucket, work: Work, size: Size, connections: number): Subject => ({
  name: bucket.name,
  async turn(seconds) {
    const { target, pid } = bucket;
    // Flush the previous contender's dirty pages, so that they do not slow this one down.
    await runToEnd('sync', []);
    const paths = work.inParts ? await partPaths(bucket) : pathsOf(bucket, size, work.method);
    const requests = await Promise.all(paths.map((path) => requestOf(bucket, work, size, path)));
    const { port, ca } = target;
    const plan = { ...spanOf(seconds), host: '127.0.0.1', port, ...(ca && { ca }), connections, requests };
    return measureTurn('load.ts', plan, { server: pid });
  },
});

const operations: readonly Work[] = [
  { operation: 'PutObject', method: 'PUT', sizes: ['small', 'medium', 'large'] },
  { operation: 'UploadPart', method: 'PUT', sizes: ['huge'], inParts: true },
  { operation: 'GetObject', method: 'GET', sizes: ['small', 'medium', 'large', 'huge'] },
  { operation: 'CopyObject', method: 'PUT', sizes: ['huge'], copies: true },
];

const connectionsFor = ({ inParts }: Work, { pieces }: Size, asked: readonly number[]): readonly number[] => {
  if (inParts) return [PARTS];
  return pieces === 1 ? asked : [1];
};

/** Returns the trials of all chosen operations on objects of one size. */
export const trialsOf = (buckets: readonly Bucket[], size: Size, { options }: Workbench): Trial[] =>
  operations
    .filter(({ operation, sizes: own }) => options.operations.includes(operation) && own.includes(size.name))
    .flatMap((work) =>
      connectionsFor(work, size, options.connections).map((connections) => ({
        operation: work.operation,
        connections,
        payloadBytes: work.inParts ? bytesOf(size) / PARTS : bytesOf(size),
        subjects: buckets
          // Syncing does not affect reads, so the syncing server is measured for writes only.
          .filter(({ name }) => work.method === 'PUT' || name !== SYNCED)
          .filter(({ name }) => !(work.copies && name === floor.name))
          .map((bucket) => subjectOf(bucket, work, size, connections)),
      })),
    );

const encrypting: readonly Contender[] = [seaweedFsWithSseS3, minioWithSseS3];
const others: readonly Contender[] = [lockholmWithBackup, seaweedFs, minio, ...encrypting];

/** How long to retry the first upload. Some servers respond before they can store anything. */
const START_MS = 20_000;

const startTarget = async (contender: Contender, bench: Workbench) => {
  const { port, pid, folder } = await bench.start(contender);
  const { ca, credentials } = contender;
  return {
    pid,
    target: { port, credentials: assertDefined(credentials, 'credentials')(folder), ...(ca && { ca }) },
  };
};

/**
 * Rejects if a server that has no work uses a fifth of a core. SeaweedFS 4.18 sometimes starts with an
 * endless exchange between its parts, whose CPU time would be charged to the requests.
 */
const checkIdle = async (pid: number): Promise<void> => {
  const before = cpuSeconds(pid) ?? 0;
  await sleep(500);
  if ((cpuSeconds(pid) ?? 0) - before >= 0.1) throw new Error('it stays busy without any request');
};

/** Starts another S3 server. Returns undefined if it is not installed. */
export const otherBucket = async (
  contender: Contender,
  bench: Workbench,
  headers: Bucket['headers'] = {},
): Promise<Bucket | undefined> =>
  bench.attempt(contender.name, async () => {
    const { pid, target } = await startTarget(contender, bench);
    const deadline = Date.now() + START_MS;
    let hasBucket = false;
    for (;;)
      try {
        if (!hasBucket) (await send(target, s3Message('PUT', '/probe'))).resume();
        hasBucket = true;
        (await send(target, s3Message('PUT', '/probe/key'), Buffer.from('x'))).resume();
        await checkIdle(pid);
        return { name: contender.name, pid, target, headers, isS3: true };
      } catch (error) {
        if (Date.now() > deadline) throw error;
        await sleep(200);
      }
  });

/** Starts a server of plain files. */
export const plainBucket = async (contender: Contender, bench: Workbench): Promise<Bucket> => ({
  name: contender.name,
  ...(await startTarget(contender, bench)),
  headers: {},
  isS3: false,
});

/** Starts Lockholm, and returns those of its buckets for SSE-S3 and SSE-KMS that were chosen. */
export const lockholmBuckets = async (
  contender: Contender,
  [sseS3, sseKms]: readonly [string, string],
  bench: Workbench,
): Promise<readonly Bucket[]> => {
  if (!bench.wants(sseS3) && !bench.wants(sseKms)) return [];
  const { pid, target } = await startTarget(contender, bench);
  const underKey = { [ENCRYPTION]: 'aws:kms', [`${ENCRYPTION}-aws-kms-key-id`]: await makeKey(target) };
  const buckets = [
    { name: sseS3, pid, target, headers: SSE_S3_HEADERS, isS3: true },
    { name: sseKms, pid, target, headers: underKey, isS3: true },
  ];
  return buckets.filter(({ name }) => bench.wants(name));
};

/** Creates the buckets and objects that the trials read. */
export const make = async (bucket: Bucket, wanted: readonly Size[]): Promise<void> => {
  logProgress(`${bucket.name}: storing objects`);
  const length = Math.max(1, ...wanted.map(({ objects }) => objects));
  for (const path of new Set(Array.from({ length }, (_, index) => bucketPathOf(bucket, 'GET', index))))
    (await send(bucket.target, s3Message('PUT', path))).resume();
  for (const size of wanted) await fill(bucket, size);
};

/**
 * Compares object storage. Both Lockholm buckets are on one server, which syncs each object before it
 * responds. SSE-KMS uses a customer managed key, without a bucket key.
 */
export const s3: Group = {
  name: 's3',
  yardstick: plainFiles.name,
  contenders: [SSE_S3, SSE_KMS, SYNCED, floor.name, ...others.map(({ name }) => name)],
  ours: [SSE_S3, SSE_KMS],
  operations: [...operations.map(({ operation }) => operation), 'ListObjectVersions'],
  async prepare(bench) {
    const wanted = sizes.filter(({ name }) => bench.options.sizes.includes(name));
    const buckets = [await plainBucket(plainFiles, bench)];
    for (const contender of [plainSynced, floor].filter(({ name }) => bench.wants(name)))
      buckets.push(await plainBucket(contender, bench));
    buckets.push(...(await lockholmBuckets(lockholm, [SSE_S3, SSE_KMS], bench)));
    for (const contender of others.filter(({ name }) => bench.wants(name))) {
      const bucket = await otherBucket(
        contender,
        bench,
        encrypting.includes(contender) ? SSE_S3_HEADERS : {},
      );
      if (bucket !== undefined) buckets.push(bucket);
    }
    for (const bucket of buckets) await make(bucket, wanted);
    const trials = wanted.flatMap((size) => trialsOf(buckets, size, bench));
    // Listing is the same for SSE-KMS and SSE-S3, so only one is measured.
    const listed = buckets.filter(({ isS3, name }) => isS3 && name !== SSE_KMS);
    if (bench.options.operations.includes('ListObjectVersions')) trials.push(await listTrial(listed));
    return trials;
  },
};
