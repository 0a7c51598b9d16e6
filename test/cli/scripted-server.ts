/** Runs commands in this process, against a server whose answers the test chooses. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { TestContext } from 'node:test';
import type { Command } from 'commander';
import { ApiClient } from '../../src/cli/api-client.ts';
import { resolveDataFolders } from '../../src/cli/program.ts';
import { placeOperatorSocket } from '../../src/server/operator/socket.ts';
import { inThisProcess, type Outcome } from '../support/command-line.ts';

/** Each operation has an output, an error, or a function that returns one of them. */
export type Answers = Record<string, object>;

export function scriptServer(t: TestContext, register: (program: Command) => void, answers: Answers = {}) {
  const home = realpathSync(mkdtempSync(join(tmpdir(), 'lockholm-cli-')));
  t.after(() => rmSync(home, { recursive: true }));
  const data = join(home, 'data');
  mkdirSync(data, { mode: 0o700 });
  const env = {
    XDG_STATE_HOME: join(home, 'state'),
    XDG_CONFIG_HOME: join(home, 'settings'),
    AWS_CONFIG_FILE: join(home, 'config'),
    AWS_SHARED_CREDENTIALS_FILE: join(home, 'credentials'),
    AWS_ENDPOINT_URL: 'http://127.0.0.1:1',
    AWS_REGION: 'us-east-1',
    AWS_ACCESS_KEY_ID: 'OLD',
    AWS_SECRET_ACCESS_KEY: 'old',
  };
  const calls: string[] = [];
  function answer(name: string): object {
    calls.push(name);
    const found = answers[name] ?? new Error(`${name} was not expected.`);
    return typeof found === 'function' ? found() : found;
  }
  t.mock.method(ApiClient.prototype, 'call', async (_model: unknown, name: string) => {
    const output = answer(name);
    if (output instanceof Error) throw output;
    return output;
  });
  function registerWithData(program: Command): void {
    register(program);
    resolveDataFolders(program, () => data);
  }
  return {
    home,
    data,
    answers,
    calls,
    run: (...args: readonly string[]) => inThisProcess(registerWithData, args, { env, cwd: home }),
    write(name: string, content: string | Buffer): string {
      const path = join(home, name);
      mkdirSync(dirname(path), { recursive: true, mode: 0o700 });
      writeFileSync(path, content, { mode: 0o600 });
      return path;
    },
    /** Gives the same answers on the operator's socket. */
    async openSocket(): Promise<void> {
      const server = createServer(({ url = '' }, response) => {
        const output = answer(url.slice(1));
        if (output instanceof Error)
          response.writeHead(400).end(JSON.stringify({ ...output, message: output.message }));
        else response.end(JSON.stringify(output));
      });
      t.after(() => void server.close());
      await placeOperatorSocket(data, (path) => once(server.listen(path), 'listening'));
    },
  };
}

export function assertRefused({ code, stderr }: Outcome, message: RegExp, exitCode = 1): void {
  assert.match(stderr, message);
  assert.equal(code, exitCode);
}
