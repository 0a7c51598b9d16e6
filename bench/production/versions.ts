/**
 * Compares the working tree with a commit, and with itself without a backup. The servers take turns, so
 * each round yields a ratio of two figures that were measured within seconds of each other.
 */
import { assertDefined } from '../../src/base/ids.ts';
import { lockholmMain } from '../../test/support/environment.ts';
import { buildCommit } from '../against.ts';
import { programIn } from '../contenders/lockholm.ts';
import { peakMibOfTree } from '../harness/cpu.ts';
import type { Storage } from '../harness/deployment.ts';
import { median, quantile } from '../harness/results.ts';
import { logProgress } from '../harness/workbench.ts';
import { WARM_UP_SECONDS } from '../rounds.ts';
import { inTurns, measureLoad } from '../speed/measure.ts';
import { backedUpThroughput, cpuTime, type Metric, type Sample, throughput } from '../speed/results.ts';
import { FILE_MIB, newPath, PART_MIB } from '../speed/s3-client.ts';
import { type LockholmServer, startLockholm } from '../speed/servers.ts';
import { renderTable } from '../speed/tables.ts';

interface Settings {
  readonly commit: string;
  /** The data that one server transfers in one turn. It is rounded up to whole files. */
  readonly mib: number;
  readonly rounds: number;
  readonly only: 'transfers' | 'encrypt' | undefined;
  /** Returns the storage of one more server. */
  readonly newStorage: () => Storage;
  readonly interrupt: AbortSignal;
}

const UPLOAD = 'Upload';
const FIRST_DOWNLOAD = 'First download';
const REPEATED_DOWNLOAD = 'Repeated download';
const ENCRYPT_CONNECTIONS = 64;
const ENCRYPT_SECONDS = 2;

/** Returns a row of the table. Both lists have one figure for each round. */
function compare(
  title: string,
  ours: readonly number[],
  baseline: string,
  theirs: readonly number[],
): string[] {
  const ratios = ours.map((figure, round) => figure / assertDefined(theirs[round], 'the paired figure'));
  const at = (share: number) => quantile(ratios, share).toFixed(2);
  const quartiles = ratios.length > 1 ? `${at(0.25)}–${at(0.75)}` : '';
  return [title, median(ours).toFixed(1), baseline, median(theirs).toFixed(1), at(0.5), quartiles];
}

/** Uploads new files, downloads each of them once, and then downloads one of them repeatedly. */
async function measureTransfers(servers: readonly LockholmServer[], files: number, interrupt: AbortSignal) {
  const repeated = newPath();
  const paths = [repeated, ...Array.from({ length: files - 1 }, newPath)];
  const steps: Record<string, (server: LockholmServer, path: string) => Promise<number[]>> = {
    [UPLOAD]: ({ s3 }, path) => s3.uploadFile(path),
    [FIRST_DOWNLOAD]: ({ s3 }, path) => s3.downloadFile(path),
    [REPEATED_DOWNLOAD]: ({ s3 }) => s3.downloadFile(repeated),
  };
  const samples: Sample[] = [];
  for (const [title, transfer] of Object.entries(steps))
    for (const server of servers) {
      interrupt.throwIfAborted();
      const load = async () => {
        const latencies: number[] = [];
        for (const path of paths) latencies.push(...(await transfer(server, path)));
        return latencies;
      };
      samples.push(await measureLoad({ title, mibPerRequest: PART_MIB }, server, () => load));
    }
  return samples;
}

async function compareTransfers(now: LockholmServer, then: LockholmServer, settings: Settings) {
  const { mib, rounds, newStorage, interrupt } = settings;
  await using closing = new AsyncDisposableStack();
  const noBackup = await startLockholm(closing, 'no backup', lockholmMain, {
    ...newStorage(),
    backup: 'none',
  });
  const servers = [then, now, noBackup];
  const files = Math.ceil(mib / FILE_MIB);
  const samples: Sample[] = [];
  for (let round = 0; round <= rounds; round++) {
    logProgress(round === 0 ? 'Transfers: warming up' : `Transfers: round ${round} of ${rounds}`);
    const measured = await measureTransfers(inTurns(servers, round), files, interrupt);
    if (round > 0) samples.push(...measured);
  }
  const rows = (step: string, unit: string, metric: Metric, baselines: readonly LockholmServer[]) => {
    const figuresOf = ({ name }: LockholmServer) =>
      samples.filter(({ workload, server }) => workload === step && server === name).map(metric.measure);
    return baselines.map((other) =>
      compare(`${step}, ${unit}`, figuresOf(now), other.name, figuresOf(other)),
    );
  };
  return [
    ...rows(UPLOAD, 'CPU ms per MiB', cpuTime, [then, noBackup]),
    ...rows(UPLOAD, 'MiB/s until backed up', backedUpThroughput, [then]),
    ...rows(FIRST_DOWNLOAD, 'MiB/s', throughput, [then]),
    ...rows(REPEATED_DOWNLOAD, 'MiB/s', throughput, [then]),
    compare('Peak memory, sum of all processes, MiB', [peakMibOfTree(now.pid)], then.name, [
      peakMibOfTree(then.pid),
    ]),
  ];
}

/** Measures what the role's policies add to the cheapest request. */
async function compareCallers(server: LockholmServer, { rounds, interrupt }: Settings): Promise<string[]> {
  const title = `Encrypt as a role in ${server.name}, CPU µs`;
  logProgress(title);
  const role: number[] = [];
  const root: number[] = [];
  const callers = [
    { prepare: server.kms, figures: role },
    { prepare: server.kmsAsRoot, figures: root },
  ];
  for (let round = 0; round <= rounds; round++)
    for (const { prepare, figures } of inTurns(callers, round)) {
      interrupt.throwIfAborted();
      const seconds = round === 0 ? WARM_UP_SECONDS : ENCRYPT_SECONDS;
      const sample = await measureLoad({ title }, server, () =>
        prepare('Encrypt', ENCRYPT_CONNECTIONS, seconds),
      );
      if (round > 0) figures.push(cpuTime.measure(sample));
    }
  return compare(title, role, 'root user', root);
}

/** Returns a Markdown table with the median of each figure, and the median and quartiles of its ratios. */
export async function compareVersions(settings: Settings): Promise<string> {
  const { commit, only, newStorage } = settings;
  const earlierProgram = programIn(await buildCommit(commit));
  await using closing = new AsyncDisposableStack();
  const now = await startLockholm(closing, 'the working tree', lockholmMain, newStorage());
  const then = await startLockholm(closing, commit, earlierProgram, newStorage());
  const rows = only === 'encrypt' ? [] : await compareTransfers(now, then, settings);
  if (only !== 'transfers')
    for (const server of [now, then]) rows.push(await compareCallers(server, settings));
  return renderTable(['Measurement', 'Figure', 'Baseline', 'Its figure', 'Ratio', 'Quartiles'], rows);
}
