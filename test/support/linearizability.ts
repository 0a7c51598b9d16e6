/**
 * Checks that concurrent calls behave as if they ran one at a time, each at some moment between its request
 * and its reply (Herlihy and Wing, "Linearizability", 1990). It uses only a client, so it serves for one node
 * or several.
 */
import assert from 'node:assert/strict';
import { randomInt } from 'node:crypto';

/** One call, and its specification. States are compared as JSON. */
export interface Step<State, Client> {
  readonly name: string;
  /** Makes the call, and summarises the reply. */
  run(client: Client): Promise<string>;
  /** Returns the reply and the next state, if the call runs alone in `state`. */
  model(state: State): readonly [reply: string, next: State];
}

/** One resource, and the calls that compete for it. */
export interface Workload<State, Client> {
  readonly initial: State;
  /**
   * Returns calls to choose from. `unique` is new each time; `recent` is a possible state before the round.
   */
  steps(unique: string, recent: State): readonly Step<State, Client>[];
  /** Reads the state. It runs alone, after each round. */
  readonly inspect: Step<State, Client>;
}

export interface Completed<State> extends Pick<Step<State, never>, 'name' | 'model'> {
  /** Ticks of a counter that all callers share. */
  readonly start: number;
  readonly end: number;
  readonly reply: string;
}

/** Replies that ask for a retry. They are valid in any state, and the call must have had no effect. */
const RETRYABLE = new Set(['SlowDown', 'Throttling', 'ThrottlingException', 'ConditionalRequestConflict']);

/**
 * Returns the final states of all serial orders that explain the history. Empty if it is not linearizable.
 */
export function finalStates<State>(initial: readonly State[], history: readonly Completed<State>[]): State[] {
  const visited = new Set<string>();
  const found: State[] = [];
  const search = (state: State, pending: readonly Completed<State>[]): void => {
    const position = JSON.stringify([state, pending.map(({ start }) => start)]);
    if (visited.has(position)) return;
    visited.add(position);
    if (pending.length === 0) found.push(state);
    const firstEnd = Math.min(...pending.map(({ end }) => end));
    for (const call of pending.filter(({ start }) => start < firstEnd)) {
      const [reply, next] = call.model(state);
      if (reply === call.reply)
        search(
          next,
          pending.filter((other) => other !== call),
        );
    }
  };
  const effective = history.filter(({ reply }) => !RETRYABLE.has(reply));
  for (const state of initial) search(state, effective);
  return found;
}

export const pick = <T>(choices: readonly T[]): T => choices[randomInt(choices.length)] as T;

const CALLERS = 5;
const CALLS_PER_ROUND = 2;

/**
 * Runs rounds of random concurrent calls, each on a random node. A failure prints the history of its round.
 */
export async function assertLinearizable<State, Client>(
  workload: Workload<State, Client>,
  nodes: readonly Client[],
  rounds: number,
): Promise<void> {
  let states = [workload.initial];
  let tick = 0;
  let refused = 0;
  for (let round = 0; round < rounds; round++) {
    const history: Completed<State>[] = [];
    const perform = async ({ name, run, model }: Step<State, Client>) => {
      const start = tick++;
      const reply = await run(pick(nodes));
      history.push({ name, model, start, end: tick++, reply });
      if (RETRYABLE.has(reply)) refused++;
    };
    const caller = async () => {
      for (let i = 0; i < CALLS_PER_ROUND; i++) await perform(pick(workload.steps(`v${tick}`, pick(states))));
    };
    await Promise.all(Array.from({ length: CALLERS }, caller));
    await perform(workload.inspect);
    const lines = history.map(({ start, end, name, reply }) => `${start}..${end} ${name}: ${reply}`);
    const failure = `no serial order from ${JSON.stringify(states)} explains:\n${lines.join('\n')}`;
    states = finalStates(states, history);
    assert.ok(states.length > 0, failure);
  }
  assert.ok(refused < (rounds * CALLERS * CALLS_PER_ROUND) / 4, `${refused} calls were refused`);
}
