/**
 * Measures whether slow calls delay fast ones: Encrypt with and without concurrent RSA key pair generation.
 */
import { lockholm } from '../contenders/lockholm.ts';
import { makeKey, makeWorkload } from '../harness/workload.ts';
import type { Group, Subject } from './group.ts';
import { kmsSubject } from './kms-subjects.ts';

const ALONE = 'alone';
const BESIDE = 'beside-pairs';

export const slowCalls: Group = {
  name: 'slow-calls',
  yardstick: ALONE,
  contenders: [BESIDE],
  ours: [ALONE, BESIDE],
  operations: ['Encrypt'],
  async prepare(bench) {
    const { port, pid, folder } = await bench.start(lockholm);
    const target = {
      port,
      credentials: lockholm.credentials?.(folder) ?? { accessKeyId: '', secretAccessKey: '' },
    };
    const KeyId = await makeKey(target);
    const { Encrypt } = await makeWorkload(target, KeyId);
    const pairs = kmsSubject(
      { name: 'pairs', pid, target },
      'GenerateDataKeyPair',
      [{ KeyId, KeyPairSpec: 'RSA_4096' }],
      1,
    );
    return bench.options.connections.map((connections) => {
      const alone = kmsSubject({ name: ALONE, pid, target }, 'Encrypt', Encrypt, connections);
      const beside: Subject = {
        name: BESIDE,
        async turn(seconds) {
          const [turn] = await Promise.all([alone.turn(seconds), pairs.turn(seconds)]);
          return turn;
        },
      };
      return { operation: 'Encrypt', connections, subjects: [alone, beside] };
    });
  },
};
