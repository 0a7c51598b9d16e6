/** What a key host refuses, and the sentence that a server gets for each fault. */

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import type { Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { makePair } from '../../../src/base/processes/socket-pair.ts';
import { Writer } from '../../../src/base/wire/codec.ts';
import { writeFrame } from '../../../src/base/wire/frames.ts';
import { HSM_HOST, KEY_HOST } from '../../../src/keys/hosts/preshared-key.ts';
import { PskListener } from '../../../src/keys/hosts/psk-listener.ts';
import { connectToHost } from '../../../src/keys/hosts/tls.ts';
import { loadSeal, openByFile } from '../../../src/keys/seal/file/file.ts';
import { usersNotePath } from '../../../src/keys/seal/owner.ts';
import { writePermit } from '../../../src/keys/seal/permit.ts';
import { nextSealPath } from '../../../src/keys/seal/server-seal.ts';
import { connect } from '../../../src/server/key-host/connection.ts';
import { HostedEngines } from '../../../src/server/key-host/hosted-engines.ts';
import {
  CONTROL_IDENTITY,
  keyHostMessages,
  laneIdentity,
  MAX_ENGINE_PAIRS,
} from '../../../src/server/key-host/messages.ts';
import { apiProcessPlan } from '../../../src/server/supervisor/api-process-sandbox.ts';
import type { KeyBackend } from '../../../src/server/supervisor/key-backend.ts';
import { loadSettings } from '../../../src/settings/settings.ts';
import { waitFor } from '../../support/polling.ts';
import { hex, readVectors } from '../../support/vectors.ts';
import { type Host, LOOPBACK, startHost } from './site.ts';

interface Vector {
  readonly message: keyof typeof keyHostMessages;
  readonly request: object;
  readonly frame: string;
}
const { frames } = readVectors<{ frames: readonly Vector[] }>('key-host');
const HELLO = hex(frames[0]?.frame ?? '');
const ROTATE = { call: 'prepare', change: 'rotate' } as const;

function frame(code: number, body: (writer: Writer) => void = () => undefined): Buffer {
  const writer = new Writer();
  writeFrame(writer, 1, code, body);
  return writer.take();
}

const openRaw = ({ address, key }: Host, identity = CONTROL_IDENTITY) =>
  connectToHost(address, { psk: key, identity }, KEY_HOST);

const closed = (socket: Socket) => new Promise((resolve) => socket.resume().once('close', resolve));

/** Returns a connection that has said hello, for calls that `KeyHostClient` would not make. */
async function openLink({ address, key }: Host) {
  const link = await connect(address, key, new AbortController().signal);
  await link.call('hello', { server: 'host:/data', role: 1 });
  return link;
}

/** Replaces the engines by sockets that echo, so that a test can start many. */
function echoInsteadOfEngines(host: Host): void {
  host.running().hosted.keys.startEngines = ({ onPair }) => ({
    requestPair: (lane) =>
      void makePair().then(([apiProcess, engine]) => {
        engine.on('error', () => undefined).pipe(engine);
        onPair(lane, apiProcess, 0);
      }),
    pid: () => undefined,
    stop: async () => undefined,
    stopNow: () => undefined,
  });
}

async function rotate(host: Host, keys: KeyBackend) {
  writePermit(host.path, { change: 'rotate' });
  await keys.call(ROTATE);
  return keys.call({ call: 'apply' });
}

test('requests are encoded as the vectors say', () => {
  assert.equal(frames.length, 4);
  for (const { message, request, frame: expected } of frames) {
    const { code, request: form } = keyHostMessages[message];
    assert.equal(
      frame(code, (writer) => form.write(writer as never, request as never)).toString('hex'),
      expected,
    );
  }
});

test('a wrong key, version or address gives one sentence that says what to do', async () => {
  await using host = await startHost();
  const refusal = (options: Parameters<Host['connect']>[0], sentence: RegExp) =>
    assert.rejects(host.connect(options), { message: sentence });
  await refusal(
    { readKey: async () => randomBytes(32) },
    /^The key host \S+ has another pre-shared key: run `lockholm machine code`/,
  );

  for (const kind of [{ ...KEY_HOST, version: KEY_HOST.version + 1 }, HSM_HOST]) {
    const other = new PskListener({ kind, keyOf: () => host.key, accept: () => assert.fail(), log() {} });
    const address = { host: '127.0.0.1', port: await other.listen({ host: '127.0.0.1', port: 0 }) };
    await refusal({ address }, /speaks another protocol: check its address, and run the same version/);
    other.close();
    await refusal({ address }, /is not listening: start its service/);
  }
});

test('only listed addresses connect, and a change of the list or the key ends all connections', async () => {
  await using host = await startHost();
  const { listener } = host.running();
  const keys = await host.connect();
  listener.admit({ key: Buffer.from(host.key), networks: LOOPBACK });
  assert.equal(listener.sessions.length, 1);

  listener.admit({ key: host.key, networks: ['192.0.2.0/24'] });
  assert.equal(listener.sessions.length, 0);
  await waitFor('the obstacle that names the setting machines', () =>
    /its setting machines allows this machine/.test(keys.obstacle?.message ?? ''),
  );
  assert.ok(host.events.includes('unknown-client-refused 127.0.0.1 its address is not allowed'));
  const { KeyHost, Generation } = await keys.call({ call: 'describe' });
  assert.deepEqual([KeyHost?.Problem !== undefined, Generation], [true, 1]);
  await assert.rejects(keys.hostSecret('cluster-a'), { code: 'unavailable' });

  listener.admit({ key: host.key, networks: LOOPBACK });
  await keys.open(new AbortController().signal);
  listener.admit({ key: undefined, networks: LOOPBACK });
  assert.equal(listener.sessions.length, 0);
  await assert.rejects(host.connect(), { code: 'unavailable' });
});

test('a malformed, oversized or misplaced frame ends its connection, and no other', async () => {
  await using host = await startHost();
  const bystander = await host.connect();
  writeFileSync(usersNotePath(host.path), 'other:/data\n');
  const { hello, backupKey, prepare, hostSecret, pair } = keyHostMessages;
  const texts = (code: number, text: string, ...rest: readonly number[]) =>
    frame(code, (writer) => {
      writer.text(text);
      for (const byte of rest) writer.u8(byte);
    });
  const streams = {
    'a request before hello': [frame(backupKey.code)],
    'a long frame before hello': [hex('00002000')],
    'a name with a line break': [texts(hello.code, 'host:/data\nother:/data', 1)],
    'an unknown role': [texts(hello.code, 'host:/data', 4)],
    'a second hello': [HELLO, HELLO],
    'a hello after a refused one': [texts(hello.code, 'host:/data', 0), HELLO],
    'a long frame': [HELLO, hex('00080001')],
    'an unknown message': [HELLO, frame(99)],
    'a change that is not JSON': [HELLO, texts(prepare.code, '{')],
    'a family that is a path': [HELLO, texts(hostSecret.code, '../seal')],
    'an unknown lane': [HELLO, frame(pair.code, (writer) => writer.raw(hex('0000000102')))],
  };
  for (const [name, stream] of Object.entries(streams)) {
    const socket = await openRaw(host);
    socket.write(Buffer.concat(stream));
    await closed(socket);
    assert.doesNotMatch(host.events.at(-1) ?? 'is silent', /is silent/, name);
  }
  assert.equal((await bystander.hostSecret('cluster-a')).length, 32);
});

test('no change smuggles in another call, and no share is taken from a server', async () => {
  await using host = await startHost();
  const link = await openLink(host);
  for (const change of ['{"call":"share","share":"x"}', '{"call":"backup-key"}', 'null', '"rotate"'])
    await assert.rejects(link.call('prepare', { change }), /No command has permitted/);
  const keys = await host.connect();
  await assert.rejects(keys.call({ call: 'share', share: 'x' }), /must not see a share/);
});

test('a ticket opens one lane once, and the next ticket or the end of the session closes it', async () => {
  await using host = await startHost();
  echoInsteadOfEngines(host);
  const link = await openLink(host);
  const ticket = async () => (await link.call('pair', { engines: 1, lane: 0 })).ticket;
  const [stale, first] = [await ticket(), await ticket()];
  const lane = await link.openLane(first);
  lane.write('echo');
  assert.equal(String(await once(lane.resume(), 'data')), 'echo');
  for (const refused of [stale, first, ''])
    await openRaw(host, laneIdentity(refused)).then(closed, () => undefined);

  const replaced = closed(lane);
  const next = closed(await openRaw(host, laneIdentity(await ticket())));
  await replaced;
  link.close();
  await next;
});

test('engines and checks of the slots are limited', async () => {
  await using host = await startHost();
  echoInsteadOfEngines(host);
  const link = await openLink(host);
  const start = (engines: number) => link.call('pair', { engines, lane: 0 });
  for (let i = 0; i < MAX_ENGINE_PAIRS; i++) await start(i);
  await assert.rejects(start(MAX_ENGINE_PAIRS), /pairs of engines already/);
  await link.call('stopEngines', { engines: 0 });
  await start(MAX_ENGINE_PAIRS);
  const checks = Array.from({ length: 50 }, () => link.call('check', {}));
  await assert.rejects(Promise.all(checks), /too often/);
});

test('a flood of requests does not delay the revocation, and none is carried out after it', async () => {
  await using host = await startHost();
  const { hosted, listener } = host.running();
  let served = 0;
  hosted.recordUse = () => {
    served += 1;
    setImmediate(() => listener.admit({ key: undefined, networks: [] }));
  };
  const socket = await openRaw(host);
  socket.write(Buffer.concat([HELLO, ...Array(1000).fill(frame(keyHostMessages.recordUse.code))]));
  await closed(socket);
  for (let i = 0; i < 5; i++) await nextTurn();
  assert.equal(served, 1);
});

test('an attacker that has posed as a node does not divert the rotation after its revocation', async () => {
  await using host = await startHost();
  const intruder = await host.connect({ role: () => 'node' });
  await rotate(host, intruder);
  const key = randomBytes(32);
  host.running().listener.admit({ key, networks: LOOPBACK });
  const { Generation, Next } = await rotate(host, await host.connect({ readKey: async () => key }));
  assert.deepEqual([Generation, Next], [2, undefined]);
  assert.ok(!existsSync(nextSealPath(host.path)));
});

test('engines that cannot start are an obstacle with its cause', async () => {
  await using host = await startHost();
  const keys = await host.connect();
  rmSync(host.path);
  const engines = keys.startEngines({ onPair: () => assert.fail(), onFatal: assert.fail, log() {} });
  await waitFor('an obstacle', () => keys.obstacle);
  assert.match(keys.obstacle?.message ?? '', /cannot run its engines: There is no seal at/);
  await engines.stop();
});

test('a server without data does not adopt the seal of another', async () => {
  await using host = await startHost();
  const first = await host.connect({ role: () => 'new' });
  first.recordUse();
  await first.call({ call: 'check' });
  assert.match(readFileSync(usersNotePath(host.path), 'utf8'), /^[\w.-]+:\/data\n$/);
  assert.equal((await first.call({ call: 'describe' })).Copies, undefined);
  await assert.rejects(host.connect({ role: () => 'new' }), /has no data, but the seal belongs to a server/);
});

test('a rotation is refused while another server is connected, or could come back', async () => {
  await using host = await startHost();
  const keys = await host.connect();
  writePermit(host.path, { change: 'rotate' });
  await keys.call(ROTATE);
  const other = await host.connect({ data: '/copy' });
  await assert.rejects(keys.call({ call: 'apply' }), /:\/copy is connected to the key host too/);
  other.recordUse();
  await other.call({ call: 'check' });
  other.close();
  await waitFor('a single session', () => host.running().listener.sessions.length === 1);
  await assert.rejects(keys.call(ROTATE), /:\/copy has used the same seal/);
  rmSync(usersNotePath(host.path));
  assert.equal((await rotate(host, keys)).Generation, 2);
});

test('only the connection that has prepared a change applies it, and a command changes nothing', async () => {
  await using host = await startHost();
  const [keys, other] = [await host.connect(), await host.connect()];
  const add = (Kind: 'file' | 'quorum', more = {}) => ({ change: 'add', slot: { Kind, ...more } }) as const;
  for (const change of [add('file'), add('file', { OffDisk: false })]) writePermit(host.path, change);
  await keys.call({ call: 'prepare', ...add('file') });
  await assert.rejects(other.call({ call: 'apply' }), /Nothing has changed/);
  await other.call({ call: 'prepare', ...add('file', { OffDisk: false }) });
  await assert.rejects(keys.call({ call: 'apply' }), /not prepared/);

  const drill = await host.connect({ role: () => 'command' });
  await assert.rejects(drill.call({ call: 'prepare', ...add('file') }), /does not change the seal/);
  await assert.rejects(drill.call({ call: 'finish-rotation', families: [] }), /does not change the seal/);
});

test('the key host of nodes writes a change to next-seal, and keeps its seal', async () => {
  await using host = await startHost();
  const before = readFileSync(host.path);
  const [node] = [await host.connect({ role: () => 'node' }), await host.connect({ role: () => 'node' })];
  const { Next, Generation } = await rotate(host, node);
  assert.deepEqual(
    [Next?.Path, Next?.Generation, Generation],
    [`127.0.0.1:${nextSealPath(host.path)}`, 2, 1],
  );
  assert.deepEqual(readFileSync(host.path), before);
});

test('a moved seal counts as the key host’s from its first rotation there, until a server writes it', async () => {
  await using host = await startHost('server');
  const keys = await host.connect();
  assert.equal((await keys.call({ call: 'describe' })).KeyHostSince, undefined);
  for (const generation of [2, 3]) {
    await rotate(host, keys);
    const { Generation, KeyHostSince } = await keys.call({ call: 'finish-rotation', families: [] });
    assert.deepEqual([Generation, KeyHostSince], [generation, 2]);
  }
  assert.throws(() => openByFile({ ...loadSeal(host.path).seal, keyHostSince: 1 }), /was edited/);

  const onServer = host.load('server');
  assert.equal(onServer.describe().KeyHostSince, undefined);
  writePermit(host.path, { change: 'rotate' });
  for (const request of [ROTATE, { call: 'apply' }] as const) await onServer.call(request);
  assert.equal(loadSeal(host.path).seal.keyHostSince, undefined);
});

test('a server with a key host refuses to be given a seal', () => {
  for (const flags of [{ seal: '/safe/seal' }, { sealCommand: 'true' }])
    assert.throws(
      () =>
        loadSettings({
          flags: { machines: '[{kind: key-host, address: keys:1, key: k}]', ...flags },
          env: {},
          cwd: '/',
        }),
      /key-host cannot be combined with seal/,
    );
});

test('the sandbox of the API process treats the pre-shared key as it does a seal', () => {
  const key = '/etc/lockholm/key';
  const flags = { machines: `[{kind: key-host, address: keys:1, key: ${key}}]` };
  const { secrets, needs } = apiProcessPlan(loadSettings({ flags, env: {}, cwd: '/' }));
  assert.ok(secrets.includes(key));
  assert.ok(needs.every(({ path }) => path !== key));
});

test('a key host has at most 64 sessions', async () => {
  await using host = await startHost();
  for (let i = 0; i < 64; i += 1) await openLink(host);
  await assert.rejects(openLink(host), { code: /^(unavailable|ECONNRESET)$/ });
  assert.equal(host.running().listener.sessions.length, 64);
});

test('a connection to an engine is closed if no server has asked for it', () => {
  const socket = new PassThrough();
  const startEngines = ({ onPair }: Parameters<KeyBackend['startEngines']>[0]) =>
    onPair('fast', socket as never, 0);
  new HostedEngines({ startEngines } as KeyBackend, () => undefined, assert.fail);
  assert.equal(socket.destroyed, true);
});
