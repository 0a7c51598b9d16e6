import { setTimeout as delay } from 'node:timers/promises';
import type { Command } from 'commander';
import { EXIT_USAGE, Failure } from './failure.ts';

const POLL_MS = 50;
const DEFAULT_ENDPOINT = 'http://127.0.0.1:4566';

interface Options {
  readonly endpoint: string;
  readonly timeout: string;
}

export function registerWait(program: Command): void {
  program
    .command('wait')
    .description('wait until a server is ready, for scripts')
    .option(
      '--endpoint <url>',
      `the server’s URL (AWS_ENDPOINT_URL; default: ${DEFAULT_ENDPOINT})`,
      process.env.AWS_ENDPOINT_URL || DEFAULT_ENDPOINT,
    )
    .option('--timeout <seconds>', 'fail if the server is not ready by then', '60')
    .action(({ endpoint, timeout }: Options) => untilReady(endpoint, Number(timeout) * 1000));
}

async function untilReady(endpoint: string, timeoutMs: number): Promise<void> {
  if (!URL.canParse(endpoint)) throw new Failure(`${endpoint} is not a URL.`, EXIT_USAGE);
  if (!(timeoutMs > 0)) throw new Failure('--timeout takes a number of seconds.', EXIT_USAGE);
  const deadline = performance.now() + timeoutMs;
  for (;;) {
    const problem = await problemOf(new URL('/healthz', endpoint), deadline - performance.now());
    if (problem === undefined) return;
    if (performance.now() + POLL_MS > deadline)
      throw new Failure(`The server at ${endpoint} is not ready after ${timeoutMs / 1000} s: ${problem}`);
    await delay(POLL_MS);
  }
}

/** Undefined if the server is ready. */
async function problemOf(health: URL, timeoutMs: number): Promise<string | undefined> {
  try {
    const response = await fetch(health, { signal: AbortSignal.timeout(Math.max(1, Math.ceil(timeoutMs))) });
    const text = await response.text();
    return response.ok ? undefined : text;
  } catch (error) {
    const { cause, message } = error as Error;
    return cause instanceof Error ? cause.message : message;
  }
}
