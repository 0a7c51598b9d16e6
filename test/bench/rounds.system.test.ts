import assert from 'node:assert/strict';
import { test } from 'node:test';
import { checkOut, compareGroup, renderComparison } from '../../bench/against.ts';
import type { Group, Subject } from '../../bench/groups/group.ts';
import type { Measurement } from '../../bench/harness/measure.ts';
import { type Options, readOptions } from '../../bench/harness/options.ts';
import { Workbench } from '../../bench/harness/workbench.ts';
import { renderReport } from '../../bench/render.ts';
import { measureGroup } from '../../bench/rounds.ts';

const optionsOf = (...args: readonly string[]): Options => {
  const options = readOptions(args, { group: ['ours'] });
  assert.ok(options);
  return options;
};

const turn = (requestsPerSecond: number): Measurement => ({
  seconds: 1,
  answers: requestsPerSecond,
  errors: 0,
  firstError: '',
  p50Ms: 1,
  p99Ms: 2,
  maxMs: 3,
  requestsPerSecond,
  requestsPerCpuSecond: undefined,
});

/** Writes down whose turn it is, and for how long. */
const subjectsOf = (taken: string[], names: readonly string[]): readonly Subject[] =>
  names.map((name, index) => ({
    name,
    async turn(seconds) {
      taken.push(`${name} ${seconds}`);
      return turn(100 / (index + 1));
    },
  }));

const groupOf = (prepare: Group['prepare']): Group => ({
  name: 'group',
  yardstick: 'plain',
  contenders: ['ours'],
  ours: ['ours'],
  operations: ['PutObject'],
  prepare,
});

const quietly = async <T>(work: () => Promise<T>): Promise<T> => {
  const { error } = console;
  console.error = () => undefined;
  try {
    return await work();
  } finally {
    console.error = error;
  }
};

test('contenders take turns in each round, after a warm-up at the highest load', async () => {
  const taken: string[] = [];
  const bench = new Workbench(optionsOf('--seconds', '1', '--rounds', '2'));
  const group = groupOf(async () =>
    [1, 8].map((connections) => ({
      operation: 'PutObject',
      connections,
      payloadBytes: 4096,
      subjects: subjectsOf(taken, [`plain`, `ours`]),
    })),
  );
  const tables = await quietly(() => measureGroup(group, bench));
  const round = ['plain 1', 'ours 1'];
  assert.deepEqual(taken, ['plain 5', 'ours 5', ...round, ...round, ...round, ...round]);
  assert.deepEqual(
    tables.map(({ connections, rows }) => [connections, ...rows.map(({ ofYardstick }) => ofYardstick)]),
    [
      [1, 1, 0.5],
      [8, 1, 0.5],
    ],
  );
});

test('resources are closed in reverse order, even if a group fails', async () => {
  const closed: number[] = [];
  const bench = new Workbench(optionsOf());
  const group = groupOf(async () => {
    bench.closing(() => closed.push(1));
    bench.closing(async () => closed.push(2));
    throw new Error('no\n  way');
  });
  const tables = await quietly(() => bench.attempt('group', () => measureGroup(group, bench)));
  assert.equal(tables, undefined);
  assert.deepEqual([closed, bench.skipped], [[2, 1], { group: 'no way' }]);
});

test('the report shows the size, the baseline and bytes per second', () => {
  const rows = [
    { contender: 'ours', ofYardstick: 0.8, firstError: '' },
    { contender: 'plain', ofYardstick: undefined, firstError: 'status 500' },
  ].map((row) => ({
    ...row,
    requestsPerSecond: 2,
    requestsPerCpuSecond: undefined,
    p50Ms: 1,
    p99Ms: 1,
    maxMs: 1,
    errors: 0,
    rounds: [],
  }));
  const text = renderReport({
    date: '',
    machine: { cpu: 'processor', cores: 2, system: 'system', node: '26' },
    options: { seconds: 1, rounds: 1 },
    firstAnswerSeconds: { lockholm: 1 },
    skipped: { softhsm: 'not there' },
    tables: [
      {
        group: 's3',
        operation: 'PutObject',
        connections: 1,
        payloadBytes: 2 ** 28,
        keySpec: undefined,
        yardstick: 'plain-files',
        rows,
      },
    ],
  });
  assert.match(text, /^s3: PutObject of 256 MiB, 1 in flight$/m);
  assert.match(text, /of plain-files/);
  assert.match(text, /^ +ours +2\.00 +537 +0\.80/m);
  assert.match(text, /^ +plain +2\.00 +537 +- /m);
  assert.match(text, /plain's first error: status 500/);
  assert.match(text, /Skipped softhsm: not there/);
});

test('compares two builds by CPU time, and swaps their order in each pair', async (t) => {
  t.mock.method(console, 'error', () => undefined);
  const options = optionsOf('--against', 'HEAD', '--only', 'ours', '--rounds', '3');
  const now = new Workbench(options);
  const then = new Workbench(options, 'elsewhere');
  // The warm-up of both builds, then three pairs.
  const rates = [1, 1, 90, 100, 100, 80, 70, 100];
  const order: string[] = [];
  const subjectOf = (bench: Workbench): Subject => ({
    name: 'ours',
    async turn() {
      order.push(bench === now ? 'now' : 'then');
      return { ...turn(1), requestsPerCpuSecond: rates.shift() };
    },
  });
  const group: Group = {
    name: 'group',
    yardstick: 'bare',
    contenders: ['ours'],
    ours: ['ours'],
    operations: ['Encrypt'],
    prepare: async (bench) => [{ operation: 'Encrypt', connections: 4, subjects: [subjectOf(bench)] }],
  };
  assert.deepEqual((await compareGroup(group, now, then)).map(renderComparison), [
    'ours: Encrypt, 4 in flight: 0.800 (quartiles 0.750 to 0.850, 3 pairs)',
  ]);
  assert.equal(order.join(' '), 'now then now then then now now then');
});

test('--against refuses a commit that does not exist', async () => {
  await assert.rejects(checkOut('--no-such-commit'), /takes a commit of this clone/);
});
