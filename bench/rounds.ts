/** Contenders take turns in each round, so that background load on the machine affects them all alike. */
import type { Group, Trial } from './groups/group.ts';
import type { Measurement } from './harness/measure.ts';
import { summarise, type Table } from './harness/results.ts';
import { logProgress, type Workbench } from './harness/workbench.ts';
import { titleOf } from './render.ts';

export const WARM_UP_SECONDS = 5;

const measureTrial = async (trial: Trial, group: Group, { options }: Workbench): Promise<Table> => {
  const { operation, connections, payloadBytes, keySpec, subjects } = trial;
  const about = { operation, connections, payloadBytes, keySpec };
  const head = { group: group.name, ...about, yardstick: group.yardstick };
  const turns = new Map<string, Measurement[]>(subjects.map(({ name }) => [name, []]));
  for (let round = 1; round <= options.rounds; round += 1) {
    logProgress(`${titleOf(head)}, round ${round} of ${options.rounds}`);
    for (const subject of subjects) turns.get(subject.name)?.push(await subject.turn(options.seconds));
  }
  const yardstick = turns.get(group.yardstick) ?? [];
  return { ...head, rows: [...turns].map(([name, own]) => summarise(name, own, yardstick)) };
};

/** Whether no other trial with the same operation and payload has more requests in flight. */
const hasMostConnections = (trial: Trial, trials: readonly Trial[]): boolean =>
  !trials.some(
    ({ operation, payloadBytes, connections }) =>
      operation === trial.operation && payloadBytes === trial.payloadBytes && connections > trial.connections,
  );

/** Whether this is an operation's first key spec. All specs share the same code, so one warm-up is enough. */
const isFirstOfSpecs = (trial: Trial, index: number, trials: readonly Trial[]): boolean =>
  trial.keySpec === undefined || trials.findIndex(({ operation }) => operation === trial.operation) === index;

/**
 * Runs unmeasured load first, so that the JIT compiler has optimized the code as in a long-running server.
 */
const warmUp = async (group: Group, trials: readonly Trial[]): Promise<void> => {
  logProgress(`${group.name}: warming up`);
  for (const trial of trials.filter((each) => hasMostConnections(each, trials)).filter(isFirstOfSpecs)) {
    for (const subject of trial.subjects) await subject.turn(group.warmUpSeconds ?? WARM_UP_SECONDS);
  }
};

/** Starts the group's servers, warms them up, measures every trial, and stops the servers even on failure. */
export const measureGroup = async (group: Group, bench: Workbench): Promise<readonly Table[]> => {
  try {
    const trials = await group.prepare(bench);
    await warmUp(group, trials);
    const tables: Table[] = [];
    for (const trial of trials) tables.push(await measureTrial(trial, group, bench));
    return tables;
  } finally {
    await bench.close();
  }
};
