/** Compares a server that has a key host with a default one. The key host's CPU time counts too. */
import { randomBytes } from 'node:crypto';
import { startKeyHost } from '../../test/support/key-host.ts';
import { credentialsIn, lockholm, programIn } from '../contenders/lockholm.ts';
import type { Contender } from '../harness/contender.ts';
import type { Input, Target } from '../harness/requests.ts';
import type { Workbench } from '../harness/workbench.ts';
import { makeKey, makeWorkload } from '../harness/workload.ts';
import type { Group, Subject, Trial } from './group.ts';
import { type KmsSubject, kmsSubject, kmsTrials } from './kms-subjects.ts';

const YARDSTICK = 'local-engines';
const REMOTE = 'with-key-host';

const withKeyHost = (serverArgs: readonly string[]): Contender => ({
  ...lockholm,
  name: REMOTE,
  about: 'as lockholm, with the seal and the engines behind TLS on loopback',
  command(port, folder, checkout) {
    const { program, args } = lockholm.command(port, folder, checkout);
    return { program, args: [...args, ...serverArgs] };
  },
});

async function prepare(contender: Contender, bench: Workbench, ...otherPids: number[]): Promise<KmsSubject> {
  const { port, pid, folder } = await bench.start(contender);
  const target = { port, credentials: credentialsIn(folder) };
  const workload = await makeWorkload(target, await makeKey(target));
  return { name: contender.name, pid: [pid, ...otherPids], target, workload };
}

/** A key host records 600 signatures of a key in a minute singly, so only many keys keep it writing lines. */
const SIGNING_KEYS = 1000;
const KEY_SPEC = 'ECC_NIST_P256';

/** Creates the signing keys, 50 at a time, and returns a request for each. */
async function signRequests(target: Target): Promise<readonly Input[]> {
  const create = async (): Promise<Input> => ({
    KeyId: await makeKey(target, { KeySpec: KEY_SPEC, KeyUsage: 'SIGN_VERIFY' }),
    Message: randomBytes(64).toString('base64'),
    SigningAlgorithm: 'ECDSA_SHA_256',
  });
  const inputs: Input[] = [];
  while (inputs.length < SIGNING_KEYS)
    inputs.push(...(await Promise.all(Array.from({ length: 50 }, create))));
  return inputs;
}

async function signTrials(servers: readonly KmsSubject[], { options }: Workbench): Promise<readonly Trial[]> {
  const signers = await Array.fromAsync(servers, async (server) => ({
    server,
    inputs: await signRequests(server.target),
  }));
  const subjectsWith = (keys: number, connections: number): readonly Subject[] =>
    signers.map(({ server, inputs }) => kmsSubject(server, 'Sign', inputs.slice(0, keys), connections));
  return [1, SIGNING_KEYS].flatMap((keys) =>
    options.connections.map((connections) => ({
      operation: 'Sign' as const,
      keySpec: keys === 1 ? KEY_SPEC : `${KEY_SPEC} (${keys} keys)`,
      connections,
      subjects: subjectsWith(keys, connections),
    })),
  );
}

export const keyHost: Group = {
  name: 'key-host',
  yardstick: YARDSTICK,
  contenders: [REMOTE],
  ours: [YARDSTICK, REMOTE],
  operations: ['Encrypt', 'Sign'],
  warmUpSeconds: 6,
  async prepare(bench) {
    const host = await startKeyHost({ main: programIn(bench.checkout) });
    bench.closing(() => host.stop());
    const subjects = [
      await prepare({ ...lockholm, name: YARDSTICK }, bench),
      await prepare(withKeyHost(host.serverArgs), bench, host.pid),
    ];
    const encrypting = kmsTrials(subjects, bench).filter(({ operation }) => operation === 'Encrypt');
    const signing = bench.options.operations.includes('Sign') ? await signTrials(subjects, bench) : [];
    return [...encrypting, ...signing];
  },
};
