/** The customer, who stores the file under each option and holds the secrets that the provider lacks. */
import type { Cluster } from '@aws-sdk/client-cloudhsm-v2';
import type { OptionId } from '../../../src/base/aws/shapes/lockholm.ts';
import type { Arrangement } from '../common/arrangement.ts';
import { step } from '../common/screen.ts';
import type { Server } from '../common/server.ts';
import type { TourFile } from '../common/tour-file.ts';
import {
  createBucket,
  customerManaged,
  exported,
  imported,
  inKeyStore,
  underDefaultKey,
} from './arrangements.ts';
import { type Clients, clientsOf } from './clients.ts';
import { CustomerCa } from './customer-ca.ts';
import { TenantCluster } from './hsm-cluster.ts';
import { connectedStore, disconnect } from './key-store.ts';
import type { Secret } from './secret.ts';

/** The customer's account on one server of the provider. */
export interface Tenant {
  /** In the order of the encryption options. */
  readonly arrangements: readonly Arrangement[];
  readonly inStore: Arrangement;
  /** Secrets that must not be in any file of the server in clear. */
  readonly secrets: readonly Secret[];
  /** Returns the cluster of the key store. */
  cluster(): Promise<Cluster>;
  disconnectStore(): Promise<void>;
}

interface Parts {
  readonly server: Server;
  readonly file: TourFile;
  readonly folder: string;
}

export async function storeAtProvider({ server, file, folder }: Parts): Promise<Tenant> {
  const parts = { clients: clientsOf(server), file };
  await createBucket(parts);
  const inKms = [await underDefaultKey(parts, 'default-key'), await customerManaged(parts)];
  const brought = await imported(parts);
  step('creating one CloudHSM cluster to export a key from, and another for a custom key store');
  const temporary = await TenantCluster.make(parts.clients.hsm, new CustomerCa());
  const fromHsm = await exported(parts, temporary, { data: server.data, folder });
  const tenant = await storeInHsms(parts.clients, file, 'custom-key-store');
  return {
    ...tenant,
    arrangements: [...inKms, brought.arrangement, fromHsm, tenant.inStore],
    secrets: [...tenant.secrets, ...temporary.secrets, brought.material],
  };
}

export async function storeInOwnHsms({ server, file }: Parts): Promise<Tenant> {
  step('creating a custom key store whose HSMs are on your own machine');
  const clients = clientsOf(server);
  await createBucket({ clients, file });
  return storeInHsms(clients, file, 'own-hsms');
}

export async function storeOnOwnServer({ server, file }: Parts): Promise<Arrangement> {
  step('your own Lockholm server encrypts the file, and stores it in a bucket of the provider');
  const parts = { clients: clientsOf(server), file };
  await createBucket(parts);
  return underDefaultKey(parts, 'own-server');
}

async function storeInHsms(clients: Clients, file: TourFile, option: OptionId): Promise<Tenant> {
  const ca = new CustomerCa();
  const cluster = await TenantCluster.make(clients.hsm, ca);
  await cluster.addHsm();
  const store = await connectedStore(clients.kms, cluster, ca);
  const inStore = await inKeyStore({ clients, file }, store.id, option);
  return {
    arrangements: [inStore],
    inStore,
    secrets: [
      ...cluster.secrets,
      { name: 'the first password of the key store', bytes: Buffer.from(store.password) },
    ],
    cluster: () => cluster.describe(),
    disconnectStore: () => disconnect(clients.kms, store.id),
  };
}
