/**
 * The story of a migration: stock clients build an account, the command is killed while an application still
 * writes, a cutover finishes, the source is switched off, and the same clients read everything from Lockholm.
 */
import assert from 'node:assert/strict';
import { execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { lockholm } from '../../support/command-line.ts';
import { lockholmMain, programEnvironment } from '../../support/environment.ts';
import { startFaultyProxy } from '../../support/faulty-proxy.ts';
import { describeBucket, type Store } from '../../support/migration.ts';
import { findProgram } from '../../support/programs.ts';
import { startServer } from '../../support/server.ts';
import { python } from '../clients/environment.ts';
import {
  applicationEnvironment,
  createAccount,
  createHome,
  createMigrator,
  MIGRATE,
  s3Of,
  signInAs,
} from './sides.ts';

/** This is the number of moto's account. */
export const ACCOUNT = '123456789012';
const Bucket = 'invoices';
const SOPS_FILES = {
  'secrets.yaml': 'password: swordfish\n',
  'secrets.json': '{"password": "swordfish"}',
  'secrets.env': 'PASSWORD=swordfish\n',
  'secrets.ini': '[database]\npassword = swordfish\n',
};

export async function runStory(source: Store, switchOff: () => Promise<unknown>): Promise<void> {
  await using closing = new AsyncDisposableStack();
  const server = closing.adopt(await startServer(), async (started) => void (await started.stop()));
  const proxy = closing.adopt(await startFaultyProxy(server.endpoint), (started) => started.stop());
  const administrator = await createAccount(server, ACCOUNT);
  const { folder, env } = closing.use(
    createHome(source, { ...(await createMigrator(administrator)), endpoint: proxy.endpoint }),
  );
  const files = join(folder, 'files');
  const run = async (store: Store, program: string, ...args: readonly string[]) => {
    const environment = { ...programEnvironment, HOME: folder, ...applicationEnvironment(store) };
    return (await promisify(execFile)(program, args, { env: environment, cwd: folder })).stdout;
  };
  const application = (store: Store, action: string) =>
    run(store, python, join(import.meta.dirname, 'application.py'), action, folder);
  const sops = (store: Store, ...args: readonly string[]) =>
    run(store, findProgram('sops') ?? 'sops', ...args);

  await application(source, 'build');
  const key = readFileSync(join(folder, 'key'), 'utf8');
  mkdirSync(files);
  for (const [name, text] of Object.entries(SOPS_FILES)) {
    writeFileSync(join(files, name), text);
    // In dotenv and INI, SOPS 3.13 stores an address in place of a context's value, and loses the file.
    const context = /yaml|json/.test(name) ? ['--encryption-context', 'stage:live'] : [];
    await sops(source, '--encrypt', '--in-place', '--kms', key, ...context, join(files, name));
  }

  // The application writes whenever the command does, and the third write of an object kills the command.
  const old = s3Of(source);
  let writing: Promise<unknown> = Promise.resolve();
  let writes = 0;
  const writeAtSource = () => {
    const Body = `entry ${++writes}`;
    writing = writing.then(() => old.putObject({ Bucket, Key: 'log', Body }));
  };
  const isCopy = (headers: object) => 'x-amz-lockholm-source' in headers;
  const args = [...MIGRATE, '--scan', files];
  const killed = spawn(process.execPath, [lockholmMain, ...args], {
    env: { ...programEnvironment, ...env },
    stdio: ['ignore', 'inherit', 'inherit'],
  });
  proxy.choose = ({ headers }) => {
    if (isCopy(headers)) writeAtSource();
    if (writes === 3) killed.kill('SIGKILL');
    return undefined;
  };
  assert.deepEqual(await once(killed, 'exit'), [null, 'SIGKILL']);

  proxy.choose = () => undefined;
  await writing;
  const input = readFileSync(join(folder, 'database'), 'utf8');
  const last = await lockholm([...args, '--cutover', '--stdin'], { env, input });
  assert.equal(last.code, 0, last.stdout + last.stderr);
  assert.deepEqual(JSON.parse(last.stdout).keysToKeep, [key]);
  const expected = await describeBucket(old, Bucket);
  await switchOff();

  assert.deepEqual(await describeBucket(s3Of(administrator), Bucket), expected);
  const billing = await signInAs(administrator, 'billing');
  assert.deepEqual(JSON.parse(await application(billing, 'read')), {
    ledger: 'third',
    'messages/v1': 'messages/v1',
    'messages/v2': 'messages/v2',
    database: 'card',
  });
  for (const name of Object.keys(SOPS_FILES))
    assert.match(await sops(billing, '--decrypt', join(files, name)), /swordfish/, name);
}
