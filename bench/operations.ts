/** The table of operations. docs/internals/testing.md#benchmarks explains how to read it. */
import { lockholmMain } from '../test/support/environment.ts';
import { buildCommit } from './harness/commit.ts';
import { useTemporaryFolder } from './harness/paths.ts';
import { currentMachine } from './harness/statistics.ts';
import { auditRows } from './rows/audit.ts';
import { backupRows } from './rows/backup.ts';
import { clusterRows } from './rows/cluster.ts';
import { fileRows } from './rows/files.ts';
import { hsmRows } from './rows/hsm.ts';
import { jobRows } from './rows/jobs.ts';
import { keyRows } from './rows/keys.ts';
import { listingRows } from './rows/listing.ts';
import { objectRows } from './rows/objects.ts';
import { oldLogRows } from './rows/old-log.ts';
import { testServerRows } from './rows/test-server.ts';
import { transferRows } from './rows/transfers.ts';
import { volumeRows } from './rows/volumes.ts';
import { hasFailed, measureRow, type RowResult } from './table/measure.ts';
import { type Options, readOptions, selectRows, usage } from './table/options.ts';
import { renderReport } from './table/report.ts';
import type { Row, Stage } from './table/row.ts';

/** The rows of a group share their servers, which stop before the next group begins. */
const GROUPS: readonly (readonly Row[])[] = [
  listingRows,
  auditRows,
  keyRows,
  testServerRows,
  objectRows,
  transferRows,
  volumeRows,
  backupRows,
  oldLogRows,
  fileRows,
  hsmRows,
  jobRows,
  clusterRows,
];

async function* measureGroup(rows: readonly Row[], options: Options, program: string, other?: string) {
  await using closing = new AsyncDisposableStack();
  useTemporaryFolder(closing);
  const stage: Stage = { closing, program, seed: options.seed };
  const otherStage = other === undefined ? undefined : { ...stage, program: other };
  for (const row of rows) {
    const began = performance.now();
    const result = await measureRow(row, options, stage, otherStage);
    const seconds = Math.round((performance.now() - began) / 1000);
    console.error(`${row.name}: ${hasFailed(result) ? 'failed' : 'done'} after ${seconds} s`);
    yield result;
  }
}

/** Measures the rows that the arguments select, and prints them. Sets the exit code if a row fails. */
export async function runTable(args: readonly string[]): Promise<void> {
  const options = readOptions(args);
  if (options === undefined) return console.log(usage(GROUPS.flat()));
  const groups = selectRows(GROUPS, options.filters);
  const program = options.commit === undefined ? lockholmMain : await buildCommit(options.commit);
  const other = options.against === undefined ? undefined : await buildCommit(options.against);

  // After an interrupt the current row ends first, so that the servers stop and their data is removed.
  const interrupt = new AbortController();
  for (const signal of ['SIGINT', 'SIGTERM']) process.once(signal, () => interrupt.abort());
  const results: RowResult[] = [];
  for (const rows of groups)
    for await (const result of measureGroup(rows, options, program, other)) {
      interrupt.signal.throwIfAborted();
      results.push(result);
    }
  const report = { machine: currentMachine(), options, results };
  console.log(options.json ? JSON.stringify(report, undefined, 2) : renderReport(report));
  if (results.some(hasFailed)) process.exitCode = 1;
}
