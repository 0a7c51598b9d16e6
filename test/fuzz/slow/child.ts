/**
 * The process that runs the parsers for meter.ts.
 *
 * The cost of an input is the most CPU time that this thread spends on it in one turn of the event loop,
 * because other accounts would wait that long. A parser that yields may use TURNS times as much in total.
 */
import assert from 'node:assert/strict';
import type { Target } from '../target.ts';
import type { Measurement } from './search.ts';
import { targets } from './targets.ts';

const TURNS = 20;

function cpuMs(): number {
  // Linux otherwise updates a running thread's time only at each tick of the scheduler.
  process.cpuUsage();
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1000;
}

async function run({ parse, isRefusal }: Target, input: Buffer): Promise<Omit<Measurement, 'ms'>> {
  try {
    return { outcome: (await parse(input)) === undefined ? 'refused' : 'accepted' };
  } catch (error) {
    return isRefusal(error)
      ? { outcome: 'refused' }
      : { outcome: 'threw', detail: String(error).slice(0, 200) };
  }
}

async function measure(target: Target, input: Buffer): Promise<Measurement> {
  const start = cpuMs();
  let [last, longest] = [start, 0];
  const endTurn = (): void => {
    const now = cpuMs();
    [last, longest] = [now, Math.max(longest, now - last)];
  };
  const timer = setInterval(endTurn, 1);
  const result = await run(target, input);
  clearInterval(timer);
  endTurn();
  return { ...result, ms: Math.max(longest, (last - start) / TURNS) };
}

process.on('message', async ({ name, input }: { name: string; input: Buffer }) => {
  process.send?.(await measure(targets[name] ?? assert.fail(name), input));
});
process.send?.('ready');
