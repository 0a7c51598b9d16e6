import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { AwsKey } from '../../src/custody-aws/collect/keys.ts';
import { hsmExportFinder } from '../../src/custody-aws/evaluate/hsm-export.ts';

test('an event that names no cluster does not hide a call from the same second', () => {
  const arn = 'arn:aws:kms:us-east-1:111122223333:key/1234abcd-12ab-34cd-56ef-1234567890ab';
  const newestFirst = [
    ['DeleteHsm', 3, ''],
    ['DeleteHsm', 3, 'cluster-example'],
    ['ImportKeyMaterial', 2, arn],
    ['CreateHsm', 1, ''],
    ['CreateHsm', 1, 'cluster-example'],
  ] as const;
  const events = newestFirst.map(([name, second, target]) => ({
    name,
    time: `2026-11-03T09:12:0${second}Z`,
    target,
    by: 'ana',
  }));
  assert.match(
    hsmExportFinder([], events)({ arn } as AwsKey)?.summary ?? '',
    /HSM existed in cluster-example$/,
  );
});
