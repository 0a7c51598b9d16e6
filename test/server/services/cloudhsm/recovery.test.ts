/** The refusals of the calls that give up and restore HSMs. The cluster and the repository are stand-ins. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  getHsmImage,
  giveUpHsm,
  restoreHsm,
} from '../../../../src/server/services/cloudhsm/machines/recovery.ts';

const cluster = {
  id: 'cluster-1',
  state: 'ACTIVE',
  hsms: [],
  subnets: {},
  lost: [{ id: 'hsm-lost', givenUp: 1 }],
};

/** Runs an operation on a cluster whose image in the server's backup has these bytes. */
async function run(
  { bind }: Pick<typeof giveUpHsm, 'bind'>,
  input: Record<string, string>,
  changed = {},
  bytes?: Buffer,
) {
  const cloudHsm = {
    images: { newestOf: () => ({ backupId: 'backup-1' }), read: async () => bytes },
    clusterBackups: { keysSince: async () => [], keysMissingFrom: async () => [] },
    backups: { get: async () => undefined },
  };
  return bind({ cloudHsm } as never, '').run(input, {} as never, () => ({
    value: { ...cluster, ...changed },
  }));
}

const code = 'CloudHsmInvalidRequestException';

test('an image that is missing from the repository, or is not a backup, is not returned', async () => {
  await assert.rejects(run(getHsmImage, {}), { code: 'ConflictException' });
  await assert.rejects(run(getHsmImage, {}, {}, Buffer.alloc(100)), {
    code,
    message: /not a backup of an HSM/,
  });
});

test('an HSM can be given up twice, but only if the cluster has had it', async () => {
  await run(giveUpHsm, { HsmId: 'hsm-lost' });
  await assert.rejects(run(giveUpHsm, { HsmId: 'hsm-other' }), { code: 'CloudHsmResourceNotFoundException' });
});

test('a restore needs an activated cluster without HSMs, and one of its zones', async () => {
  for (const [changed, message] of [
    [{ hsms: [{}] }, /has HSMs/],
    [{ state: 'INITIALIZED' }, /never activated/],
    [{}, /no subnet in elsewhere/],
  ] as const)
    await assert.rejects(run(restoreHsm, { AvailabilityZone: 'elsewhere' }, changed), { code, message });
});
