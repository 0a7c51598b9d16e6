/** Puts the file on two volumes, with and without the box ticked, and looks for it on the server's disk. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { callOperator } from '../../../src/cli/operator-client.ts';
import { s3Caller } from '../../../test/s3/s3-raw.ts';
import { anyCaller, element, succeeded } from '../../../test/support/any-service.ts';
import { ebsClient } from '../../../test/support/ebs.ts';
import { searchFolder } from '../order/search-folder.ts';
import { fact } from '../screen.ts';
import type { Server } from '../server.ts';
import type { TourFile } from '../tour-file.ts';

/** Throws unless the disk and the custody report agree. It leaves the file in clear, so it MUST be the last act. */
export async function compareVolumes(server: Server, file: TourFile): Promise<void> {
  const { data } = server;
  const reachable = {
    ...server,
    credentialsFile: join(data, 'credentials'),
    configFile: join(data, 'config'),
  };
  for (const Encrypted of [true, false]) {
    const SnapshotId = await ebsClient(s3Caller(reachable)).upload({ 0: file.bytes }, { Encrypted });
    const created = await anyCaller(reachable)('ec2:CreateVolume', {
      SnapshotId,
      AvailabilityZone: 'us-east-1a',
    });
    const Subject = element(succeeded(created), 'volumeId');
    const isInClear = searchFolder(data, file, [], server).found.length > 0;
    const { Ability, Because } = await callOperator(data, 'AskCustody', {
      Who: 'operator',
      Subject,
    });
    assert.deepEqual([isInClear, Ability], [!Encrypted, 'yes']);
    fact(
      Encrypted ? 'box ticked (aws/ebs)' : 'box not ticked',
      `The file is ${isInClear ? 'in clear' : 'encrypted'} on the disk. The operator can read it. ${Because}`,
    );
  }
}
