/** Runs commands in this process, against a server whose answers the test chooses. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import type { TestContext } from 'node:test';
import type { Command } from 'commander';
import type * as cloudhsm from '../../src/base/aws/shapes/cloudhsmv2.ts';
import type * as kms from '../../src/base/aws/shapes/kms.ts';
import type * as lockholm from '../../src/base/aws/shapes/lockholm.ts';
import type { Model, NameIn, OutputOf } from '../../src/base/aws/shapes/operation-model.ts';
import { ApiClient } from '../../src/cli/client/api-client.ts';
import { resolveDataFolders } from '../../src/cli/program/program.ts';
import type { DraftedRequest } from '../../src/operator/custodians/gate.ts';
import { placeOperatorSocket } from '../../src/operator/socket.ts';
import type { OperatorName, OperatorOutput } from '../../src/platform/service/operator/api.ts';
import type { Revocation } from '../../src/server/key-host/operator.ts';
import { inThisProcess, type Outcome } from '../support/command-line.ts';

/** An operation without an output answers with an empty object. */
type OutputsOf<M extends Model> = {
  [Name in NameIn<M>]: undefined extends OutputOf<M, Name> ? Record<string, never> : OutputOf<M, Name>;
};

/** What the public APIs, the operator's socket and a key host's socket return, by operation. */
type Outputs = OutputsOf<typeof kms> &
  OutputsOf<typeof cloudhsm> &
  OutputsOf<typeof lockholm> & { [Name in OperatorName]: OperatorOutput<Name> } & {
    [Name in OperatorName as `Request${Name}`]: DraftedRequest;
  } & { RevokeAccess: Revocation };

/** Each operation has an output, an error, or a function that returns one of them. */
export type Answers = {
  [Name in keyof Outputs]?: Outputs[Name] | Error | (() => Outputs[Name] | Error);
};

export function scriptServer(t: TestContext, register: (program: Command) => void, answers: Answers = {}) {
  const home = realpathSync(mkdtempSync(join(tmpdir(), 'lockholm-cli-')));
  t.after(() => rmSync(home, { recursive: true }));
  const data = join(home, 'data');
  mkdirSync(data, { mode: 0o700 });
  const env = {
    HOME: home,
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
    const [, found] = Object.entries(answers).find(([each]) => each === name) ?? [];
    if (!(name in answers)) return new Error(`${name} was not expected.`);
    return typeof found === 'function' ? found() : (found ?? {});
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
      writeFileSync(join(data, 'config'), `[default]\nendpoint_url = ${env.AWS_ENDPOINT_URL}\n`, {
        mode: 0o600,
      });
      await placeOperatorSocket(data, (path) => once(server.listen(path), 'listening'));
    },
  };
}

export function assertRefused({ code, stderr }: Outcome, message: RegExp, exitCode = 1): void {
  assert.match(stderr, message);
  assert.equal(code, exitCode);
}

/** Returns a tenant's machine that does not answer, as ListHsmMachines describes it. */
export const hsmMachine = (given: Partial<lockholm.HsmMachine>): lockholm.HsmMachine => ({
  MachineId: 'machine_a',
  Address: 'a.test',
  Port: 2223,
  Zones: [],
  AddedBy: 'arn:aws:iam::111122223333:root',
  Added: 0,
  OnServer: false,
  Connected: false,
  ...given,
});
