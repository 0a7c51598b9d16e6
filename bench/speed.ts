/**
 * Measures throughput, latency and CPU time of a server from `lockholm init`, and of other servers, on Linux.
 * It prints tables, saves the results as JSON, and draws a chart in an SVG file beside them.
 *
 * Usage: npm run bench -- speed [--publish] [--runs N] [--seconds N] [--warm-up N] [--redraw]
 *
 * `--publish` uses the files in docs/images/ instead of bench/results/, and updates the pages' tables.
 * `--redraw` reads the results instead of measuring. Each run starts its own servers, because two processes
 * of one program differ more than two measurements of one process. The results are saved after every run.
 */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempDisposableSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname } from 'node:path';
import { parseArgs } from 'node:util';
import { assertDefined } from '../src/base/ids.ts';
import { skipWithout } from '../test/support/programs.ts';
import { benchPath, projectPath } from './harness/paths.ts';
import { currentMachine } from './harness/results.ts';
import { logProgress } from './harness/workbench.ts';
import { renderChart } from './speed/chart.ts';
import { inTurns, measureLoad } from './speed/measure.ts';
import { isLockholm, type Results, type Sample, WITHOUT_BACKUP } from './speed/results.ts';
import { PART_MIB } from './speed/s3-client.ts';
import type { PreparedLoad } from './speed/send.ts';
import { type MeasuredServer, startServers } from './speed/servers.ts';
import { renderPages, renderTables } from './speed/tables.ts';

const { values: options } = parseArgs({
  options: {
    publish: { type: 'boolean', default: false },
    runs: { type: 'string', default: '3' },
    seconds: { type: 'string', default: '2' },
    'warm-up': { type: 'string', default: '5' },
    redraw: { type: 'boolean', default: false },
  },
});
const runs = Number(options.runs);
const seconds = Number(options.seconds);
const jitSeconds = Number(options['warm-up']);
assert.ok(
  runs >= 1 && seconds > 0 && jitSeconds > 0,
  '--runs, --seconds and --warm-up take positive numbers.',
);
const resultsFile = options.publish
  ? projectPath('docs/images/speed.json')
  : benchPath('results', 'speed.json');

/** The warm-up of a server that has nothing to compile. */
const SHORT_WARM_UP_SECONDS = 0.3;

interface Workload {
  readonly title: string;
  readonly mibPerRequest?: number;
  /** Lockholm first runs this workload for `--warm-up` seconds, so that V8 optimizes its code. */
  readonly needsJit?: true;
  /** Lockholm is also measured without a backup. In other workloads, the difference is within the noise. */
  readonly showsBackupCost?: true;
  /** Returns undefined if the server lacks the API. */
  prepare(server: MeasuredServer, seconds: number): Promise<PreparedLoad> | PreparedLoad | undefined;
}

/** Each download must follow its upload. */
const workloads: readonly Workload[] = [
  { title: 'Encrypt, 64 in flight', needsJit: true, prepare: ({ kms }, time) => kms?.('Encrypt', 64, time) },
  { title: 'Encrypt, one at a time', prepare: ({ kms }, time) => kms?.('Encrypt', 1, time) },
  { title: 'Sign a digest', needsJit: true, prepare: ({ kms }, time) => kms?.('Sign', 16, time) },
  { title: 'Verify a digest', prepare: ({ kms }, time) => kms?.('Verify', 16, time) },
  { title: 'Upload 4 KiB objects', needsJit: true, prepare: ({ s3 }, time) => s3?.uploadSmall(time) },
  { title: 'Upload 4 KiB, one at a time', prepare: ({ s3 }, time) => s3?.uploadSmall(time, 1) },
  { title: 'Download 4 KiB objects', needsJit: true, prepare: ({ s3 }, time) => s3?.downloadSmall(time) },
  { title: 'Download 4 KiB, one at a time', prepare: ({ s3 }, time) => s3?.downloadSmall(time, 1) },
  {
    title: 'Upload large files',
    showsBackupCost: true,
    mibPerRequest: PART_MIB,
    prepare: ({ s3 }, time) => s3?.uploadLarge(time),
  },
  {
    title: 'Download large files',
    mibPerRequest: PART_MIB,
    prepare: ({ s3 }, time) => s3?.downloadLarge(time),
  },
];

async function measure(workload: Workload, server: MeasuredServer): Promise<Sample | undefined> {
  if (server.name === WITHOUT_BACKUP && !workload.showsBackupCost) return undefined;
  const warmUpSeconds = workload.needsJit && isLockholm(server.name) ? jitSeconds : SHORT_WARM_UP_SECONDS;
  const warmUp = await workload.prepare(server, warmUpSeconds);
  if (warmUp === undefined) return undefined;
  await warmUp();
  return measureLoad(workload, server, () => assertDefined(workload.prepare(server, seconds), 'the load'));
}

async function measureRun(run: number, interrupt: AbortSignal): Promise<Sample[]> {
  await using closing = new AsyncDisposableStack();
  // The system's temporary folder may be in memory, where syncs would cost nothing.
  mkdirSync(benchPath('.cache'), { recursive: true });
  process.env.TMPDIR = closing.use(mkdtempDisposableSync(benchPath('.cache', 'tmp-'))).path;
  const servers = await startServers(closing);
  const samples: Sample[] = [];
  for (const workload of workloads)
    for (const server of inTurns(servers, run - 1)) {
      interrupt.throwIfAborted();
      const sample = await measure(workload, server);
      if (sample === undefined) continue;
      logProgress(`${sample.workload}: ${sample.server}, ${sample.requests} requests in ${sample.seconds} s`);
      samples.push(sample);
    }
  return samples;
}

if (!options.redraw) {
  assert.ifError(skipWithout('vault', 'minio', 'weed', 'go') || undefined);
  // An interrupt fails the run, so that the servers stop and their gigabytes of data are removed.
  const interrupt = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => interrupt.abort());
  mkdirSync(dirname(resultsFile), { recursive: true });
  const samples: Sample[] = [];
  for (let run = 1; run <= runs; run++) {
    logProgress(`Run ${run} of ${runs}`);
    samples.push(...(await measureRun(run, interrupt.signal)));
    const results: Results = { machine: currentMachine(), caller: 'an IAM role', runs: run, samples };
    writeFileSync(resultsFile, `${JSON.stringify(results, undefined, 2)}\n`);
  }
}

const results: Results = JSON.parse(readFileSync(resultsFile, 'utf8'));
const chartFile = resultsFile.replace(/json$/, 'svg');
writeFileSync(chartFile, renderChart(results));
if (options.publish) for (const [path, text] of renderPages(results)) writeFileSync(path, text);
console.log(`${renderTables(results)}\n\nResults: ${resultsFile}\nChart: ${chartFile}`);
