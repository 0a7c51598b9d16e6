/**
 * Applications that sign through p11-kit's module. CPU time includes the application and what the module
 * starts.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { HSM_PORT, type HsmUser } from '../../test/support/cloudhsm.ts';
import { clientModule, reachCluster, reachSoftHsm } from '../../test/support/p11-kit.ts';
import { skipWithout } from '../../test/support/programs.ts';
import { createToken } from '../../test/support/tokens.ts';
import { credentialsIn } from '../contenders/lockholm.ts';
import type { SigningPlan } from '../harness/load-contract.ts';
import { type Measured, measureTurn, spanOf } from '../harness/measure.ts';
import type { Server } from '../harness/server.ts';
import { installSoftHsm } from '../harness/softhsm.ts';
import { makeKey, makeWorkload } from '../harness/workload.ts';
import type { Group, Subject } from './group.ts';
import { CRYPTO_USER_ROLE, startWithHsmUser } from './hsm-user.ts';
import { makeCluster, makeStore } from './key-store.ts';
import { kmsSubject } from './kms-subjects.ts';

const SOFTHSM = 'softhsm-p11-kit';
const BRIDGE = 'bridge';
const ALONE = 'store-alone';
const besideSigning = { RSA_2048: 'beside-rsa', ECC_NIST_P256: 'beside-ecdsa' } as const;
const keySpecs = Object.keys(besideSigning) as SigningPlan['keySpec'][];
const USER = { user: 'signer', password: 'bench-password-1' };
/**
 * How much longer the application signs than the key store is measured, whose load process must start first.
 */
const OVERLAP_SECONDS = 2;
/** Each turn starts a new bridge, whose code V8 optimizes only after thousands of calls. */
const WARM_UP_MS = 4000;

async function signerOf(pin: string, env: Record<string, string>, measured: Measured) {
  const missing = skipWithout('p11-kit');
  if (missing) throw new Error(`it ${missing}`);
  const common = { pin, library: clientModule(), pkcs11js: (await installSoftHsm()).pkcs11js };
  return (keySpec: SigningPlan['keySpec'], seconds: number, measuring?: () => void) =>
    measureTurn<SigningPlan>(
      'pkcs11-load.ts',
      { ...spanOf(seconds), warmUpMs: WARM_UP_MS, ...common, keySpec },
      measured,
      env,
      measuring,
    );
}

async function signerInCluster({ folder, pid }: Server, user: HsmUser, clusterId: string, hsm: string) {
  const admin = await user.login(clusterId, hsm);
  await admin.call('createUser', { ...USER, role: CRYPTO_USER_ROLE });
  const anchor = join(folder, 'customerCA.crt');
  writeFileSync(anchor, user.ca.certificate);
  const address = `${(await user.hsm(clusterId, hsm))?.EniIp}:${HSM_PORT}`;
  const env = { ...reachCluster(address, anchor), XDG_STATE_HOME: folder };
  return signerOf(`${USER.user}:${USER.password}`, env, { server: pid, load: true });
}

/** The aim is 0.8 of SoftHSM's rate with RSA. */
export const pkcs11: Group = {
  name: 'pkcs11',
  yardstick: SOFTHSM,
  contenders: [BRIDGE],
  ours: [BRIDGE],
  operations: ['Sign'],
  async prepare(bench) {
    const token = createToken('softhsm');
    bench.closing(() => token[Symbol.dispose]());
    const { server, user } = await startWithHsmUser(bench);
    const { id, hsm } = await user.active();
    const signers = {
      [SOFTHSM]: await signerOf(token.pin, reachSoftHsm(token), { load: true }),
      [BRIDGE]: await signerInCluster(server, user, id, hsm),
    };
    return keySpecs.map((keySpec) => ({
      operation: 'Sign',
      connections: 1,
      keySpec,
      subjects: Object.entries(signers).map(
        ([name, sign]): Subject => ({ name, turn: (seconds) => sign(keySpec, seconds) }),
      ),
    }));
  },
};

/**
 * A key store on a cluster in which an application signs. The aim is half its rate without the application.
 */
export const signing: Group = {
  name: 'signing',
  yardstick: ALONE,
  contenders: Object.values(besideSigning),
  ours: [ALONE, ...Object.values(besideSigning)],
  operations: ['Encrypt'],
  async prepare(bench) {
    const { server, user } = await startWithHsmUser(bench);
    const target = { port: server.port, credentials: credentialsIn(server.folder) };
    const { id, hsm } = await makeCluster(user);
    const sign = await signerInCluster(server, user, id, hsm);
    const key = await makeKey(target, {
      Origin: 'AWS_CLOUDHSM',
      CustomKeyStoreId: await makeStore(target, id, user),
    });
    const { Encrypt } = await makeWorkload(target, key);
    return bench.options.connections.map((connections) => {
      const alone = kmsSubject({ name: ALONE, pid: server.pid, target }, 'Encrypt', Encrypt, connections);
      const beside = keySpecs.map(
        (keySpec): Subject => ({
          name: besideSigning[keySpec],
          async turn(seconds) {
            const { promise: started, resolve } = Promise.withResolvers<void>();
            const signed = sign(keySpec, seconds + OVERLAP_SECONDS, resolve);
            const [turn] = await Promise.all([started.then(() => alone.turn(seconds)), signed]);
            return turn;
          },
        }),
      );
      return { operation: 'Encrypt', connections, subjects: [alone, ...beside] };
    });
  },
};
