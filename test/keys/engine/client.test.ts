/** The client against one engine end in this process, where each fault can be placed exactly. */

import assert from 'node:assert/strict';
import type { Socket } from 'node:net';
import { afterEach, type TestContext, test } from 'node:test';
import { setTimeout as sleep } from 'node:timers/promises';
import { makePair } from '../../../src/base/processes/socket-pair.ts';
import {
  helloHandler,
  type Routes,
  routesOf,
  serveApiProcess,
} from '../../../src/keys/engine/api-process-connection.ts';
import { Domain } from '../../../src/keys/engine/domain.ts';
import { fastLane } from '../../../src/keys/engine/lanes/fast.ts';
import { slowLane } from '../../../src/keys/engine/lanes/slow.ts';
import { encodeBinding } from '../../../src/keys/engine/protocol/binding.ts';
import { EngineClient, type EngineClientOptions } from '../../../src/keys/engine/protocol/client.ts';
import type { Lane } from '../../../src/keys/engine/protocol/ipc.ts';
import { kmsService } from '../../../src/kms/index.ts';
import { statusOf, toServiceError } from '../../../src/platform/api/errors.ts';
import { createKey, keyBinding } from '../../support/bindings.ts';
import { waitFor } from '../../support/polling.ts';
import { rounds, seeded } from '../../support/random.ts';

const cleanups: (() => void)[] = [];
afterEach(() => {
  for (const cleanup of cleanups.splice(0)) cleanup();
});
const code = (expected: string) => (error: { code?: string }) => error.code === expected;
const context = Buffer.alloc(4);
const noLog = (): void => undefined;

/** Both lanes on one domain; `serve` decides what stands at the engine's end of each new pair. */
function setUp(options: Partial<EngineClientOptions> = {}, automatic = true) {
  const domain = new Domain(() => undefined);
  domain.setRootKey(Buffer.alloc(32, 1));
  const routes: Record<Lane, Routes> = {
    fast: routesOf({ hello: helloHandler('fast', domain), ...fastLane(domain) }),
    slow: routesOf({ hello: helloHandler('slow', domain), ...slowLane(domain, async () => undefined) }),
  };
  const far: Partial<Record<Lane, Socket>> = {};
  const lost: Lane[] = [];
  const connect = async (
    lane: Lane,
    serve = (socket: Socket) => serveApiProcess(socket, routes[lane], noLog),
  ) => {
    const [near, engineEnd] = await makePair();
    cleanups.push(() => engineEnd.destroy());
    far[lane] = engineEnd;
    serve(engineEnd);
    client.attach(lane, near);
  };
  const client: EngineClient = new EngineClient({
    ...options,
    onPairLost(lane) {
      lost.push(lane);
      if (automatic) void connect(lane);
    },
  });
  cleanups.push(() => client.close());
  const load = async (): Promise<void> => {
    const { blob } = await client.call('createDomain', { dev: false });
    await client.call('loadDomain', { blob });
  };
  return { client, connect, far, lost, load };
}

test('calls made before a socket pair exists are sent on the first one', async () => {
  const { client, connect } = setUp();
  const call = client.call('random', { length: 16 });
  await connect('fast');
  assert.equal((await call).value.length, 16);
});

test('a call is answered in time or fails as `unavailable`', async () => {
  const { client } = setUp({ deadlineMs: 50 });
  await assert.rejects(client.call('random', { length: 16 }), code('unavailable'));
});

test('pending calls are limited in number and in bytes', async () => {
  const few = setUp({ maxPending: 2 }).client;
  const kept = [few.call('random', { length: 1 }), few.call('random', { length: 1 })];
  await assert.rejects(few.call('random', { length: 1 }), code('unavailable'));
  const small = setUp({ maxPendingBytes: 100 }).client;
  const large = { rows: [{ table: 'key', id: 'a', version: 1, content: Buffer.alloc(200) }] };
  kept.push(small.call('authenticateRows', large) as never);
  await assert.rejects(small.call('authenticateRows', large), code('unavailable'));
  few.close();
  small.close();
  for (const call of kept) await assert.rejects(call, code('unavailable'));
  await assert.rejects(few.call('random', { length: 1 }), code('unavailable'));
});

test('a message too large for a frame is refused without affecting others', async () => {
  const { client, connect } = setUp();
  await connect('fast');
  const other = client.call('random', { length: 1 });
  const rows = [{ table: 'key', id: 'a', version: 1, content: Buffer.alloc(1024 * 1024) }];
  await assert.rejects(client.call('authenticateRows', { rows }), code('refused'));
  assert.equal((await other).value.length, 1);
});

test('a reply too large for a frame is refused', async () => {
  // On a busy machine, computing this many MACs can exceed the default deadline.
  const { client, connect, load } = setUp({ deadlineMs: Infinity });
  await connect('slow');
  await connect('fast');
  await load();
  // 33 bytes of MAC and 4 of length for each row of 24 bytes.
  const rows = Array.from({ length: 40_000 }, () => ({
    table: '',
    id: '',
    version: 1,
    content: Buffer.alloc(0),
  }));
  await assert.rejects(client.call('authenticateRows', { rows }), code('refused'));
});

test('without a domain state, calls that need one fail immediately as sealed', async () => {
  const { client, connect } = setUp();
  await connect('fast');
  await connect('slow');
  const rows = [{ table: 'key', id: 'a', version: 1, content: Buffer.alloc(0) }];
  await assert.rejects(client.call('authenticateRows', { rows }), code('sealed'));
  await assert.rejects(client.call('describeDomain', {}), code('sealed'));
});

test('callers cannot send the hello message', async () => {
  await assert.rejects(setUp().client.call('hello', {}), code('refused'));
});

test('a new socket pair replaces a live one without requesting a third', async () => {
  const opened: string[] = [];
  const { client, connect, lost } = setUp({ onOpen: (lane) => opened.push(lane) });
  await connect('fast');
  await client.call('random', { length: 1 });
  await connect('fast');
  await client.call('random', { length: 1 });
  assert.deepEqual([opened, lost], [['fast', 'fast'], []]);
});

test('every call succeeds when socket pairs break at any point', async () => {
  const { client, connect, load, far } = setUp();
  await connect('slow');
  await connect('fast');
  await load();
  const key = await createKey(client);
  let running = true;
  let answered = 0;
  const users = Array.from({ length: 16 }, async (_, user) => {
    for (let call = 0; running; call += 1) {
      const plaintext = Buffer.from(`${user}/${call}`);
      const { ciphertext } = await client.call('encrypt', { ...key, plaintext, context });
      const opened = await client.call('decrypt', { ...key, ciphertext, context, check: false });
      assert.equal(Buffer.from(opened.plaintext).toString(), `${user}/${call}`);
      answered += 1;
    }
  });
  for (let round = 0; round < 30; round += 1) {
    await sleep(2);
    far.fast?.destroy();
  }
  const before = answered;
  const working = Promise.all(users);
  await waitFor('another answer', () => Promise.race([working, answered > before]));
  running = false;
  await working;
});

const garbage: readonly [string, Buffer][] = [
  ['an empty frame', Buffer.from('00000000', 'hex')],
  ['a huge frame', Buffer.from('ffffffff', 'hex')],
  ['a reply of another kind', Buffer.from('00000005000000000e', 'hex')],
  ['a hello cut short', Buffer.from('000000060000000001ff', 'hex')],
  ['an unknown error', Buffer.from('0000000a000000000063' + '00000000', 'hex')],
];
for (const [name, bytes] of garbage) {
  test(`${name} from the engine closes the socket pair, and calls continue on a new one`, async () => {
    const { client, connect, lost } = setUp();
    const call = client.call('random', { length: 8 });
    await connect('fast', (socket) => {
      socket.resume();
      socket.write(bytes);
    });
    assert.equal((await call).value.length, 8);
    assert.deepEqual(lost, ['fast']);
  });
}

test('arbitrary bytes from an API process get a reply or close its socket pair, and the engine survives', async () => {
  const random = seeded('front garbage');
  const logged: string[] = [];
  const { client, connect } = setUp();
  for (let round = 0; round < rounds(60); round += 1) {
    const [near, far] = await makePair();
    cleanups.push(() => near.destroy());
    const ended = new Promise((resolve) => near.once('close', resolve));
    near.on('error', () => undefined);
    near.resume();
    await connect('fast');
    const hello = Buffer.from('00000005000000000' + '1', 'hex');
    const domain = new Domain(() => undefined);
    serveApiProcess(far, routesOf({ hello: helloHandler('fast', domain), ...fastLane(domain) }), (event) =>
      logged.push(event),
    );
    const body = random.bytes(random.below(60));
    const head = Buffer.alloc(9);
    head.writeUInt32BE(random.below(3) === 0 ? random.below(2 ** 31) : body.length + 5);
    head[8] = random.below(45);
    near.end(Buffer.concat([...(random.below(2) === 0 ? [hello] : []), head, body]));
    await ended;
  }
  assert.equal((await client.call('random', { length: 4 })).value.length, 4);
  assert.ok(logged.filter((event) => event === 'api-process-pair-closed').length > 20);
  assert.equal(logged.includes('request-failed'), false);
});

test('generating an RSA key gets more time, and KMS reports a timeout as a 503', async (t) => {
  let now = 0;
  t.mock.method(performance, 'now', () => now);
  const { client } = setUp();
  const failed: string[] = [];
  const create = (keySpec: string) =>
    client.call('createMaterial', { binding: encodeBinding({ ...keyBinding, keySpec }) }).catch((thrown) => {
      const error = toServiceError(thrown, kmsService.errors);
      failed.push(`${keySpec} ${statusOf(error)} ${error.code}`);
    });
  const rsa = create('RSA_4096');
  const symmetric = create('SYMMETRIC_DEFAULT');
  now = 39_000;
  await symmetric;
  assert.deepEqual(failed, ['SYMMETRIC_DEFAULT 503 DependencyTimeoutException']);
  now = 41_000;
  await rsa;
  assert.equal(failed[1], 'RSA_4096 503 DependencyTimeoutException');
});

/** Connects a slow engine whose `createMaterial` and `rsaReEncrypt` fail when the test lets them. */
async function withHeldCalls(t: TestContext) {
  const clock = { now: 0 };
  t.mock.method(performance, 'now', () => clock.now);
  const { client, connect } = setUp();
  const held: (() => void)[] = [];
  const hold = () => new Promise<never>((_, reject) => held.push(() => reject(new Error('released'))));
  const hello = () => ({ lane: 1, epoch: 1, sealed: false });
  const routes = routesOf({ hello, createMaterial: hold, rsaReEncrypt: hold, forgetAll: () => ({}) });
  for (const lane of ['fast', 'slow'] as const)
    await connect(lane, (socket) => serveApiProcess(socket, routes, noLog, lane));
  return {
    client,
    clock,
    held,
    /** Resolves when the engine and the client have each received what the other has sent. */
    synchronize: () => client.call('forgetAll', {}),
    create: (keySpec: string) =>
      client.call('createMaterial', { binding: encodeBinding({ ...keyBinding, keySpec }) }).catch(noLog),
  };
}

test('an engine counts as stalled from half of a call’s deadline until its reply, however late', async (t) => {
  const { client, clock, held, synchronize, create } = await withHeldCalls(t);
  const call = create('ECC_NIST_P256');
  await synchronize();
  clock.now = 4900;
  assert.equal(client.isStalled('slow'), false);
  clock.now = 5100;
  assert.deepEqual([client.isStalled('fast'), client.isStalled('slow')], [false, true]);
  clock.now = 11_000;
  await call;
  assert.equal(client.isStalled('slow'), true);
  held[0]?.();
  await synchronize();
  assert.equal(client.isStalled('slow'), false);
});

test('a reply that never comes does not count as a stall permanently', async (t) => {
  const { client, clock, synchronize, create } = await withHeldCalls(t);
  const call = create('ECC_NIST_P256');
  await synchronize();
  clock.now = 11_000;
  await call;
  clock.now = 140_000;
  assert.equal(client.isStalled('slow'), false);
});

test('generating RSA keys never counts as a stall', async (t) => {
  const { client, clock, synchronize, create } = await withHeldCalls(t);
  const calls = Array.from({ length: 5 }, () => create('RSA_4096'));
  await synchronize();
  clock.now = 39_000;
  assert.equal(client.isStalled('slow'), false);
  clock.now = 41_000;
  await Promise.all(calls);
  assert.equal(client.isStalled('slow'), false);
});

test('re-encryptions with RSA keys wait for their account’s turn', async (t) => {
  const { client, held, synchronize } = await withHeldCalls(t);
  const [binding, none] = [encodeBinding(keyBinding), Buffer.alloc(0)];
  const request = {
    ...{ sourceBinding: binding, sourceToken: none, sourceAlgorithm: '', sourceContext: none },
    ...{ destinationBinding: binding, destinationToken: none, destinationAlgorithm: '' },
    ...{ destinationContext: none, ciphertext: none },
  };
  for (let call = 0; call < 40; call += 1) client.call('rsaReEncrypt', request).catch(noLog);
  await synchronize();
  assert.equal(held.length, 16);
});

test('the slow engine sends each reply before it begins the next request', async () => {
  const { client, connect, far } = setUp();
  const written: number[] = [];
  const routes = routesOf({
    hello: () => ({ lane: 1, epoch: 1, sealed: false }),
    async createS3Root() {
      written.push(far.slow?.bytesWritten ?? 0);
      return { token: context };
    },
  });
  await connect('slow', (socket) => serveApiProcess(socket, routes, noLog, 'slow'));
  await Promise.all([1, 2, 3].map(() => client.call('createS3Root', { binding: encodeBinding(keyBinding) })));
  assert.equal(new Set(written).size, 3);
});
