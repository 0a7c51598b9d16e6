/** The types of volumes, with their default and allowed speeds. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { VolumeType } from '../../src/base/aws/shapes/ec2.ts';
import type { Performance } from '../../src/ebs/model/rows.ts';
import { performanceOf, requireValidVolume } from '../../src/ebs/model/volume-types.ts';

const SIZE = 125;

function accept(request: Parameters<typeof performanceOf>[0], before?: Performance): Performance {
  const performance = performanceOf(request, SIZE, before);
  requireValidVolume(request, SIZE, performance);
  return performance;
}

test('a volume can have every type of the API model, and no other', () => {
  const expected: Record<VolumeType, Omit<Performance, 'type'>> = {
    standard: {},
    gp2: { iops: 375 },
    gp3: { iops: 3000, throughput: 125 },
    gp3a: { iops: 3000, throughput: 125 },
    io1: { iops: 100 },
    io2: { iops: 100 },
    io2a: { iops: 100 },
    st1: {},
    sc1: {},
  };
  for (const [type, performance] of Object.entries(expected)) {
    const needsIops = type.startsWith('io');
    if (needsIops) assert.throws(() => accept({ VolumeType: type }), { code: 'MissingParameter' });
    assert.deepEqual(accept({ VolumeType: type, Iops: needsIops ? 100 : undefined }), {
      type,
      ...performance,
    });
  }
  assert.throws(() => accept({ VolumeType: 'constructor' }), { code: 'InvalidParameterValue' });
});

test('a gp3a volume can have fewer IOPS than a gp3 volume, and keeps them until its type changes', () => {
  assert.throws(() => accept({ VolumeType: 'gp3', Iops: 1000 }), { code: 'InvalidParameterValue' });
  const slow = accept({ VolumeType: 'gp3a', Iops: 1000 });
  assert.equal(accept({}, slow).iops, 1000);
  assert.equal(accept({ VolumeType: 'gp3' }, slow).iops, 3000);
});
