/** Compares a server that has a key host with a default one. The key host's CPU time counts too. */
import { startKeyHost } from '../../test/support/key-host.ts';
import type { Contender } from '../contenders/contender.ts';
import { credentialsIn, lockholm } from '../contenders/lockholm.ts';
import type { Workbench } from '../workbench.ts';
import { makeKey, makeWorkload } from '../workload.ts';
import type { Group } from './group.ts';
import { type KmsSubject, kmsTrials } from './kms-subjects.ts';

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

export const keyHost: Group = {
  name: 'key-host',
  yardstick: YARDSTICK,
  contenders: [REMOTE],
  ours: [YARDSTICK, REMOTE],
  operations: ['Encrypt'],
  warmUpSeconds: 6,
  async prepare(bench) {
    const host = await startKeyHost();
    bench.closing(() => host.stop());
    const subjects = [
      await prepare({ ...lockholm, name: YARDSTICK }, bench),
      await prepare(withKeyHost(host.serverArgs), bench, host.pid),
    ];
    return kmsTrials(subjects, bench).filter(({ operation }) => operation === 'Encrypt');
  },
};
