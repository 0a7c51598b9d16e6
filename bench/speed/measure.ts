import { assertDefined } from '../../src/base/ids.ts';
import { runToEnd } from '../harness/child.ts';
import { cpuSeconds } from '../harness/cpu.ts';
import { quantile } from '../harness/results.ts';
import { mibReadFromDisks } from './page-cache.ts';
import type { Sample } from './results.ts';
import type { PreparedLoad } from './send.ts';
import type { MeasuredServer } from './servers.ts';

const round = (value: number): number => Number(value.toFixed(3));

/** Reverses the order in every other round, so that a machine that is slowing down favours no server. */
export const inTurns = <Item>(items: readonly Item[], round: number): readonly Item[] =>
  round % 2 === 0 ? items : items.toReversed();

/** Prepares and runs a load, and waits for the server's backup. Rejects if a request or the backup fails. */
export async function measureLoad(
  workload: { readonly title: string; readonly mibPerRequest?: number },
  server: MeasuredServer,
  prepare: () => PreparedLoad | Promise<PreparedLoad>,
): Promise<Sample> {
  // Neither the backup of an earlier load nor another server's dirty pages may slow the measurement down.
  await server.waitForBackup?.();
  await runToEnd('sync', []);
  const load = await prepare();

  const cpu = () => assertDefined(cpuSeconds(server.pid), 'the CPU time');
  const cpuBefore = cpu();
  const readBefore = mibReadFromDisks();
  const began = performance.now();
  const latencies = await load();
  const answered = performance.now();
  const diskMib = Math.round(mibReadFromDisks() - readBefore);
  await server.waitForBackup?.();
  return {
    workload: workload.title,
    server: server.name,
    requests: latencies.length,
    ...(workload.mibPerRequest && { mib: latencies.length * workload.mibPerRequest, diskMib }),
    seconds: round((answered - began) / 1000),
    backupSeconds: round((performance.now() - answered) / 1000),
    cpuSeconds: round(cpu() - cpuBefore),
    p50Ms: round(quantile(latencies, 0.5)),
    p99Ms: round(quantile(latencies, 0.99)),
  };
}
