/**
 * Measures a server as it is deployed, with TLS, SSE-KMS and stock clients, on Linux. It compares a server
 * without a backup, with a backup directory, and with a backup bucket in SeaweedFS. With `--against`, it
 * compares the upload with a backup bucket between the working tree and a commit.
 *
 * Usage: npm run bench -- production [--against COMMIT] [--mib N] [--rounds N]
 */
import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { appendFileSync, mkdirSync, mkdtempDisposableSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { parseArgs } from 'node:util';
import { assertDefined } from '../src/base/ids.ts';
import { MIB } from '../src/base/lru-cache.ts';
import { startSeaweedFs } from '../test/support/buckets.ts';
import { lockholmMain } from '../test/support/environment.ts';
import { skipWithout } from '../test/support/programs.ts';
import { buildCommit, measurePairs, renderComparison } from './against.ts';
import { programIn } from './contenders/lockholm.ts';
import { cpuSeconds } from './harness/cpu.ts';
import { BUCKET, type Deployment, deploy } from './harness/deployment.ts';
import { benchPath } from './harness/paths.ts';
import { currentMachine, median, quantile } from './harness/results.ts';
import { logProgress } from './harness/workbench.ts';
import { renderMachine } from './render.ts';

const SMALL_BODY = randomBytes(4096);
const SMALL_REQUESTS = 200;

interface Transfer {
  readonly cpuMsPerMib: number;
  readonly mibPerSecond: number;
}

interface Round {
  readonly upload: Transfer;
  readonly download: Transfer;
  /** The latency of each small request, in milliseconds. */
  readonly puts: readonly number[];
  readonly gets: readonly number[];
}

const figures: readonly (readonly [title: string, digits: number, of: (round: Round) => number])[] = [
  ['Large upload, CPU ms per MiB', 1, ({ upload }) => upload.cpuMsPerMib],
  ['Large upload, MiB/s', 0, ({ upload }) => upload.mibPerSecond],
  ['Large download, CPU ms per MiB', 1, ({ download }) => download.cpuMsPerMib],
  ['Large download, MiB/s', 0, ({ download }) => download.mibPerSecond],
  ['4 KiB upload, median ms', 1, ({ puts }) => median(puts)],
  ['4 KiB upload, p99 ms', 1, ({ puts }) => quantile(puts, 0.99)],
  ['4 KiB download, median ms', 1, ({ gets }) => median(gets)],
  ['4 KiB download, p99 ms', 1, ({ gets }) => quantile(gets, 0.99)],
];

const { values } = parseArgs({
  options: {
    against: { type: 'string' },
    mib: { type: 'string', default: '256' },
    rounds: { type: 'string' },
  },
});
const mib = Number(values.mib);
const rounds = Number(values.rounds ?? (values.against === undefined ? 5 : 10));
assert.ok(
  [mib, rounds].every((value) => Number.isInteger(value) && value > 0),
  '--mib and --rounds take positive integers.',
);
assert.ifError(skipWithout('weed', 'python-clients') || undefined);

// An interrupt fails the next transfer, so that the servers stop and their gigabytes of data are removed.
const interrupt = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => interrupt.abort());

await using closing = new AsyncDisposableStack();
// The system's temporary folder may be in memory, where syncs would cost nothing.
mkdirSync(benchPath('.cache'), { recursive: true });
const folder = closing.use(mkdtempDisposableSync(benchPath('.cache', 'tmp-'))).path;
process.env.TMPDIR = folder;
const largeFile = join(folder, 'large');
for (let written = 0; written < mib; written++) appendFileSync(largeFile, randomBytes(MIB));
const store = closing.adopt(await startSeaweedFs(), (started) => started.stop());

async function elapsedMs(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await work();
  return performance.now() - began;
}

/** The rate is that of the whole command. The CPU time also includes the backup's copy of an upload. */
async function transfer(server: Deployment, from: string, to: string): Promise<Transfer> {
  const cpuMs = () => 1000 * assertDefined(cpuSeconds(server.pid), 'the CPU time');
  const before = cpuMs();
  const ms = await elapsedMs(() => server.copy(from, to, interrupt.signal));
  if (from === largeFile) await server.waitForBackup();
  return { cpuMsPerMib: (cpuMs() - before) / mib, mibPerSecond: (1000 * mib) / ms };
}

/** Each upload gets a new key, so that no measurement includes the deletion of an earlier object. */
const newObjectUrl = (): string => `s3://${BUCKET}/${randomUUID()}`;

async function measureRound(server: Deployment): Promise<Round> {
  const url = newObjectUrl();
  const downloaded = join(folder, 'downloaded');
  const upload = await transfer(server, largeFile, url);
  const download = await transfer(server, url, downloaded);
  assert.equal(statSync(downloaded).size, mib * MIB);
  rmSync(downloaded);

  const objects = Array.from({ length: SMALL_REQUESTS }, () => ({ Bucket: BUCKET, Key: randomUUID() }));
  const puts: number[] = [];
  const gets: number[] = [];
  for (const object of objects)
    puts.push(await elapsedMs(() => server.s3.putObject({ ...object, Body: SMALL_BODY })));
  await server.waitForBackup();
  for (const object of objects) {
    const get = async () => {
      const { Body, ServerSideEncryption } = await server.s3.getObject(object);
      assert.equal((await Body?.transformToByteArray())?.length, SMALL_BODY.length);
      assert.equal(ServerSideEncryption, 'aws:kms');
    };
    gets.push(await elapsedMs(get));
  }
  return { upload, download, puts, gets };
}

async function compareConfigurations(): Promise<string[]> {
  const columns: { title: string; server: Deployment; results: Round[] }[] = [];
  for (const [title, backup] of [
    ['No backup', 'none'],
    ['Backup directory', 'directory'],
    ['Backup bucket', store.newPrefix()],
  ] as const) {
    logProgress(`${title}: starting and warming up`);
    const server = await deploy(closing, lockholmMain, backup);
    await measureRound(server);
    columns.push({ title, server, results: [] });
  }
  for (let round = 1; round <= rounds; round++) {
    logProgress(`Round ${round} of ${rounds}`);
    for (const { server, results } of columns) results.push(await measureRound(server));
  }
  const row = (title: string, cell: (column: (typeof columns)[number]) => string) =>
    `| ${[title, ...columns.map(cell)].join(' | ')} |`;
  return [
    `Medians of ${rounds} rounds, with TLS and SSE-KMS. Large transfers are \`aws s3 cp\` of ${mib} MiB.\n`,
    row('Measurement', ({ title }) => title),
    row('---', () => '---:'),
    ...figures.map(([title, digits, of]) =>
      row(title, ({ results }) => median(results.map(of)).toFixed(digits)),
    ),
    row('Backup process, peak MiB over all rounds', ({ server }) => String(server.backupPeakMib() ?? 'n/a')),
  ];
}

async function compareVersions(commit: string): Promise<string[]> {
  const earlierProgram = programIn(await buildCommit(commit));
  logProgress('Starting and warming up');
  const now = await deploy(closing, lockholmMain, store.newPrefix());
  const then = await deploy(closing, earlierProgram, store.newPrefix());
  const cost = async (server: Deployment) => (await transfer(server, largeFile, newObjectUrl())).cpuMsPerMib;
  for (const server of [now, then]) await cost(server);
  const title = `CPU time of an upload of ${mib} MiB with a backup bucket, as a share of ${commit}`;
  const ratios = await measurePairs('Upload', rounds, now, then, cost);
  return [
    renderComparison({ title, ratios }),
    `Peak memory of the backup process: ${now.backupPeakMib()} MiB, and ${then.backupPeakMib()} MiB in ${commit}`,
  ];
}

const lines =
  values.against === undefined ? await compareConfigurations() : await compareVersions(values.against);
console.log([renderMachine(currentMachine()), ...lines].join('\n'));
