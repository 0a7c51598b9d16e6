/**
 * Compares servers without a backup, with a backup directory and with a backup bucket, using stock clients.
 */
import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { appendFileSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { assertDefined } from '../../src/base/ids.ts';
import { MIB } from '../../src/base/lru-cache.ts';
import type { TestStore } from '../../test/support/buckets.ts';
import { lockholmMain } from '../../test/support/environment.ts';
import { cpuSeconds } from '../harness/cpu.ts';
import { BUCKET, type Deployment, deploy } from '../harness/deployment.ts';
import { median, quantile } from '../harness/results.ts';
import { logProgress } from '../harness/workbench.ts';

interface Settings {
  /** The size of the large file. */
  readonly mib: number;
  readonly rounds: number;
  /** A folder for the client's files. */
  readonly folder: string;
  readonly store: TestStore;
  readonly interrupt: AbortSignal;
}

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

const largeFileIn = (folder: string): string => join(folder, 'large');

async function elapsedMs(work: () => Promise<unknown>): Promise<number> {
  const began = performance.now();
  await work();
  return performance.now() - began;
}

/** The rate is that of the whole command. The CPU time also includes the backup's copy of an upload. */
async function transfer(server: Deployment, from: string, to: string, settings: Settings): Promise<Transfer> {
  const { mib, folder, interrupt } = settings;
  const cpuMs = () => 1000 * assertDefined(cpuSeconds(server.pid), 'the CPU time');
  const before = cpuMs();
  const ms = await elapsedMs(() => server.copy(from, to, interrupt));
  if (from === largeFileIn(folder)) await server.waitForBackup();
  return { cpuMsPerMib: (cpuMs() - before) / mib, mibPerSecond: (1000 * mib) / ms };
}

/** Each upload gets a new key, so that no measurement includes the deletion of an earlier object. */
const newObjectUrl = (): string => `s3://${BUCKET}/${randomUUID()}`;

async function measureRound(server: Deployment, settings: Settings): Promise<Round> {
  const { mib, folder } = settings;
  const url = newObjectUrl();
  const downloaded = join(folder, 'downloaded');
  const upload = await transfer(server, largeFileIn(folder), url, settings);
  const download = await transfer(server, url, downloaded, settings);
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

/** Returns a Markdown table with the median of each figure. */
export async function compareBackups(settings: Settings): Promise<string> {
  const { mib, rounds, folder, store } = settings;
  for (let written = 0; written < mib; written++) appendFileSync(largeFileIn(folder), randomBytes(MIB));
  await using closing = new AsyncDisposableStack();
  const columns: { title: string; server: Deployment; results: Round[] }[] = [];
  for (const [title, backup] of [
    ['No backup', 'none'],
    ['Backup directory', 'directory'],
    ['Backup bucket', store.newPrefix()],
  ] as const) {
    logProgress(`${title}: starting and warming up`);
    const server = await deploy(closing, lockholmMain, { backup });
    await measureRound(server, settings);
    columns.push({ title, server, results: [] });
  }
  for (let round = 1; round <= rounds; round++) {
    logProgress(`Round ${round} of ${rounds}`);
    for (const { server, results } of columns) results.push(await measureRound(server, settings));
  }
  const row = (title: string, cell: (column: (typeof columns)[number]) => string) =>
    `| ${[title, ...columns.map(cell)].join(' | ')} |`;
  return [
    `Large transfers are \`aws s3 cp\` of ${mib} MiB.\n`,
    row('Measurement', ({ title }) => title),
    row('---', () => '---:'),
    ...figures.map(([title, digits, of]) =>
      row(title, ({ results }) => median(results.map(of)).toFixed(digits)),
    ),
    row('Backup process, peak MiB over all rounds', ({ server }) => String(server.backupPeakMib() ?? 'n/a')),
  ].join('\n');
}
