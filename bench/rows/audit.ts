/**
 * Searches of an audit log that has a few changes and uses of a quiet key, followed by many `Encrypt` calls.
 */
import assert from 'node:assert/strict';
import { DAY_MS } from '../../src/base/clock.ts';
import { journalPath } from '../../src/base/files/data-files.ts';
import { runToEnd } from '../harness/child.ts';
import { serve } from '../harness/lockholm.ts';
import { call, type Input, kmsMessage, makeKey, queryPages } from '../harness/requests.ts';
import { on, perSize, type Row, type SetUp, type Work } from '../table/row.ts';
import { bytesIn, commandWithOutput, commandWork, fill, seededBytes } from './common.ts';

/** The number of events on the console's home page. */
const RECENT = 5;
const QUIET_ALIAS = 'alias/quiet';

const busyLog = perSize(async (stage, events) => {
  const server = await serve(stage.closing, stage.program);
  const { target } = server;
  const Plaintext = seededBytes(stage, 'plaintext', 64).toString('base64');
  const [quietKey, busyKey] = [await makeKey(target), await makeKey(target)];
  await call(target, 'CreateAlias', { AliasName: QUIET_ALIAS, TargetKeyId: quietKey });
  for (let index = 0; index < RECENT; index++) {
    await makeKey(target);
    await call(target, 'Encrypt', { KeyId: quietKey, Plaintext });
  }
  await fill(target, events, () => kmsMessage('Encrypt', { KeyId: busyKey, Plaintext }));
  // The log's tree would otherwise catch up during a measurement.
  await runToEnd(server.command('audit', 'checkpoint', '--data', server.data));
  return { ...server, quietKey };
});

type BusyLog = Awaited<ReturnType<typeof busyLog>>;

/** The API's times are in seconds. */
const daysAgo = (days: number): number => (Date.now() - days * DAY_MS) / 1000;

/** Reads pages until it has five events or the log ends, as the console does. */
const search = (expected: number, inputOf: (log: BusyLog) => Input): SetUp =>
  on(
    busyLog,
    (log): Work => ({
      pids: log.pids,
      async run() {
        const input = { StartTime: daysAgo(1), MaxResults: RECENT, ...inputOf(log) };
        let found = 0;
        for await (const { Events } of queryPages(log.target, 'ListEvents', input)) {
          found += (Events as unknown[]).length;
          if (found >= RECENT) break;
        }
        assert.equal(Math.min(found, RECENT), expected);
      },
    }),
  );

/** The number of pages that the console reads for a visit. */
const PAGES_PER_VISIT = 6;

const keyUseChart = on(busyLog, ({ pids, target }, events) => {
  let counted = 0;
  return {
    pids,
    async run() {
      const input = { Period: 3600, ByCaller: true, Filter: { UsesKey: true }, StartTime: daysAgo(1) };
      const counts: { Count: number }[] = [];
      let pages = 0;
      for await (const { Counts } of queryPages(target, 'CountEvents', input)) {
        counts.push(...(Counts as typeof counts));
        if (++pages === PAGES_PER_VISIT) break;
      }
      counted = counts.reduce((sum, { Count }) => sum + Count, 0);
      assert.ok(pages === PAGES_PER_VISIT ? counted > 0 : counted === events + RECENT);
    },
    finish: () => `a visit counts ${counted} calls`,
  };
});

/** `lockholm audit tail` for the operator, which reads the data folder. */
const tail = (expected: number, ...flags: string[]): SetUp =>
  on(busyLog, ({ command, data }) => ({
    pids: [],
    async run(meter) {
      const output = await meter.command(
        command('audit', 'tail', '--data', data, '--json', `--limit=${RECENT}`, ...flags),
      );
      assert.equal(output.split('\n').filter(Boolean).length, expected);
    },
  }));

const verify = on(busyLog, ({ command, data }, events) => ({
  // Without a saved state, the command verifies the whole log.
  ...commandWithOutput((state) => command('audit', 'verify', '--quiet', '--data', data, '--state', state)),
  finish: () =>
    `the log has ${Math.round(bytesIn(journalPath(data), '.blocks') / events)} bytes for each event`,
}));

const printAll = on(busyLog, ({ command, data }) =>
  commandWork(command('audit', 'tail', '--data', data, '--since', new Date(daysAgo(1) * 1000).toISOString())),
);

const input = { large: 100_000, unit: 'events', growsAnswer: false };
const ofConsole = {
  interface: 'console',
  input,
  peer: { name: 'floor: the newest five events', setUp: search(RECENT, () => ({})) },
} as const;
const ofOperator = {
  interface: 'CLI',
  input,
  peer: { name: 'floor: the newest five events', setUp: tail(RECENT) },
} as const;
const lastWeek = new Date(1000 * daysAgo(7)).toISOString().slice(0, 10);

export const auditRows: readonly Row[] = [
  {
    ...ofConsole,
    name: 'audit/home-page',
    operation: 'ListEvents of the last five changes',
    ours: search(RECENT, () => ({ Filter: { ReadOnly: false } })),
  },
  {
    ...ofConsole,
    name: 'audit/quiet-key',
    operation: 'ListEvents of a key that is rarely used',
    ours: search(RECENT, ({ quietKey }) => ({ Filter: { Resource: quietKey } })),
  },
  {
    ...ofConsole,
    name: 'audit/empty-day',
    operation: 'ListEvents of a day without events',
    ours: search(0, () => ({ StartTime: daysAgo(8), EndTime: daysAgo(7) })),
  },
  {
    ...ofConsole,
    name: 'audit/key-use-chart',
    operation: 'CountEvents for a visit to Key use',
    ours: keyUseChart,
  },
  {
    ...ofOperator,
    name: 'audit/tail-alias',
    operation: 'audit tail --key, for the alias of a key that is rarely used',
    ours: tail(RECENT, '--key', QUIET_ALIAS),
  },
  {
    ...ofOperator,
    name: 'audit/tail-empty-day',
    operation: 'audit tail --day, for a day without events',
    ours: tail(0, '--day', lastWeek),
  },
  {
    name: 'audit/verify',
    operation: 'audit verify of the whole log',
    interface: 'CLI',
    input: { ...input, growsAnswer: true },
    ours: verify,
    peer: { name: 'floor: printing every event', setUp: printAll },
  },
];
