/** The images of a server whose only HSM host is remote, and answers as a test scripts it. */
import type { TestContext } from 'node:test';
import type { ImageRepository } from '../../src/cloudhsm/images/image.ts';
import { Images } from '../../src/cloudhsm/images/image-tracker.ts';
import { Reverts } from '../../src/cloudhsm/images/reverts.ts';
import { StoredLists } from '../../src/cloudhsm/key-lists/stored-lists.ts';
import type { Backups } from '../../src/cloudhsm/model/backup-lookup.ts';
import type { ClusterRecord } from '../../src/cloudhsm/model/cluster.ts';
import { Clusters } from '../../src/cloudhsm/model/cluster-lookup.ts';
import type { HsmHosts } from '../../src/keys/hsm-host/hosts.ts';
import { KeyStores } from '../../src/kms/model/key-store-lookup.ts';
import { temporaryRows } from '../platform/database/temporary.ts';

export const clusterOf = (id: string, account = '111122223333') =>
  ({
    id,
    account,
    region: 'us-east-1',
    state: 'ACTIVE',
    elsewhere: 'm',
    hsms: [{ id, state: 'ACTIVE' }],
  }) as unknown as ClusterRecord;

export interface Script {
  readonly call: (name: string, request: { hsmId: string }) => Promise<object>;
  readonly backupTarget?: object;
  readonly repository?: Partial<ImageRepository>;
}

export async function scriptImages(t: TestContext, script: Script): Promise<Images> {
  const { call, backupTarget = { kind: 'server' }, repository } = script;
  const rows = await temporaryRows(t);
  const host = {
    isLeading: true,
    find: () => ({ backupTarget }),
    state: () => 'active',
    status: (hsmId: string) => ({ hsmId, changes: 1, online: [] }),
    call,
  } as unknown as HsmHosts;
  const parts = {
    host,
    clusters: new Clusters(rows),
    keyStores: new KeyStores(rows),
    lists: new StoredLists(rows),
  };
  const backups = { intactOf: async () => [] } as unknown as Backups;
  const reverts = new Reverts({ ...parts, backups });
  const images = new Images({ ...parts, reverts, clock: { now: () => 0 } });
  images.repository = {
    images: [],
    refusesInOutage: true,
    isFailing: false,
    isOnDataDisk: false,
    read: async () => undefined,
    probe: async () => true,
    wake: () => undefined,
    ...repository,
  };
  return images;
}
