import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseStep } from '../../../src/base/text/next-step.ts';

test('a step is a command, an instruction, or an instruction with a command', () => {
  for (const [step, instruction, command] of [
    ["lockholm key rekey 's3://a: aws b'", '', "lockholm key rekey 's3://a: aws b'"],
    ['Give every application a new access key.', 'Give every application a new access key.', ''],
    ['Choose one: a key or a bucket.', 'Choose one: a key or a bucket.', ''],
    ['Ask the operator to run: lockholm status', 'Ask the operator to run:', 'lockholm status'],
  ] as const)
    assert.deepEqual(parseStep(step), { instruction, command });
});
