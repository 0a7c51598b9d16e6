/**
 * Shows that an old, large server starts, rotates its domain key, erases a key, takes a snapshot and answers
 * a custody question in bounded memory, without holding up reads. It runs on Linux, and on SQLite. Usage: npm
 * run bench -- aged [--calls N] [--objects N] [--keys N] [--seconds N]
 *
 * The first run fills a data folder in bench/.cache. Later runs use it again, and add objects if they ask for
 * more. The first 10,000 objects are uploaded, and clients read those. The others are copies
 * (copied-objects.ts). With the defaults the folder takes about 6 GB, and as much again for the snapshot.
 *
 * The run fails if the API process needs 512 MiB, a use of a key or a read of an object takes 250 ms, a
 * change takes 500 ms, or Encrypt costs 10 % more CPU time than on a new server.
 */
import { constants, createPublicKey, publicEncrypt, randomBytes, randomInt } from 'node:crypto';
import { existsSync, mkdirSync, readFileSync, rmSync, statSync } from 'node:fs';
import { Agent } from 'node:http';
import { join } from 'node:path';
import { monitorEventLoopDelay } from 'node:perf_hooks';
import { setTimeout as delay } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { databasePath } from '../src/base/files/data-files.ts';
import { replaceFileDurably } from '../src/base/files/durable-file.ts';
import { callOperator } from '../src/cli/client/operator-client.ts';
import { lockholm } from '../test/support/command-line.ts';
import { allowOnDemandBackups, startProcess, type TestServer } from '../test/support/server.ts';
import { credentialsIn } from './contenders/lockholm.ts';
import { addCopies, scatteredName } from './copied-objects.ts';
import { addPastCalls } from './filler.ts';
import { cpuSeconds, peakMib } from './harness/cpu.ts';
import { measureTurn, spanOf } from './harness/measure.ts';
import { benchPath } from './harness/paths.ts';
import { call, type Input, kmsRequest, s3Message, send, type Target, textIn } from './harness/requests.ts';
import { median } from './harness/results.ts';

allowOnDemandBackups();

const { values } = parseArgs({
  options: {
    calls: { type: 'string', default: '100000000' },
    objects: { type: 'string', default: '1000000' },
    keys: { type: 'string', default: '100000' },
    seconds: { type: 'string', default: '5' },
  },
});
const calls = Number(values.calls);
const objects = Number(values.objects);
const keys = Number(values.keys);
const LIMITS = { mib: 512, waitMs: 250, changeMs: 500, cpuRatio: 1.1 };
const CONNECTIONS = 64;
const ROUNDS = 5;
const SETTLE_MS = 5000;
const ENCRYPTION = 'x-amz-server-side-encryption';
const PROGRESS_EVERY = 50_000;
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

async function withServer<T>(work: (server: TestServer) => Promise<T>): Promise<T> {
  const server = await startProcess({ data, args: ['--key-quota', String(2 * keys)] });
  return work(server).finally(() => server.stop());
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
  server: TestServer,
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
  const mib = peakMib(server.pid);
  report(
    `${name}: ${seconds.toFixed(1)} s, ${mib} MiB so far; longest waits: key ${use} ms, read ${read} ms, change ${change} ms`,
    mib < LIMITS.mib && Math.max(use, read) < LIMITS.waitMs && change < LIMITS.changeMs,
  );
  const ownMs = Math.round(ownDelay.max / 1e6);
  if (ownMs > LIMITS.waitMs / 2) console.log(`  The benchmark itself stood still for ${ownMs} ms.`);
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

/** Returns the id of the snapshot. */
async function takeSnapshot(): Promise<string> {
  const { BackupId, Path } = await callOperator(data, 'CreateBackup', {
    Path: join(folder, `snapshot-${Date.now()}`),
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

async function compareEncrypt(aged: TestServer, KeyId: string | undefined): Promise<void> {
  const fresh = await startProcess();
  const turn = async (server: TestServer, key: string | undefined) => {
    const target = targetOf(server);
    const requests = [{ bytes: (await kmsRequest(target, 'Encrypt', encrypt(key))).toString('base64') }];
    const plan = {
      ...spanOf(Number(values.seconds)),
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
    const ratios = [] as number[];
    for (let round = 0; round <= ROUNDS; round += 1)
      ratios.push((await turn(fresh, freshKey)) / (await turn(aged, KeyId)));
    // The first round only warms up.
    const ratio = median(ratios.slice(1));
    const mib = peakMib(aged.pid);
    report(
      `Encrypt: ${ratio.toFixed(2)} times the CPU time of a new server, ${mib} MiB so far`,
      ratio <= LIMITS.cpuRatio && mib < LIMITS.mib,
    );
  } finally {
    await fresh.stop();
  }
}

const { keyIds } = await fill();
const began = performance.now();
await withServer(async (server) => {
  const target = targetOf(server);
  console.log(`${calls} past calls, ${objects} objects, ${keys} keys`);
  console.log(`database: ${Math.round(statSync(databasePath(data)).size / 2 ** 20)} MiB`);
  console.log(`start: ${((performance.now() - began) / 1000).toFixed(1)} s, ${peakMib(server.pid)} MiB`);
  // A start continues in the background.
  await delay(SETTLE_MS);
  console.log(`  With the next ${SETTLE_MS / 1000} s, it takes ${cpuOf(server).toFixed(2)} CPU-seconds.`);
  const measure = <T>(name: string, step: () => Promise<T>) => measureStep(server, keyIds, name, step);
  // This also counts the copies.
  await measure('recount', recount);
  await measure('rotation of the domain key', rotateDomainKey);
  await measure('erasure of a key', () => eraseKey(target));
  const BackupId = await measure('snapshot', takeSnapshot);
  await measure('deletion of the snapshot', () => callOperator(data, 'DeleteBackup', { BackupId }));
  await measure('custody question about the key of all objects', () => askCustody(target, keyIds[0]));
  await measureQuestion(server, keyIds[0]);
  await measure('custody question about another key', () => askCustody(target, keyIds.at(-1)));
  await measureQuestion(server, keyIds.at(-1));
  await measure('checkpoint', () => callOperator(data, 'CreateCheckpoint', {}));
  await compareEncrypt(server, keyIds[0]);
}).finally(() => agent.destroy());
console.error(`The data stays in ${folder}. Delete it to fill it again.`);
