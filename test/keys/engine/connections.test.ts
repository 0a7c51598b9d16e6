/** Each end of an engine's socket pairs, against a test that writes the frames of the other end. */
import assert from 'node:assert/strict';
import { EventEmitter, on, once } from 'node:events';
import { text as readText } from 'node:stream/consumers';
import { type TestContext, test } from 'node:test';
import { engineFlags, startSandboxed } from '../../../src/base/processes/sandbox.ts';
import { makePair } from '../../../src/base/processes/socket-pair.ts';
import { programFile } from '../../../src/base/program-file.ts';
import { type Reader, struct, text, u8, type Writer } from '../../../src/base/wire/codec.ts';
import { FrameSocket } from '../../../src/base/wire/frame-socket.ts';
import { ERROR_CODE } from '../../../src/base/wire/frames.ts';
import { routesOf, serveApiProcess } from '../../../src/keys/engine/api-process-connection.ts';
import { Domain } from '../../../src/keys/engine/domain.ts';
import type { Handlers } from '../../../src/keys/engine/handlers.ts';
import { PeerConnection } from '../../../src/keys/engine/peer-connection.ts';
import { ClientLane } from '../../../src/keys/engine/protocol/client-lane.ts';
import { engineErrorCodes, messages } from '../../../src/keys/engine/protocol/messages.ts';
import { peerMessages } from '../../../src/keys/engine/protocol/peer.ts';

const { hello, random, forgetAll } = messages;
const { unseal, taken } = peerMessages;
const greeting = { lane: 0, epoch: 1, sealed: false };
const errorBody = struct({ code: u8, message: text });
const UNKNOWN = 199;
const nothing = Buffer.alloc(0);
const ignore = (): void => undefined;

/** `socket` is for the code under test. `next` returns its next frame, or undefined if it closes the pair. */
async function openPair(t: TestContext) {
  const [socket, own] = await makePair();
  const events = new EventEmitter();
  const frames = on(events, 'frame', { close: ['closed'] });
  const link = new FrameSocket(
    own,
    {
      frame: (id, code, body) => events.emit('frame', { id, code, body }),
      closed: () => events.emit('closed'),
    },
    { pauseWhenBlocked: false },
  );
  t.after(() => {
    for (const end of [socket, own]) end.destroy();
  });
  return {
    socket,
    send: (id: number, code: number, codec: { write(writer: Writer, value: never): void }, value = {}) =>
      link.send(id, code, (writer) => codec.write(writer, value as never)),
    next: async (): Promise<{ id: number; code: number; body: Reader } | undefined> =>
      (await frames.next()).value?.[0],
  };
}

async function asApiProcess(t: TestContext, handlers: Partial<Handlers> = {}) {
  const pair = await openPair(t);
  const logged: string[] = [];
  serveApiProcess(pair.socket, routesOf({ hello: () => greeting, ...handlers }), (_, facts) =>
    logged.push(JSON.stringify(facts)),
  );
  return { ...pair, logged };
}

for (const [reason, code] of [
  ['an unknown message', UNKNOWN],
  ['a message before hello', forgetAll.code],
] as const)
  test(`an engine disconnects an API process that sends ${reason}`, async (t) => {
    const { send, next, logged } = await asApiProcess(t);
    send(1, code, forgetAll.request);
    assert.equal(await next(), undefined);
    assert.deepEqual(logged, [JSON.stringify({ reason })]);
  });

for (const [name, handlers, expected] of [
  ['a message for the other lane', {}, 'refused'],
  ['a reply that fits no frame', { random: () => ({ value: Buffer.alloc(2 ** 20) }) }, 'refused'],
  ['an unexpected error', { random: () => assert.fail('a secret') }, 'internal'],
] as const)
  test(`an engine reports ${name} as \`${expected}\`, and keeps serving`, async (t) => {
    const { send, next, logged } = await asApiProcess(t, handlers);
    send(0, hello.code, hello.request);
    send(1, random.code, random.request, { length: 1 });
    send(0, hello.code, hello.request);
    await next();
    const reply = await next();
    assert.equal(reply?.code, ERROR_CODE);
    const { code, message } = errorBody.read(reply.body);
    assert.equal(engineErrorCodes[code], expected);
    assert.doesNotMatch(message + logged.join(), /a secret/);
    assert.equal((await next())?.code, hello.code);
  });

async function asPeer(t: TestContext) {
  const { socket, send, next } = await openPair(t);
  const domain = new Domain(ignore);
  const peer = new PeerConnection(socket, domain, { rootHeld: ignore, lost: ignore }, ignore);
  /** Returns the epoch that the engine acknowledges, or `closed`. */
  const offer = async (change = {}) => {
    send(1, unseal.code, unseal.body, { rootKey: Buffer.alloc(32, 1), blob: nothing, ...change });
    const reply = await next();
    return reply === undefined ? 'closed' : taken.body.read(reply.body).epoch;
  };
  return { socket, send, next, domain, peer, offer };
}

test('an engine takes the root key and later states from its peer, and ignores an earlier state', async (t) => {
  const { domain, offer } = await asPeer(t);
  assert.equal(await offer(), 0);
  const first = domain.proposeFirst(false);
  assert.equal(await offer(first), 1);
  assert.equal(await offer(domain.proposeRotation()), 2);
  assert.equal(await offer(first), 2);
});

for (const [name, change] of Object.entries({
  'another root key': { rootKey: Buffer.alloc(32, 2) },
  'a forged state': { blob: Buffer.alloc(100) },
}))
  test(`an engine disconnects a peer that has ${name}`, async (t) => {
    const { offer } = await asPeer(t);
    assert.deepEqual([await offer(), await offer(change)], [0, 'closed']);
  });

test('a short root key does not unseal an engine', async (t) => {
  const { domain, offer } = await asPeer(t);
  assert.equal(await offer({ rootKey: Buffer.alloc(16) }), 'closed');
  assert.equal(domain.root, undefined);
});

test('a state is sent to the peer at once, and its acknowledgement keeps the pair open', async (t) => {
  const { socket, peer, next, send, offer } = await asPeer(t);
  const before = socket.bytesWritten;
  const pushed = peer.push(nothing);
  assert.ok(socket.bytesWritten > before);
  send((await next())?.id ?? 0, taken.code, taken.body, { epoch: 0 });
  await pushed;
  assert.equal(await offer(), 0);
});

test('an unknown message disconnects the peer, and later states do not wait for it', async (t) => {
  const { peer, next, send } = await asPeer(t);
  send(1, UNKNOWN, struct({}));
  assert.equal(await next(), undefined);
  assert.equal(await Promise.race([peer.push(nothing), 'waiting']), undefined);
});

/** The client has sent its hello. `lost` resolves when it gives up the pair. */
async function asEngine(t: TestContext) {
  t.mock.timers.enable({ apis: ['setInterval', 'setTimeout', 'Date'] });
  t.mock.method(performance, 'now', () => Date.now());
  const pair = await openPair(t);
  const { promise: lost, resolve } = Promise.withResolvers<string>();
  const lane = new ClientLane(
    {
      replied: ignore,
      opened: ignore,
      lost: () => resolve('lost'),
      waitsForDomain: () => true,
    },
    { deadlineMs: 1000, maxPending: 10, maxPendingBytes: 1000 },
  );
  t.after(() => lane.close());
  lane.attach(pair.socket);
  await pair.next();
  return {
    ...pair,
    lane,
    lost,
    greet: (sealed = false) => pair.send(0, hello.code, hello.reply, { ...greeting, sealed }),
    call: () =>
      lane.call('forgetAll', {}).then(
        () => 'answered',
        ({ message }) => message,
      ),
  };
}

for (const [name, ...frame] of [
  ['a reply of another type', 1, messages.forget.code, forgetAll.reply, {}],
  ['a hello of another type', 0, random.code, hello.reply, greeting],
  ['an unknown error code', 1, ERROR_CODE, errorBody, { code: UNKNOWN, message: '' }],
] as const)
  test(`a client gives up a pair after ${name}`, async (t) => {
    const { send, greet, call, lost } = await asEngine(t);
    const outcome = call();
    const [id, code, codec, value] = frame;
    greet();
    send(id, code, codec, value);
    send(1, forgetAll.code, forgetAll.reply);
    assert.equal(await Promise.race([outcome, lost]), 'lost');
  });

test('a call fails at its deadline and no earlier, and its late reply disturbs no other', async (t) => {
  const { lane, send, greet, call, lost } = await asEngine(t);
  const late = call();
  t.mock.timers.tick(900);
  assert.equal(lane.pendingCalls, 1);
  t.mock.timers.tick(100);
  assert.equal(lane.pendingCalls, 0);
  assert.equal(await late, 'no answer from the engine in time');
  const other = call();
  greet();
  for (const id of [1, 2]) send(id, forgetAll.code, forgetAll.reply);
  assert.equal(await Promise.race([other, lost]), 'answered');
});

test('a call that needs the domain state waits until the engine has it', async (t) => {
  const { lane, next, greet, call } = await asEngine(t);
  void call();
  lane.call('random', { length: 1 }).catch(ignore);
  greet(true);
  assert.equal((await next())?.code, random.code);
  greet(false);
  assert.equal((await next())?.code, forgetAll.code);
});

test('a closed client takes no call and no new pair', async (t) => {
  const { lane, call } = await asEngine(t);
  lane.close();
  const outcome = call();
  assert.equal(lane.pendingCalls, 0);
  assert.equal(await outcome, 'the client is closed');
  const { socket, next } = await openPair(t);
  lane.attach(socket);
  assert.equal(await next(), undefined);
});

function startEngine(t: TestContext, lane: string) {
  const main = programFile('keys/engine/main');
  const child = startSandboxed(engineFlags(), [main, lane], ['ignore', 'ignore', 'pipe', 'ignore', 'ipc']);
  t.after(() => child.kill('SIGKILL'));
  return child;
}

test('an engine of an unknown lane does not start', async (t) => {
  const child = startEngine(t, 'other');
  const said = await Promise.race([readText(child.stderr ?? assert.fail()), once(child, 'message')]);
  assert.match(String(said), /an engine is started as `fast` or `slow`/);
});

test('an engine answers each ping, and does not report a replaced peer as lost', async (t) => {
  const child = startEngine(t, 'fast');
  const received = on(child, 'message', { close: ['disconnect'] });
  const next = async () => (await received.next()).value?.[0].type;
  assert.equal(await next(), 'ready');
  for (let round = 0; round < 2; round++) {
    child.send({ type: 'peer' }, (await openPair(t)).socket);
    child.send({ type: 'ping' });
    assert.equal(await next(), 'pong');
  }
});
