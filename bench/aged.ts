/**
 * Shows that an old, large server starts, rotates its domain key, erases a key, takes a snapshot and answers
 * a custody question in bounded memory, without holding up reads. It runs on Linux, and on SQLite. Usage: npm
 * run bench -- aged [--calls N] [--objects N] [--keys N] [--seconds N] [--backup-folder DIR]
 *
 * The first run fills a data folder in bench/.cache. Later runs use it again, and add objects if they ask for
 * more. The first 10,000 objects are uploaded, and clients read those. The others are copies
 * (copied-objects.ts). With the defaults the folder takes about 6 GB.
 *
 * The sizing guide requires a separate disk for the backup of such a server, because writing and deleting a
 * snapshot delay the syncs that every request waits for. The snapshot is therefore written into the existing
 * folder `--backup-folder`. The default, /dev/shm, is in memory, and stands in for that disk.
 *
 * The run fails if the server exceeds `LIMITS`. Those for memory and waits are from
 * docs/deployment/sizing.md.
 */
import { constants, createPublicKey, publicEncrypt, randomBytes, randomInt } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmSync, statfsSync, statSync } from 'node:fs';
import { Agent } from 'node:http';
import { join, resolve } from 'node:path';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { databasePath } from '../src/base/files/data-files.ts';
import { replaceFileDurably } from '../src/base/files/durable-file.ts';
import { repeat } from '../src/base/scheduling/repeat.ts';
import { callOperator } from '../src/cli/client/operator-client.ts';
import { lockholm } from '../test/support/command-line.ts';
import { allowOnDemandBackups, startProcess, type TestServer } from '../test/support/server.ts';
import { Failure, main } from '../tools/bootstrap/project.mjs';
import { createTemporaryFolder } from '../tools/bootstrap/temporary-folder.ts';
import { credentialsIn } from './contenders/lockholm.ts';
import { addCopies, scatteredName } from './copied-objects.ts';
import { addPastCalls } from './filler.ts';
import { cpuSeconds, peakMibOfTree } from './harness/cpu.ts';
import { measureTurn } from './harness/measure.ts';
import { benchPath } from './harness/paths.ts';
import { call, type Input, kmsRequest, s3Message, send, type Target, textIn } from './harness/requests.ts';

allowOnDemandBackups();

const { values } = parseArgs({
  options: {
    calls: { type: 'string', default: '100000000' },
    objects: { type: 'string', default: '1000000' },
    keys: { type: 'string', default: '100000' },
    seconds: { type: 'string', default: '60' },
    'backup-folder': { type: 'string', default: '/dev/shm' },
  },
});
const calls = Number(values.calls);
const objects = Number(values.objects);
const keys = Number(values.keys);
const backupFolder = resolve(values['backup-folder']);
const LIMITS = {
  /** The resident memory of all the server's processes. It is also the Helm chart's default limit. */
  mib: 2048,
  /** The response time of any request during a job. */
  waitMs: 500,
  /** The CPU time of Encrypt, relative to a new server. */
  cpuRatio: 1.1,
};
const CONNECTIONS = 64;
const WARM_UP_MS = 20_000;
const SETTLE_MS = 5000;
const MEMORY_SAMPLE_MS = 1000;
/** A server is idle once it uses less than this share of a core. */
const IDLE_SHARE = 0.05;
const IDLE_WITHIN_MS = 300_000;
const ENCRYPTION = 'x-amz-server-side-encryption';
const PROGRESS_EVERY = 50_000;
/** An upper estimate of the space that an object or a key takes in a snapshot, in bytes. */
const SNAPSHOT_BYTES_EACH = 2500;
/** The type that `statfs` reports for a tmpfs: TMPFS_MAGIC in statfs(2). */
const TMPFS = 0x01021994;
const uploaded = Math.min(objects, 10_000);
const folder = benchPath('.cache', `aged-${calls}-${uploaded}-${keys}`);
const data = join(folder, 'data');
const record = join(folder, 'filled.json');
const agent = new Agent({ keepAlive: true });
const content = randomBytes(100);

/** The keys and the number of objects that the data folder has so far. */
interface Filled {
  readonly keyIds: readonly string[];
  readonly objects: number;
}

const targetOf = (server: TestServer): Target => ({
  port: Number(new URL(server.endpoint).port),
  credentials: credentialsIn(server.data),
  agent,
});
const s3 = async (target: Target, method: string, path: string) =>
  (await send(target, s3Message(method, path))).toArray();
const pathOf = (index: number): string => `/aged/${scatteredName(index)}`;
/** Objects are under SSE-KMS without a bucket key, which gives the largest rows. */
const put = async (target: Target, path: string, KeyId = '') => {
  const headers = { [ENCRYPTION]: 'aws:kms', [`${ENCRYPTION}-aws-kms-key-id`]: KeyId };
  return (await send(target, s3Message('PUT', path, headers), content)).toArray();
};
const createKey = async (target: Target, input: Input = {}) =>
  textIn(((await call(target, 'CreateKey', input)).KeyMetadata as Input).KeyId);
const encrypt = (KeyId: string | undefined) => ({ KeyId, Plaintext: content.toString('base64') });

function report(line: string, isWithinLimits: boolean): void {
  console.log(`${line}${isWithinLimits ? '' : ': OVER THE LIMIT'}`);
  if (!isWithinLimits) process.exitCode = 1;
}

interface AgedServer extends TestServer {
  /** Returns the highest sum so far of the peak resident memory of its running processes. */
  peakMib(): number;
}

/**
 * Runs a server on the data folder. Samples its memory, because a snapshot's process exits when it is done.
 */
async function withServer<T>(work: (server: AgedServer) => Promise<T>): Promise<T> {
  const server = await startProcess({ data, args: ['--key-quota', String(2 * keys)] });
  let highest = 0;
  const peakMib = () => {
    highest = Math.max(highest, peakMibOfTree(server.pid));
    return highest;
  };
  const stopSampling = repeat(MEMORY_SAMPLE_MS, peakMib);
  try {
    return await work({ ...server, peakMib });
  } finally {
    stopSampling();
    await server.stop();
  }
}

async function repeatMany(what: string, to: number, work: (index: number) => Promise<unknown>) {
  let next = 0;
  const connection = async () => {
    while (next < to) {
      if (next % PROGRESS_EVERY === 0) console.error(`${what}: ${next} done`);
      await work(next++);
    }
  };
  await Promise.all(Array.from({ length: CONNECTIONS }, connection));
}

async function createOldFolder(): Promise<void> {
  rmSync(folder, { recursive: true, force: true });
  mkdirSync(folder, { recursive: true });
  await withServer(() => callOperator(data, 'CreateCheckpoint', {}));
  await addPastCalls(data, calls);
}

async function addKeysAndUploads(target: Target): Promise<Filled> {
  const keyIds: string[] = [];
  await repeatMany('Creating keys', keys, async () => keyIds.push(await createKey(target)));
  await repeatMany('Using keys', keys, (index) =>
    call(target, 'GenerateDataKey', { KeyId: keyIds[index], KeySpec: 'AES_256' }),
  );
  await s3(target, 'PUT', '/aged');
  await repeatMany('Storing objects', uploaded, (index) => put(target, pathOf(index), keyIds[0]));
  return { keyIds, objects: uploaded };
}

async function save(filled: Filled): Promise<Filled> {
  await replaceFileDurably(record, JSON.stringify(filled), 0o600);
  return filled;
}

const rowIdOf = (index: number): string => pathOf(index).slice(1);

function* rowIdsFrom(first: number): Generator<string> {
  for (let index = first; index < objects; index += 1) {
    if (index % PROGRESS_EVERY === 0) console.error(`Copying objects: ${index} done`);
    yield rowIdOf(index);
  }
}

/** Adds what the data folder still lacks. */
async function fill(): Promise<Filled> {
  if (!existsSync(record)) {
    await createOldFolder();
    await save(await withServer((server) => addKeysAndUploads(targetOf(server))));
  }
  const filled: Filled = JSON.parse(readFileSync(record, 'utf8'));
  if (filled.objects > objects) throw new Error(`${folder} has ${filled.objects} objects. Delete it first.`);
  if (filled.objects === objects) return filled;
  await addCopies(data, rowIdOf(0), rowIdsFrom(filled.objects));
  return save({ ...filled, objects });
}

/**
 * Runs a step while three clients use random keys, read random objects and write one. Reports their longest
 * waits. The clients run on this thread, so the step MUST NOT block it: the server would get the blame.
 */
async function measureStep<T>(
  server: AgedServer,
  keyIds: readonly string[],
  name: string,
  step: () => Promise<T>,
): Promise<T> {
  const target = targetOf(server);
  const began = performance.now();
  let isRunning = true;
  const longestWait = async (work: () => Promise<unknown>) => {
    let longest = 0;
    for (; isRunning || longest === 0; await delay(10)) {
      const sent = performance.now();
      await work();
      longest = Math.max(longest, Math.ceil(performance.now() - sent));
    }
    return longest;
  };
  const ownDelay = monitorEventLoopDelay();
  ownDelay.enable();
  const [use, read, change, result] = await Promise.all([
    longestWait(() => call(target, 'Encrypt', encrypt(keyIds[randomInt(keys)]))),
    longestWait(() => s3(target, 'GET', pathOf(randomInt(uploaded)))),
    longestWait(() => put(target, '/aged/changed', keyIds[0])),
    step().finally(() => {
      isRunning = false;
    }),
  ]);
  ownDelay.disable();
  const seconds = (performance.now() - began) / 1000;
  const mib = server.peakMib();
  report(
    `${name}: ${seconds.toFixed(1)} s, ${mib} MiB so far; longest waits: key ${use} ms, read ${read} ms, change ${change} ms`,
    mib < LIMITS.mib && Math.max(use, read, change) < LIMITS.waitMs,
  );
  const ownMs = Math.round(ownDelay.max / 1e6);
  if (ownMs > LIMITS.waitMs / 4) console.log(`  The benchmark itself stood still for ${ownMs} ms.`);
  return result;
}

async function recount(): Promise<void> {
  const { code, stderr } = await lockholm(['admin', 'storage', 'usage', '--recount', '--data', data]);
  if (code !== 0) throw new Error(stderr);
}

async function rotateDomainKey(): Promise<void> {
  const isRotating = async () => (await callOperator(data, 'DescribeDomain', {})).Rotation !== undefined;
  if (await isRotating()) console.error('Continuing the rotation of an interrupted run.');
  else await callOperator(data, 'RotateDomainKey', {});
  while (await isRotating()) await delay(500);
}

/**
 * Deleting imported material erases it before the call is answered, as the deletion of a key does days later.
 */
async function eraseKey(target: Target): Promise<void> {
  const KeyId = await createKey(target, { Origin: 'EXTERNAL' });
  const wrapping = { KeyId, WrappingAlgorithm: 'RSAES_OAEP_SHA_256', WrappingKeySpec: 'RSA_2048' };
  const { PublicKey, ImportToken } = await call(target, 'GetParametersForImport', wrapping);
  const key = createPublicKey({ key: Buffer.from(textIn(PublicKey), 'base64'), format: 'der', type: 'spki' });
  const wrapped = publicEncrypt(
    { key, padding: constants.RSA_PKCS1_OAEP_PADDING, oaepHash: 'sha256' },
    randomBytes(32),
  );
  const material = {
    EncryptedKeyMaterial: wrapped.toString('base64'),
    ExpirationModel: 'KEY_MATERIAL_DOES_NOT_EXPIRE',
  };
  await call(target, 'ImportKeyMaterial', { KeyId, ImportToken, ...material });
  await call(target, 'DeleteImportedKeyMaterial', { KeyId });
}

/** Throws a Failure unless the backup folder has space for the snapshot. */
function requireBackupFolder(): void {
  const needed = (objects + keys) * SNAPSHOT_BYTES_EACH;
  const space = existsSync(backupFolder) ? statfsSync(backupFolder) : undefined;
  if (space !== undefined && space.bavail * space.bsize >= needed) return;
  throw new Failure(
    `The snapshot needs an existing folder with ${Math.ceil(needed / 2 ** 20)} MiB of free space, which ${backupFolder} is not. ` +
      'Name a folder on another disk than the clone’s with --backup-folder.',
  );
}

function describeBackupFolder(): string {
  if (statSync(backupFolder).dev === statSync(data).dev)
    return 'on the data’s file system, although the sizing guide requires a separate disk';
  return statfsSync(backupFolder).type === TMPFS
    ? 'in memory, in place of the separate disk that the sizing guide requires'
    : 'on another file system than the data';
}

/** Writes a snapshot into a new folder in `parent`, and returns the snapshot's id. */
async function takeSnapshot(parent: string): Promise<string> {
  const { BackupId, Path } = await callOperator(data, 'CreateBackup', {
    Path: join(parent, 'snapshot'),
  });
  for (let status = 'Running'; status !== 'Complete'; await delay(500)) {
    status =
      (await callOperator(data, 'ListBackups', {})).Backups.find((each) => each.BackupId === BackupId)
        ?.Status ?? '';
    if (status === 'Failed') throw new Error(`the snapshot ${Path} has failed`);
  }
  return BackupId;
}

async function askCustody(target: Target, KeyId: string | undefined): Promise<void> {
  const arn = textIn(((await call(target, 'DescribeKey', { KeyId })).KeyMetadata as Input).Arn);
  const { code, stderr } = await lockholm(['custody', 'report', arn, '--data', data]);
  if (code !== 0) throw new Error(stderr);
}

/** Returns the CPU time that the server has used, in seconds. */
const cpuOf = ({ pid }: TestServer): number => cpuSeconds(pid) ?? Number.NaN;

/** Prints the server's CPU time for a question, while no other client calls. */
async function measureQuestion(server: TestServer, KeyId: string | undefined): Promise<void> {
  const before = cpuOf(server);
  await askCustody(targetOf(server), KeyId);
  console.log(`  Alone, it takes ${(cpuOf(server) - before).toFixed(2)} CPU-seconds.`);
}

/** Waits for the background work that follows a start, such as the comparison of rows with the audit log. */
async function waitUntilIdle(server: TestServer): Promise<void> {
  for (let waited = 0; waited < IDLE_WITHIN_MS; waited += SETTLE_MS) {
    const before = cpuOf(server);
    await delay(SETTLE_MS);
    if (cpuOf(server) - before < (IDLE_SHARE * SETTLE_MS) / 1000) return;
  }
  throw new Error(`the server is still busy ${IDLE_WITHIN_MS / 1000} s after its start`);
}

/**
 * Compares the CPU time of Encrypt with that of a new server. Only their data may differ, so `aged` MUST have
 * just started too. Otherwise it alone would run the scrub, which begins ten minutes after a start, and V8
 * would have optimized its code for other requests.
 *
 * Both servers are loaded at the same time, so that changes in the machine's speed affect them equally. The
 * load is one long turn, because a server processes its audit events in periodic batches. A short turn would
 * include or miss a whole batch.
 */
async function compareEncrypt(aged: AgedServer, KeyId: string | undefined): Promise<void> {
  await waitUntilIdle(aged);
  const fresh = await startProcess();
  const turn = async (server: TestServer, key: string | undefined) => {
    const target = targetOf(server);
    const requests = [{ bytes: (await kmsRequest(target, 'Encrypt', encrypt(key))).toString('base64') }];
    const plan = {
      warmUpMs: WARM_UP_MS,
      measureMs: Number(values.seconds) * 1000,
      host: '127.0.0.1',
      port: target.port,
      connections: CONNECTIONS,
    };
    const result = await measureTurn('load.ts', { ...plan, requests }, { server: server.pid });
    if (result.errors > 0) throw new Error(`a call failed: ${result.firstError}`);
    return result.requestsPerCpuSecond ?? Number.NaN;
  };
  try {
    const freshKey = await createKey(targetOf(fresh));
    const [freshRate, agedRate] = await Promise.all([turn(fresh, freshKey), turn(aged, KeyId)]);
    const ratio = freshRate / agedRate;
    const mib = aged.peakMib();
    report(
      `Encrypt: ${ratio.toFixed(2)} times the CPU time of a new server, ${mib} MiB since a restart`,
      ratio <= LIMITS.cpuRatio && mib < LIMITS.mib,
    );
  } finally {
    await fresh.stop();
  }
}

await main(requireBackupFolder);
const { keyIds } = await fill();
const began = performance.now();
await withServer(async (server) => {
  const target = targetOf(server);
  console.log(`${calls} past calls, ${objects} objects, ${keys} keys`);
  console.log(`database: ${Math.round(statSync(databasePath(data)).size / 2 ** 20)} MiB`);
  console.log(`backup: ${backupFolder}, ${describeBackupFolder()}`);
  console.log(`start: ${((performance.now() - began) / 1000).toFixed(1)} s, ${server.peakMib()} MiB`);
  // A start continues in the background.
  await delay(SETTLE_MS);
  console.log(`  With the next ${SETTLE_MS / 1000} s, it takes ${cpuOf(server).toFixed(2)} CPU-seconds.`);
  const measure = <T>(name: string, step: () => Promise<T>) => measureStep(server, keyIds, name, step);
  // This also counts the copies.
  await measure('recount', recount);
  await measure('rotation of the domain key', rotateDomainKey);
  await measure('erasure of a key', () => eraseKey(target));
  using snapshots = createTemporaryFolder(join(backupFolder, 'lockholm-aged-'));
  const BackupId = await measure('snapshot', () => takeSnapshot(snapshots.path));
  await measure('deletion of the snapshot', () => callOperator(data, 'DeleteBackup', { BackupId }));
  await measure('custody question about the key of all objects', () => askCustody(target, keyIds[0]));
  await measureQuestion(server, keyIds[0]);
  await measure('custody question about another key', () => askCustody(target, keyIds.at(-1)));
  await measureQuestion(server, keyIds.at(-1));
  await measure('checkpoint', () => callOperator(data, 'CreateCheckpoint', {}));
});
await withServer((server) => compareEncrypt(server, keyIds[0])).finally(() => agent.destroy());
console.error(`The data stays in ${folder}. Delete it to fill it again.`);
