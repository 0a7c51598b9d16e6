import { writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { DEVICE_TAG } from '../../src/base/aws/device-tag.ts';
import { FIRST_ACCOUNT } from '../../src/base/ids.ts';
import type { HsmUser } from '../../test/support/cloudhsm.ts';
import { createToken, type TestToken } from '../../test/support/tokens.ts';
import { credentialsIn } from '../contenders/lockholm.ts';
import { call, type Input, type Target, textIn } from '../harness/requests.ts';
import { logProgress, type Workbench } from '../harness/workbench.ts';
import { kmsOperations, makeKey, makeWorkload } from '../harness/workload.ts';
import type { Group } from './group.ts';
import { CRYPTO_USER_ROLE, startWithHsmUser } from './hsm-user.ts';
import { kmsTrials } from './kms-subjects.ts';

const YARDSTICK = 'default-store';
const STORE = 'key-store';
const IN_HSMS = 'virtual-hsms';
const ON_DEVICE = 'softhsm-store';
const PASSWORD = 'bench-password-1';
const CONNECTS_WITHIN_MS = 60_000;

/**
 * Creates a cluster with two HSMs and the user that KMS logs in as. Returns its id, and that of its first
 * HSM.
 */
export const makeCluster = async (user: HsmUser, token?: TestToken) => {
  const { id, hsm } = await user.active(token && { TagList: [{ Key: DEVICE_TAG, Value: ON_DEVICE }] });
  const admin = await user.login(id, hsm);
  if (token !== undefined) await admin.call('setDevicePin', { pin: token.pin });
  await user.join(id, hsm);
  await admin.call('createUser', { user: 'kmsuser', role: CRYPTO_USER_ROLE, password: PASSWORD });
  admin.close();
  return { id, hsm };
};

const connected = async (target: Target, CustomKeyStoreId: string): Promise<void> => {
  const deadline = performance.now() + CONNECTS_WITHIN_MS;
  for (;;) {
    const { CustomKeyStores } = await call(target, 'DescribeCustomKeyStores', { CustomKeyStoreId });
    const [store] = CustomKeyStores as readonly Input[];
    if (store?.ConnectionState === 'CONNECTED') return;
    if (store?.ConnectionState === 'FAILED' || performance.now() > deadline) {
      throw new Error(`the key store is not connected: ${JSON.stringify(store)}`);
    }
    await sleep(100);
  }
};

/** Creates and connects a custom key store. Returns its id. */
export const makeStore = async (
  target: Target,
  CloudHsmClusterId: string,
  user: HsmUser,
): Promise<string> => {
  const { CustomKeyStoreId } = await call(target, 'CreateCustomKeyStore', {
    CustomKeyStoreName: CloudHsmClusterId,
    CloudHsmClusterId,
    TrustAnchorCertificate: user.ca.certificate,
    KeyStorePassword: PASSWORD,
  });
  const id = textIn(CustomKeyStoreId);
  await call(target, 'ConnectCustomKeyStore', { CustomKeyStoreId: id });
  await connected(target, id);
  return id;
};

/** Creates a key in a new store, on `token` if there is one. */
const makeKeyInStore = async (target: Target, user: HsmUser, token?: TestToken) => {
  logProgress('a cluster of two HSMs, and a store that is connected to it');
  const CustomKeyStoreId = await makeStore(target, (await makeCluster(user, token)).id, user);
  return makeKey(target, { Origin: 'AWS_CLOUDHSM', CustomKeyStoreId });
};

/** Starts a server, and measures the keys that `makeKeys` creates on it, by name. */
const compare = async (
  bench: Workbench,
  flags: readonly string[],
  makeKeys: (target: Target, user: HsmUser) => Promise<Record<string, string>>,
) => {
  const { server, user } = await startWithHsmUser(bench, flags);
  const { port, pid, folder } = server;
  const target = { port, credentials: credentialsIn(folder) };
  const subjects = await Promise.all(
    Object.entries(await makeKeys(target, user)).map(async ([name, key]) => ({
      name,
      pid,
      target,
      workload: await makeWorkload(target, key),
    })),
  );
  return kmsTrials(subjects, bench);
};

/**
 * Compares a key in a custom key store with an ordinary key on the same server. CPU time includes both HSMs.
 */
export const keyStore: Group = {
  name: 'key-store',
  yardstick: YARDSTICK,
  contenders: [STORE],
  ours: [YARDSTICK, STORE],
  operations: kmsOperations,
  prepare: (bench) =>
    compare(bench, [], async (target, user) => ({
      [YARDSTICK]: await makeKey(target),
      [STORE]: await makeKeyInStore(target, user),
    })),
};

/**
 * Compares a store on SoftHSM with one on virtual HSMs. The aim is half the rate. CPU time includes the
 * broker.
 */
export const device: Group = {
  name: 'device',
  yardstick: IN_HSMS,
  contenders: [ON_DEVICE],
  ours: [IN_HSMS, ON_DEVICE],
  operations: kmsOperations,
  async prepare(bench) {
    const token = await bench.attempt(ON_DEVICE, async () => createToken('softhsm'));
    if (token === undefined) return [];
    bench.closing(() => token[Symbol.dispose]());
    const devices = `${token.pinFile}.yaml`;
    writeFileSync(devices, JSON.stringify({ [ON_DEVICE]: { ...token.settings, account: FIRST_ACCOUNT } }));
    return compare(bench, ['--devices', devices], async (target, user) => ({
      [IN_HSMS]: await makeKeyInStore(target, user),
      [ON_DEVICE]: await makeKeyInStore(target, user, token),
    }));
  },
};
