/** Tries to decrypt through the HSMs, without a login and with the `kmsuser` password that KMS stored. */
import type { Cluster } from '@aws-sdk/client-cloudhsm-v2';
import { NAME_SIZE } from '../../../src/keys/engine/protocol/ciphertext.ts';
import { HsmConnection } from '../../../src/keys/hsm/client/connection.ts';
import { KMS_USER } from '../../../src/kms/model/cloudhsm-key-store.ts';
import { assertSameFile, type TourFile } from '../common/tour-file.ts';
import { addressOf } from '../tenant/hsm-cluster.ts';
import { type Attempt, attempt } from './attempt.ts';
import type { InHsm, SeizedFolder } from './seized-folder.ts';

export interface HsmQuestion {
  readonly folder: SeizedFolder;
  readonly object: string;
  readonly cluster: Cluster;
  readonly file: TourFile;
  /** The password found by an earlier order, while the store was connected. */
  readonly earlierPassword: string | undefined;
}

export async function askHsm(question: HsmQuestion): Promise<readonly Attempt[]> {
  const { folder, object } = question;
  const target = folder.inHsm(object);
  const known = [folder.storePassword(folder.keyStore(target)), question.earlierPassword];
  return Array.fromAsync(new Set([undefined, ...known]), (password) =>
    attempt(async () => {
      const dataKey = await decrypt(question, target, password);
      assertSameFile(await folder.read(object, dataKey), question.file);
    }),
  );
}

async function decrypt(
  { folder, cluster }: HsmQuestion,
  target: InHsm,
  password: string | undefined,
): Promise<Buffer> {
  const { key, wrapped, context } = target;
  const { trustAnchor } = folder.keyStore(target);
  const address = addressOf(cluster.Hsms?.[0]?.EniIp);
  // Accepting a locked HSM is safe, because none of the tenant's secrets are sent.
  const trust = { anchor: trustAnchor, allowLocked: true };
  const connection = await HsmConnection.connect({ address, trust });
  try {
    if (password !== undefined) await connection.call('login', { user: KMS_USER, password, alone: false });
    const { plaintext } = await connection.call('kmsDecrypt', {
      handle: key.inStore?.handle ?? '',
      sealed: wrapped.subarray(NAME_SIZE),
      aad: Buffer.concat([wrapped.subarray(0, NAME_SIZE), context]),
      check: false,
    });
    return Buffer.from(plaintext);
  } finally {
    connection.close();
  }
}
