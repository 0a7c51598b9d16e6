/**
 * Operations with asymmetric and HMAC keys. A contender is omitted from the tables of key specs that it
 * lacks.
 */
import { randomBytes } from 'node:crypto';
import { bare } from '../contenders/bare.ts';
import { localKms } from '../contenders/local-kms.ts';
import { lockholm } from '../contenders/lockholm.ts';
import { moto } from '../contenders/moto.ts';
import type { Contender } from '../harness/contender.ts';
import { call, type Input, type Target } from '../harness/requests.ts';
import type { Workbench } from '../harness/workbench.ts';
import { makeKey } from '../harness/workload.ts';
import type { Group, Subject, Trial } from './group.ts';
import { kmsSubject } from './kms-subjects.ts';

type Operation = 'Sign' | 'Verify' | 'GenerateMac' | 'GenerateDataKeyPair';

interface Use {
  readonly operation: Operation;
  readonly keySpec: string;
  /** Creates the key and returns the requests that use it. */
  inputs(target: Target): Promise<readonly Input[]>;
}

const REQUESTS = 64;
const MESSAGE_BYTES = 64;
const messages = Array.from({ length: REQUESTS }, () => randomBytes(MESSAGE_BYTES).toString('base64'));

const signing: readonly (readonly [keySpec: string, algorithm: string])[] = [
  ['RSA_2048', 'RSASSA_PSS_SHA_256'],
  ['ECC_NIST_P256', 'ECDSA_SHA_256'],
  ['ECC_NIST_EDWARDS25519', 'ED25519_SHA_512'],
  ['ML_DSA_65', 'ML_DSA_SHAKE_256'],
];

const signs = async (
  target: Target,
  KeySpec: string,
  SigningAlgorithm: string,
): Promise<readonly Input[]> => {
  const KeyId = await makeKey(target, { KeySpec, KeyUsage: 'SIGN_VERIFY' }).catch(() => {
    throw new Error('it cannot create a key of this spec');
  });
  return messages.map((Message) => ({ KeyId, Message, SigningAlgorithm }));
};

const uses: readonly Use[] = [
  ...signing.map(
    ([keySpec, algorithm]): Use => ({
      operation: 'Sign',
      keySpec,
      inputs: (target) => signs(target, keySpec, algorithm),
    }),
  ),
  ...signing.map(
    ([keySpec, algorithm]): Use => ({
      operation: 'Verify',
      keySpec,
      async inputs(target) {
        const inputs = await signs(target, keySpec, algorithm);
        const signed = inputs.map(async (input) => {
          const { Signature } = await call(target, 'Sign', input);
          return { ...input, Signature };
        });
        return Promise.all(signed);
      },
    }),
  ),
  {
    operation: 'GenerateMac',
    keySpec: 'HMAC_256',
    async inputs(target) {
      const KeyId = await makeKey(target, { KeySpec: 'HMAC_256', KeyUsage: 'GENERATE_VERIFY_MAC' });
      return messages.map((Message) => ({ KeyId, Message, MacAlgorithm: 'HMAC_SHA_256' }));
    },
  },
  ...['ECC_NIST_P256', 'RSA_2048'].map(
    (keySpec): Use => ({
      operation: 'GenerateDataKeyPair',
      keySpec,
      async inputs(target) {
        const KeyId = await makeKey(target);
        return [{ KeyId, KeyPairSpec: keySpec }];
      },
    }),
  ),
];

const rivals: readonly Contender[] = [localKms, moto];

export const keyPairs: Group = {
  name: 'key-pairs',
  yardstick: bare.name,
  contenders: [lockholm, ...rivals].map(({ name }) => name),
  ours: [lockholm.name],
  operations: ['Sign', 'Verify', 'GenerateMac', 'GenerateDataKeyPair'],
  async prepare(bench) {
    const none = { accessKeyId: 'none', secretAccessKey: 'none' };
    const started = async (contender: Contender) => {
      const { port, pid, folder } = await bench.start(contender);
      const target = { port, credentials: contender.credentials?.(folder) ?? none };
      return { name: contender.name, pid, target };
    };
    const yardstick = await started(bare);
    const servers = bench.wants(lockholm.name) ? [await started(lockholm)] : [];
    for (const rival of rivals.filter(({ name }) => bench.wants(name)))
      servers.push(...((await bench.attempt(rival.name, async () => [await started(rival)])) ?? []));
    const wanted = uses.filter(({ operation }) => bench.options.operations.includes(operation));
    const trials: Trial[] = [];
    for (const use of wanted) trials.push(await trialOf(use, yardstick, servers, bench));
    return trials;
  },
};

type Server = Parameters<typeof kmsSubject>[0];

async function trialOf(
  { operation, keySpec, inputs }: Use,
  yardstick: Server,
  servers: readonly Server[],
  bench: Workbench,
): Promise<Trial> {
  const connections = Math.min(...bench.options.connections);
  const unanswered = messages.map((Message) => ({ KeyId: '0'.repeat(36), Message }));
  const subjects: Subject[] = [kmsSubject(yardstick, operation, unanswered, connections)];
  for (const server of servers) {
    const asked = await bench.attempt(`${server.name} with ${keySpec}`, () => inputs(server.target));
    if (asked !== undefined) subjects.push(kmsSubject(server, operation, asked, connections));
  }
  return { operation, keySpec, connections, subjects };
}
