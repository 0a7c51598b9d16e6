/** EC2 through boto3, whose serialiser, parser, paginators and waiters are those of the `aws` command. */
import { spawn } from 'node:child_process';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import {
  type Credentials,
  clientEnvironment,
  python,
  type Reachable,
} from '../system/clients/environment.ts';

export type BotoCaller = Partial<Credentials> & { readonly region?: string };

/**
 * `name` is an operation, `pages` and an operation, or `wait` and a waiter. Errors have `code` and `status`.
 */
export function startBoto(server: Reachable) {
  const child = spawn(python, [join(import.meta.dirname, 'boto.py')], {
    env: clientEnvironment(server),
    stdio: ['pipe', 'pipe', 'inherit'],
  });
  const lines = createInterface(child.stdout)[Symbol.asyncIterator]();
  async function call(name: string, input: object = {}, caller: BotoCaller = {}) {
    child.stdin.write(`${JSON.stringify([name, input, caller])}\n`);
    const { result, error } = JSON.parse((await lines.next()).value ?? '');
    if (error) throw Object.assign(new Error(), error);
    return result;
  }
  return { call, stop: () => void child.stdin.end() };
}
