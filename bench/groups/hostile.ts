/**
 * Measures how long one hostile request holds the server's event loop. Health checks run back to back during
 * each request, and the slowest of them counts as that request's latency.
 */

import type { MaybePromise } from '../../src/base/scheduling/maybe-promise.ts';
import { credentialsIn, lockholm } from '../contenders/lockholm.ts';
import { peakMib } from '../harness/cpu.ts';
import { type HostileCall, hostileCalls, senderOf } from '../harness/hostile-calls.ts';
import { hostileReads } from '../harness/hostile-reads.ts';
import { kmsMessage, type Target } from '../harness/requests.ts';
import { median } from '../harness/results.ts';
import type { Group, Subject } from './group.ts';

const harmless: HostileCall = { name: 'harmless', answer: /^200/, prepare: () => kmsMessage('ListKeys', {}) };
const names = [...hostileCalls, ...hostileReads].map(({ name }) => name);

/** Returns the milliseconds of the slowest health check before `request` settled. */
async function longestWait({ port }: Target, request: Promise<unknown>): Promise<number> {
  let longest = 0;
  let isSettled = false;
  void Promise.allSettled([request]).then(() => {
    isSettled = true;
  });
  while (!isSettled) {
    const began = performance.now();
    await (await fetch(`http://127.0.0.1:${port}/healthz`)).text();
    longest = Math.max(longest, performance.now() - began);
  }
  return longest;
}

/** `sender` is called for each turn, because signatures expire. */
function subjectOf(
  { target, pid }: { readonly target: Target; readonly pid: number },
  { name, answer }: Pick<HostileCall, 'name' | 'answer'>,
  sender: () => MaybePromise<() => Promise<string>>,
): Subject {
  return {
    name,
    async turn(duration) {
      const send = await sender();
      const waits: number[] = [];
      const wrong: string[] = [];
      const began = performance.now();
      while (performance.now() - began < duration * 1000) {
        const request = send();
        waits.push(await longestWait(target, request));
        const text = await request;
        if (!answer.test(text)) wrong.push(text.slice(0, 300));
      }
      const seconds = (performance.now() - began) / 1000;
      waits.sort((a, b) => a - b);
      return {
        seconds,
        answers: waits.length - wrong.length,
        errors: wrong.length,
        firstError: wrong[0] ?? '',
        p50Ms: median(waits),
        p99Ms: waits[Math.floor(waits.length * 0.99)] ?? 0,
        maxMs: waits.at(-1) ?? 0,
        requestsPerSecond: waits.length / seconds,
        requestsPerCpuSecond: undefined,
        peakBytes: peakMib(pid) * 2 ** 20,
      };
    },
  };
}

export const hostile: Group = {
  name: 'hostile',
  yardstick: harmless.name,
  contenders: names,
  ours: names,
  operations: ['HealthCheck'],
  async prepare(bench) {
    const { port, pid, folder } = await bench.start(lockholm);
    const target = { port, credentials: credentialsIn(folder) };
    const subjects: Subject[] = [];
    for (const each of [harmless, ...hostileCalls.filter(({ name }) => bench.wants(name))]) {
      const message = await each.prepare(target);
      subjects.push(subjectOf({ target, pid }, each, () => senderOf(target, message, each.isUnsigned)));
    }
    for (const each of hostileReads.filter(({ name }) => bench.wants(name))) {
      const read = await each.prepare(target, folder);
      subjects.push(subjectOf({ target, pid }, each, () => read));
    }
    return [{ operation: 'HealthCheck', connections: 1, subjects }];
  },
};
