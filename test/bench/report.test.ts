import assert from 'node:assert/strict';
import { test } from 'node:test';
import { cpuSeconds } from '../../bench/harness/cpu.ts';
import type { Measurement } from '../../bench/harness/measure.ts';
import { readOptions, UsageError } from '../../bench/harness/options.ts';
import { median, summarise } from '../../bench/harness/results.ts';

const turn = (requestsPerSecond: number, more: Partial<Measurement> = {}): Measurement => ({
  seconds: 1,
  answers: requestsPerSecond,
  errors: 0,
  firstError: '',
  p50Ms: 1,
  p99Ms: 2,
  maxMs: 3,
  requestsPerSecond,
  requestsPerCpuSecond: undefined,
  ...more,
});

test('the median of an even number of values is the mean of the middle two', () => {
  assert.equal(median([3, 1, 2]), 2);
  assert.equal(median([4, 1, 3, 2]), 2.5);
});

test('a ratio compares measurements from the same round', () => {
  const own = [turn(10), turn(40), turn(90, { errors: 2, firstError: 'status 500', maxMs: 50 })];
  const row = summarise('x', own, [turn(100), turn(100), turn(100)]);
  assert.equal(row.ofYardstick, 0.4);
  assert.equal(row.requestsPerSecond, 40);
  assert.deepEqual([row.errors, row.firstError, row.maxMs], [2, 'status 500', 50]);
  assert.equal(row.requestsPerCpuSecond, undefined);
});

test('without a baseline there is no ratio', () => {
  assert.equal(summarise('x', [turn(10)], []).ofYardstick, undefined);
});

test('invalid options are refused', () => {
  const choices = { kms: ['lockholm', 'moto'], s3: ['sse-s3'] };
  for (const args of [
    ['--seconds', '0'],
    ['--seconds', '1.5'],
    ['--connections', '16,many'],
    ['--only', 'vault'],
    ['--sizes', 'vast'],
    ['--operations', 'DescribeKey'],
    ['--unknown'],
  ]) {
    assert.throws(() => readOptions(args, choices), UsageError, args.join(' '));
  }
  assert.equal(readOptions(['--help'], choices), undefined);
  assert.deepEqual(readOptions(['--operations', 'encrypt', '--connections', '1, 2'], choices), {
    seconds: 3,
    rounds: 3,
    connections: [1, 2],
    operations: ['Encrypt'],
    sizes: ['small', 'medium', 'large', 'huge'],
    only: [],
    against: undefined,
    json: false,
  });
});

test('a group name selects all of its contenders', () => {
  const choices = { kms: ['lockholm', 'moto'], s3: ['sse-s3', 'sse-kms'] };
  const { only } = readOptions(['--only', 's3,Moto'], choices) ?? {};
  assert.deepEqual(only, ['sse-s3', 'sse-kms', 'moto']);
});

test('a group name does not select other groups with the same contenders', () => {
  const choices = { kms: ['lockholm', 'moto'], log: ['lockholm'], s3: ['sse-s3'] };
  const groupsOf = (only: string) => readOptions(['--only', only], choices)?.groups;
  assert.deepEqual(groupsOf('kms'), ['kms']);
  assert.deepEqual(groupsOf('log,sse-s3'), ['log', 's3']);
  assert.deepEqual(groupsOf('lockholm'), ['kms', 'log']);
});

test('the CPU time of a busy process is measured', { skip: process.platform !== 'linux' }, () => {
  const before = cpuSeconds(process.pid) ?? 0;
  const until = process.cpuUsage().user + 100_000;
  while (process.cpuUsage().user < until);
  assert.ok((cpuSeconds(process.pid) ?? 0) > before);
});
