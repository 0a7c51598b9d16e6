/** A custom key store on a running server, made as its user does. */
import {
  ConnectCustomKeyStoreCommand,
  CreateCustomKeyStoreCommand,
  CreateKeyCommand,
  DescribeCustomKeyStoresCommand,
  type KMSClient,
} from '@aws-sdk/client-kms';
import type { HsmUser } from '../support/cloudhsm.ts';
import { waitFor } from '../support/polling.ts';

interface Served {
  readonly kms: KMSClient;
}

export const storeReaches = ({ kms }: Served, CustomKeyStoreId: string, state: string) =>
  waitFor(state, async () => {
    const shown = await kms.send(new DescribeCustomKeyStoresCommand({ CustomKeyStoreId }));
    return shown.CustomKeyStores?.[0]?.ConnectionState === state ? true : undefined;
  });

/** In a new store on the cluster, which is connected. */
export async function keyInStore(server: Served, user: HsmUser, cluster: string, hsm: string) {
  const admin = await user.login(cluster, hsm);
  await admin.call('createUser', { user: 'kmsuser', role: 1, password: 'kmsuser-password' });
  admin.close();
  const { CustomKeyStoreId = '' } = await server.kms.send(
    new CreateCustomKeyStoreCommand({
      CustomKeyStoreName: cluster,
      CloudHsmClusterId: cluster,
      TrustAnchorCertificate: user.ca.certificate,
      KeyStorePassword: 'kmsuser-password',
    }),
  );
  await server.kms.send(new ConnectCustomKeyStoreCommand({ CustomKeyStoreId }));
  await storeReaches(server, CustomKeyStoreId, 'CONNECTED');
  const key = await server.kms.send(new CreateKeyCommand({ Origin: 'AWS_CLOUDHSM', CustomKeyStoreId }));
  return { arn: key.KeyMetadata?.Arn ?? '', store: CustomKeyStoreId };
}
