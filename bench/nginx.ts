/**
 * Measures what nginx takes off the API thread in large transfers, on Linux.
 *
 * Usage: npm run bench -- nginx [--rounds N]
 *
 * Three servers from `lockholm init` take turns: one that clients call directly, one behind the shipped
 * server block, and one behind a server block that uses plain HTTP on loopback. Each figure is the median of
 * the rounds, followed by the median and the range of its ratios to the direct server's figure in the same
 * round.
 */
import assert from 'node:assert/strict';
import { mkdirSync, mkdtempDisposableSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { assertDefined } from '../src/base/ids.ts';
import { lockholmMain } from '../test/support/environment.ts';
import { processesOf } from '../test/support/processes.ts';
import { skipWithout } from '../test/support/programs.ts';
import { cpuSeconds, mainThreadSeconds } from './harness/cpu.ts';
import { type Deployment, deploy, type TlsEndpoint } from './harness/deployment.ts';
import { benchPath } from './harness/paths.ts';
import { currentMachine, median } from './harness/results.ts';
import { logProgress } from './harness/workbench.ts';
import { renderMachine } from './render.ts';
import { inTurns } from './speed/measure.ts';
import { formatFigure } from './speed/results.ts';
import { FILE_MIB, newPath, S3Client } from './speed/s3-client.ts';
import { renderTable } from './speed/tables.ts';

const { values } = parseArgs({ options: { rounds: { type: 'string', default: '7' } } });
const rounds = Number(values.rounds);
assert.ok(Number.isInteger(rounds) && rounds > 0, '--rounds takes a positive integer.');
assert.ifError(skipWithout('nginx') || undefined);

const TITLES: Readonly<Record<TlsEndpoint, string>> = {
  server: 'No proxy',
  'nginx-reencrypting': 'nginx, HTTPS to the server',
  nginx: 'nginx, HTTP to the server',
};

/** The figures of one round, by the title of their row. */
type Round = Readonly<Record<string, number>>;

/** Transfers one file. The CPU time includes the backup's copy, and the rate does not. */
async function measure(step: string, server: Deployment, transfer: () => Promise<unknown>): Promise<Round> {
  const [api] = processesOf(server.pid, 'server/api-process/main');
  const pids = server.nginxPid === undefined ? [server.pid] : [server.pid, server.nginxPid];
  const read = () => ({
    thread: assertDefined(mainThreadSeconds(assertDefined(api, 'the API process')), 'its CPU time'),
    all: assertDefined(cpuSeconds(...pids), 'the CPU time'),
  });
  const before = read();
  const began = performance.now();
  await transfer();
  const seconds = (performance.now() - began) / 1000;
  await server.waitForBackup();
  const after = read();
  return {
    [`${step}: API thread, ms per MiB`]: (1000 * (after.thread - before.thread)) / FILE_MIB,
    [`${step}: all processes, ms per MiB`]: (1000 * (after.all - before.all)) / FILE_MIB,
    [`${step}: MiB/s`]: FILE_MIB / seconds,
  };
}

async function measureRound(server: Deployment): Promise<Round> {
  const s3 = new S3Client(server.role);
  const path = newPath();
  return {
    ...(await measure('Upload', server, () => s3.uploadFile(path))),
    ...(await measure('Download', server, () => s3.downloadFile(path))),
  };
}

function renderCell(row: string, measured: readonly Round[], direct: readonly Round[]): string {
  const figureIn = (round: Round | undefined) => assertDefined(round?.[row], row);
  const figure = formatFigure(median(measured.map(figureIn)));
  if (measured === direct) return figure;
  const ratios = measured.map((round, index) => figureIn(round) / figureIn(direct[index]));
  const range = [Math.min(...ratios), Math.max(...ratios)].map(formatFigure).join('–');
  return `${figure}, or ${formatFigure(median(ratios))} × (${range})`;
}

// An interrupt fails the run, so that the servers stop and their gigabytes of data are removed.
const interrupt = new AbortController();
for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => interrupt.abort());

await using closing = new AsyncDisposableStack();
// The system's temporary folder may be in memory, where syncs would cost nothing.
mkdirSync(benchPath('.cache'), { recursive: true });
process.env.TMPDIR = closing.use(mkdtempDisposableSync(benchPath('.cache', 'tmp-'))).path;

async function startColumn(tlsEndpoint: TlsEndpoint) {
  const title = TITLES[tlsEndpoint];
  logProgress(`${title}: starting and warming up`);
  const server = await deploy(closing, lockholmMain, { backup: 'directory' }, tlsEndpoint);
  await measureRound(server);
  const measured: Round[] = [];
  return { title, server, measured };
}

const direct = await startColumn('server');
const columns = [direct, await startColumn('nginx-reencrypting'), await startColumn('nginx')];
for (let round = 1; round <= rounds; round++) {
  logProgress(`Round ${round} of ${rounds}`);
  for (const { server, measured } of inTurns(columns, round)) {
    interrupt.signal.throwIfAborted();
    measured.push(await measureRound(server));
  }
}
const rows = Object.keys(direct.measured[0] ?? {}).map((row) => [
  row,
  ...columns.map(({ measured }) => renderCell(row, measured, direct.measured)),
]);
console.log(`${renderMachine(currentMachine())}\nMedians of ${rounds} rounds, with SSE-KMS and a backup.\n`);
console.log(renderTable(['Measurement', ...columns.map(({ title }) => title)], rows));
