/** The link to the key host breaks at every step of a rotation, and the server has an auto-unlock HSM. */

import assert from 'node:assert/strict';
import type { Socket } from 'node:net';
import { test } from 'node:test';
import { FrameParser } from '../../../src/base/wire/frames.ts';
import { callOperator } from '../../../src/cli/client/operator-client.ts';
import { messages } from '../../../src/keys/engine/protocol/messages.ts';
import { loadSeal, openByFile } from '../../../src/keys/seal/file/file.ts';
import { writePermit } from '../../../src/keys/seal/permit.ts';
import { s3Caller } from '../../s3/s3-raw.ts';
import { anyCaller, succeeded } from '../../support/any-service.ts';
import { HsmUser } from '../../support/cloudhsm.ts';
import { fileNeedsOneServer } from '../../support/one-server.ts';
import { waitFor, waitForSuccess } from '../../support/polling.ts';
import { startServer } from '../../support/server.ts';
import { type Host, startHost } from './site.ts';

await fileNeedsOneServer('it rotates the seal in place');

const SEAL_CALLS = ['prepare', 'apply', 'finish-rotation'];
const ENGINE_CALLS = ['beginSealRotation', 'loadDomain', 'authenticateRows', 'retireRowKey'] as const;

/**
 * Breaks all links once before and once after each call of the seal, and once during each of the engine calls
 * of the rotation. Returns the breaks that are still to come.
 */
function breakAtEveryStep(host: Host): ReadonlySet<string> {
  const due = new Set([
    ...SEAL_CALLS.flatMap((call) => [`before ${call}`, `after ${call}`]),
    ...ENGINE_CALLS,
  ]);
  const breakAt = (step: string): boolean => {
    if (!due.delete(step)) return false;
    host.breakLinks();
    return true;
  };
  const { keys } = host.running().hosted;
  const [call, startEngines] = [keys.call.bind(keys), keys.startEngines.bind(keys)];
  keys.call = async (request) => {
    if (breakAt(`before ${request.call}`)) throw new Error('the request is lost');
    const reply = await call(request);
    breakAt(`after ${request.call}`);
    return reply;
  };
  const breakAtReplies = (socket: Socket): void => {
    const parser = new FrameParser((_, code) => {
      const step = ENGINE_CALLS.find((name) => messages[name].code === code);
      // The others also occur before the keys are replaced.
      if (step === 'beginSealRotation' || (step && !due.has('beginSealRotation'))) breakAt(step);
    });
    socket.on('data', (chunk: Buffer) => parser.push(chunk));
  };
  keys.startEngines = (options) =>
    startEngines({
      ...options,
      onPair(lane, socket, restarts) {
        breakAtReplies(socket);
        options.onPair(lane, socket, restarts);
      },
    });
  return due;
}

test('a link that breaks at every step of a rotation loses no key', async () => {
  await using host = await startHost();
  await using closing = new AsyncDisposableStack();
  const first = await startServer({ args: host.serverArgs });
  let server = first;
  closing.defer(async () => void (await first.stop()));
  const { data } = server;
  const kms = async (name: string, input = {}) =>
    JSON.parse(succeeded(await anyCaller(server)(`kms:${name}`, input)));
  const { KeyId } = (await kms('CreateKey')).KeyMetadata;
  const { CiphertextBlob } = await kms('Encrypt', { KeyId, Plaintext: 'a2VwdA==' });
  succeeded(await s3Caller(server)('PUT', '/files'));
  succeeded(await s3Caller(server)('PUT', '/files/one', { body: 'kept' }));
  const user = new HsmUser(server);
  const cluster = await user.active({ TagList: [{ Key: 'lockholm:mode', Value: 'automatic' }] });
  user.close();

  const due = breakAtEveryStep(host);
  const seal = () => host.running().seal.describe();
  writePermit(host.path, { change: 'rotate' });
  await waitFor('the second generation of the seal', async () => {
    await assert.rejects(callOperator(data, 'RotateSeal', {}), /The key host/);
    return seal().Generation === 2;
  });
  await waitFor('the rotation to end', () => !seal().Rotating);
  assert.deepEqual([...due], []);
  assert.equal(openByFile(loadSeal(host.path).seal).former, undefined);
  const status = () => callOperator(data, 'GetStatus', {}).catch(() => undefined);
  await waitFor('the endpoint of the server', async () => (await status())?.Endpoint);

  // After a restart of both sides, only what was stored counts.
  await server.kill();
  await host.reboot();
  server = await startServer({ data, args: host.serverArgs });
  closing.defer(async () => void (await server.stop()));
  assert.equal((await kms('Decrypt', { CiphertextBlob })).Plaintext, 'a2VwdA==');
  assert.equal(succeeded(await s3Caller(server)('GET', '/files/one')), 'kept');
  const again = closing.adopt(new HsmUser(server, user.ca), (open) => open.close());
  await waitForSuccess('a login to the HSM', () => again.login(cluster.id, cluster.hsm));
});
