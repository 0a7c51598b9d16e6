import { bare } from '../contenders/bare.ts';
import { localKms } from '../contenders/local-kms.ts';
import { lockholm, lockholmWithBackup } from '../contenders/lockholm.ts';
import { moto } from '../contenders/moto.ts';
import { prepareTransit, vault } from '../contenders/vault.ts';
import type { Contender } from '../harness/contender.ts';
import { measureTurn, spanOf } from '../harness/measure.ts';
import type { Workbench } from '../harness/workbench.ts';
import { dummyWorkload, kmsOperations, makeKey, makeWorkload, PLAINTEXT_BYTES } from '../harness/workload.ts';
import type { Group, Trial } from './group.ts';
import { type KmsSubject, kmsTrials } from './kms-subjects.ts';

const rivals: readonly Contender[] = [lockholmWithBackup, localKms, moto];

const prepare = async (contender: Contender, bench: Workbench): Promise<KmsSubject> => {
  const { port, pid, folder } = await bench.start(contender);
  const { name, credentials } = contender;
  if (credentials === undefined) {
    const target = { port, credentials: { accessKeyId: 'none', secretAccessKey: 'none' } };
    return { name, pid, target, workload: dummyWorkload() };
  }
  const target = { port, credentials: credentials(folder) };
  return { name, pid, target, workload: await makeWorkload(target, await makeKey(target)) };
};

/** Vault has an API of its own, and takes part only in the trials of Encrypt. */
async function addVault(trials: readonly Trial[], bench: Workbench): Promise<readonly Trial[]> {
  const server = await bench.start(vault);
  const requests = [{ bytes: (await prepareTransit(server, PLAINTEXT_BYTES)).toString('base64') }];
  return trials.map((trial) => {
    if (trial.operation !== 'Encrypt') return trial;
    const plan = { host: '127.0.0.1', port: server.port, connections: trial.connections, requests };
    const turn = (seconds: number) =>
      measureTurn('load.ts', { ...plan, ...spanOf(seconds) }, { server: server.pid });
    return { ...trial, subjects: [...trial.subjects, { name: vault.name, turn }] };
  });
}

export const kms: Group = {
  name: 'kms',
  yardstick: bare.name,
  contenders: [lockholm, ...rivals, vault].map(({ name }) => name),
  ours: [lockholm.name],
  operations: kmsOperations,
  async prepare(bench) {
    const subjects = [await prepare(bare, bench)];
    if (bench.wants(lockholm.name)) subjects.push(await prepare(lockholm, bench));
    for (const rival of rivals.filter(({ name }) => bench.wants(name))) {
      subjects.push(...((await bench.attempt(rival.name, async () => [await prepare(rival, bench)])) ?? []));
    }
    const trials = kmsTrials(subjects, bench);
    if (!bench.wants(vault.name)) return trials;
    return (await bench.attempt(vault.name, () => addVault(trials, bench))) ?? trials;
  },
};
