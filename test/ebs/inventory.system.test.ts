/** The calls with which inventory tools begin, and the filters that they use. */
import assert from 'node:assert/strict';
import { after, test } from 'node:test';
import { anyCaller, element, succeeded } from '../support/any-service.ts';
import { startServer } from '../support/server.ts';

const server = await startServer();
after(() => server.stop());
const call = anyCaller(server);
const ec2 = async (name: string, input = {}) => succeeded(await call(`ec2:${name}`, input));
const regionsIn = (text: string) => [...(text.match(/(?<=<regionName>)[^<]+/g) ?? [])];
const where = (Name: string, value: string) => ({ Filters: [{ Name, Values: [value] }] });

test('DescribeRegions lists the Regions of AWS, by name or by filter', async () => {
  assert.ok(regionsIn(await ec2('DescribeRegions')).includes('ap-southeast-2'));
  assert.deepEqual(regionsIn(await ec2('DescribeRegions', { RegionNames: ['eu-west-1'] })), ['eu-west-1']);
  assert.deepEqual(regionsIn(await ec2('DescribeRegions', where('region-name', 'us-e*'))), [
    'us-east-1',
    'us-east-2',
  ]);
  assert.equal((await call('ec2:DescribeRegions', { RegionNames: ['mars'] })).code, 'InvalidParameterValue');
});

test('DescribeRegions lists only the Regions that the server serves', async (t) => {
  const limited = await startServer({ args: ['--regions', 'us-east-1,my-site-1'] });
  t.after(() => limited.stop());
  const listed = succeeded(await anyCaller(limited)('ec2:DescribeRegions', {}));
  assert.deepEqual(regionsIn(listed), ['us-east-1', 'my-site-1']);
});

test('a filter for a feature that does not exist here is accepted, and tests its fixed value', async () => {
  const VolumeId = element(
    await ec2('CreateVolume', { AvailabilityZone: 'us-east-1a', Size: 1 }),
    'volumeId',
  );
  await ec2('CreateSnapshot', { VolumeId });
  await ec2('ModifyVolume', { VolumeId, Size: 2 });
  const matching = [
    ['DescribeAvailabilityZones', 'group-name', 'us-east-1'],
    ['DescribeSnapshots', 'transfer-type', 'standard'],
    ['DescribeVolumes', 'operator.managed', 'false'],
    ['DescribeVolumesModifications', 'originalMultiAttachEnabled', 'false'],
    ['DescribeVolumesModifications', 'targetMultiAttachEnabled', 'false'],
    ['DescribeVolumeStatus', 'volume-status.details-name', 'io-enabled'],
    ['DescribeVolumeStatus', 'volume-status.details-status', 'passed'],
  ] as const;
  for (const [name, filter, value] of matching) {
    assert.match(await ec2(name, where(filter, value)), /<item>/, filter);
    assert.doesNotMatch(await ec2(name, where(filter, 'other')), /<item>/, filter);
  }
  const withoutValue = {
    DescribeAvailabilityZones: ['group-long-name', 'message', 'parent-zone-id', 'parent-zone-name'],
    DescribeVolumes: ['operator.principal'],
    DescribeVolumeStatus: [
      ...['code', 'description', 'event-id'].map((name) => `action.${name}`),
      ...['instance-id', 'io-performance'].map((name) => `attachment-status.${name}`),
      ...['description', 'event-id', 'event-type', 'not-after', 'not-before'].map((name) => `event.${name}`),
    ],
  };
  for (const [name, filters] of Object.entries(withoutValue))
    for (const filter of filters) assert.doesNotMatch(await ec2(name, where(filter, '*')), /<item>/, filter);
});
