/** The shape of a row of the table of ordinary events, and what is checked for each. */
import assert from 'node:assert/strict';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { allProblems } from '../../../src/operator/subsystems.ts';
import type { Checker, Load, Result } from '../../../tools/cluster/checker.ts';
import type { Client } from '../../../tools/cluster/client.ts';
import { waitFor } from '../../support/polling.ts';
import type { SiteServer } from '../../tools/cluster/site.ts';

/** One server, or several nodes. */
export interface Stage {
  readonly nodes: readonly SiteServer[];
  readonly clients: readonly Client[];
  readonly checker: Checker;
}

/**
 * Causes an event, waits until it has had its effect, and removes its cause. It runs no command that repairs
 * the server.
 */
export type Event<S extends Stage> = (stage: S) => Promise<Result>;

/** Returns an event that happens while the checker's writers and readers run. */
export const underLoad =
  <S extends Stage>(happen: (stage: S, load: Load) => Promise<unknown>): Event<S> =>
  (stage) =>
    stage.checker.run(stage.clients, async (load) => void (await happen(stage, load)));

export const untilProbe = (node: SiteServer, path: string, status: number) =>
  waitFor(`${path} answers ${status}`, async () => (await node.probe(path)) === status);

export const untilReady = ({ nodes }: Stage) =>
  Promise.all(nodes.map((node) => untilProbe(node, '/readyz', 200)));

/**
 * The alerts of these problems fire at once, or speak of an intrusion. The others have a delay that outlasts
 * an event.
 */
const ALARMS = allProblems
  .filter(({ kind, minutes }) => minutes === 0 || kind === 'CheckpointFailing')
  .map(({ kind }) => kind);
/**
 * After a wrong clock, the first problem lasts for five minutes, and its alert needs ten. The nodes have no
 * repository.
 */
const IGNORED = ['AuthenticationFailures', 'BackupStale'];

const problemsOf = ({ data }: SiteServer): Promise<readonly string[]> =>
  callOperator(data, 'GetStatus', {}).then(
    ({ Problems }) => Problems.map(({ Kind }) => Kind).filter((kind) => !IGNORED.includes(kind)),
    (error: Error) => [error.message],
  );

/**
 * Runs an event, and waits until no server reports a problem. It fails if an alarm other than `expected` is
 * raised.
 */
export async function runEvent<S extends Stage>(
  event: Event<S>,
  stage: S,
  expected?: string,
): Promise<Result> {
  const result = await event(stage);
  let problems: readonly string[] = [];
  const raised = new Set<string>();
  await waitFor('every problem has ended', async () => {
    problems = (await Promise.all(stage.nodes.map(problemsOf))).flat();
    for (const kind of problems) if (ALARMS.includes(kind) && kind !== expected) raised.add(kind);
    return problems.length === 0 || raised.size > 0;
  }).catch(() => undefined);
  assert.deepEqual({ raised: [...raised], problems }, { raised: [], problems: [] });
  return result;
}
