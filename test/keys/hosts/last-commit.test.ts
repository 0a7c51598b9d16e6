/** The exchange by which nodes on a copy of the database stay away from a host. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { readFile, writeFile } from 'node:fs/promises';
import { syncBuiltinESMExports } from 'node:module';
import type { Socket } from 'node:net';
import { join } from 'node:path';
import { type TestContext, test } from 'node:test';
import timers from 'node:timers/promises';
import { type Commits, EXCHANGE_PREFIX, LastCommit } from '../../../src/keys/hosts/last-commit.ts';
import {
  createPresharedKey,
  readPresharedKey,
  serverIdentity,
} from '../../../src/keys/hosts/preshared-key.ts';
import { RemoteHost } from '../../../src/keys/hosts/remote-host.ts';
import { ServerListener } from '../../../src/keys/hosts/server-listener.ts';
import { connectToHost } from '../../../src/keys/hosts/tls.ts';
import { temporaryFolder } from '../../platform/audit/sample.ts';

const owner = serverIdentity('owner');

async function startHost(t: TestContext) {
  const folder = await temporaryFolder(t);
  const keyFile = join(folder, 'key');
  const file = join(folder, 'last-commit');
  await Promise.all([createPresharedKey(keyFile), writeFile(file, 'known\n')]);
  const psk = await readPresharedKey(keyFile);
  const lastCommit = new LastCommit(file);
  const listener = new ServerListener({ key: psk, owner, lastCommit, log() {}, requestPair() {} });
  t.after(() => listener.close());
  const address = { host: '127.0.0.1', port: await listener.listen({ host: '127.0.0.1', port: 0 }) };
  return {
    address,
    keyFile,
    stored: () => readFile(file, 'latin1'),
    exchangeAs: (server: string) => connectToHost(address, { psk, identity: EXCHANGE_PREFIX + server }),
  };
}

test('only the server that owns a host replaces its last commit, and only with a short line', async (t) => {
  const { exchangeAs, stored } = await startHost(t);
  await assert.rejects(exchangeAs(serverIdentity('other')), /another server/);
  for (const [line, expected] of [
    [`${'x'.repeat(256)}\n`, 'known\n'],
    ['later\n', 'later\n'],
  ] as const) {
    const socket = await exchangeAs(owner);
    await once(socket, 'data');
    socket.write(line);
    await new Promise((resolve) => socket.once('close', resolve));
    assert.equal(await stored(), expected);
  }
});

test('a connected node leaves once it lacks the commit, but not because its database is down', async (t) => {
  const { address, keyFile } = await startHost(t);
  const { setTimeout: delay } = timers;
  const shortened = t.mock.method(timers, 'setTimeout', () => delay(1));
  syncBuiltinESMExports();
  t.after(() => {
    shortened.mock.restore();
    syncBuiltinESMExports();
  });
  const answers = [false, 'down', false, true];
  const lacks: Commits['lacks'] = async () => {
    const answer = answers.shift();
    return typeof answer === 'boolean' ? answer : assert.fail();
  };
  const { promise, resolve } = Promise.withResolvers<Socket>();
  const remote = new RemoteHost({ address, readKey: () => readPresharedKey(keyFile), warn: assert.fail });
  remote.dial({ problem: undefined, attach: resolve }, owner, { lastLine: 'own\n', lacks });
  await once(await promise, 'close');
  assert.deepEqual(answers, []);
});
