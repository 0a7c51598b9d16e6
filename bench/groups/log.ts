/**
 * The index by account, in this process. The tenant's events are spread evenly, so that each is in a block of
 * its own.
 */
import { mkdir, mkdtemp, rm } from 'node:fs/promises';
import { createHistogram } from 'node:perf_hooks';
import { FIRST_ACCOUNT, HOME_REGION } from '../../src/base/ids.ts';
import { LogSearch } from '../../src/cloudtrail/search.ts';
import { recordOf } from '../../src/platform/audit/cloudtrail.ts';
import { createEncoder } from '../../src/platform/audit/event.ts';
import { lockholmEvent } from '../../src/platform/audit/lockholm-event.ts';
import { openJournal } from '../../test/support/journal.ts';
import type { OperationName } from '../harness/options.ts';
import { benchPath } from '../harness/paths.ts';
import { logProgress, type Workbench } from '../harness/workbench.ts';
import type { Group, Trial } from './group.ts';

const ENTRIES = 1_000_000;
const PAGE = 50;
const BATCH = 1000;
const ACCOUNTS = 100;
const NAME = 'lockholm';

const encode = createEncoder(NAME);
/** The padding gives an event about the size of an Encrypt's. */
const eventOf = (account: string) =>
  encode(lockholmEvent('Sample', { account, region: HOME_REGION }, Date.now(), { padding: 'x'.repeat(600) }));
const otherEvents = () => Array.from({ length: BATCH }, (_, i) => eventOf(String(1e11 + (i % ACCOUNTS))));

/** `work` answers `count` requests. */
const trial = (operation: OperationName, count: number, work: () => unknown): Trial => ({
  operation,
  connections: 1,
  subjects: [
    {
      name: NAME,
      async turn(seconds) {
        const started = performance.now();
        const cpu = process.cpuUsage();
        const latencies = createHistogram();
        while (performance.now() - started < seconds * 1000) {
          const began = process.hrtime.bigint();
          await work();
          latencies.record(process.hrtime.bigint() - began);
        }
        const { user, system } = process.cpuUsage(cpu);
        const answers = latencies.count * count;
        const elapsed = (performance.now() - started) / 1000;
        const ms = (percentile: number) => latencies.percentile(percentile) / 1e6 / count;
        return {
          seconds: elapsed,
          answers,
          errors: 0,
          firstError: '',
          p50Ms: ms(50),
          p99Ms: ms(99),
          maxMs: ms(100),
          requestsPerSecond: answers / elapsed,
          requestsPerCpuSecond: answers / ((user + system) / 1e6),
        };
      },
    },
  ],
});

async function firstPageTrial(bench: Workbench): Promise<Trial> {
  await mkdir(benchPath('.cache'), { recursive: true });
  const folder = await mkdtemp(benchPath('.cache', 'log-data-'));
  bench.closing(() => rm(folder, { recursive: true }));
  const journal = await openJournal(folder, { node: NAME });
  bench.closing(() => journal.close());
  logProgress(`log: writing ${ENTRIES} entries`);
  const others = otherEvents();
  for (let at = 0; at < ENTRIES; at += BATCH) {
    if (at % (ENTRIES / PAGE) === 0) await journal.append(eventOf(FIRST_ACCOUNT));
    await Promise.all(others.map((event) => journal.append(event)));
  }
  const search = new LogSearch(journal);
  return trial('LookupEvents', 1, async () => {
    // A slow search ends its page early, which must not count as an answer.
    let found = 0;
    let NextToken: string | undefined;
    while (found < PAGE) {
      const page = await search.list(FIRST_ACCOUNT, { NextToken }, PAGE, (event) =>
        JSON.stringify(recordOf(event)),
      );
      found += page.Events.length;
      NextToken = page.NextToken;
    }
  });
}

export const log: Group = {
  name: 'log',
  yardstick: NAME,
  contenders: [NAME],
  ours: [NAME],
  operations: ['LookupEvents'],
  prepare: async (bench) =>
    bench.options.operations.includes('LookupEvents') ? [await firstPageTrial(bench)] : [],
};
