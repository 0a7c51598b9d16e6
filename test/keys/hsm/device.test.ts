/** An HSM in front of a device, with a simulated broker that fails when a test tells it to. */
import assert from 'node:assert/strict';
import { syncBuiltinESMExports } from 'node:module';
import { type TestContext, test } from 'node:test';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { makePair } from '../../../src/base/processes/socket-pair.ts';
import { type Handlers, routesOf } from '../../../src/base/wire/link.ts';
import { DeviceClient } from '../../../src/keys/hsm/keys/device.ts';
import { toBroker } from '../../../src/keys/hsm/protocol/broker-messages.ts';
import { diskFull, HsmError } from '../../../src/keys/hsm/protocol/errors.ts';
import { HsmLink } from '../../../src/keys/hsm/protocol/link.ts';
import { MAX_KEYS } from '../../../src/keys/hsm/protocol/values.ts';
import { CKM } from '../../../src/keys/pkcs11/constants.ts';
import { activeHsm, addAbsentMember, failStoreAt } from '../../support/hsm-calls.ts';

const PIN = { pin: '1234' };
const block = Buffer.alloc(16, 1);

/** Its cipher changes nothing. `requests` lists what has reached it. */
class Broker {
  readonly name = 'token';
  readonly requests: string[] = [];
  failure: HsmError | undefined;
  /** A generation ends when this does. */
  generated = Promise.resolve({});

  async connect() {
    const replies: Omit<Handlers<typeof toBroker>, 'describe' | 'check'> = {
      login: () => ({}),
      probe: () => ({}),
      generateKey: () => this.generated,
      destroyKey: () => ({}),
      encrypt: ({ plaintext }) => ({ sealed: plaintext }),
      decrypt: ({ sealed }) => ({ plaintext: Buffer.from(sealed) }),
      random: ({ length }) => ({ plaintext: Buffer.alloc(length) }),
    };
    const admit = (code: number): void => {
      for (const [name, message] of Object.entries(toBroker))
        if (message.code === code) this.requests.push(name);
      if (this.failure) throw this.failure;
    };
    const [near, far] = await makePair();
    new HsmLink(
      far,
      {},
      {
        routes: routesOf(toBroker, { ...replies, describe: () => assert.fail(), check: () => assert.fail() }),
        admit,
        pauseWhenBlocked: true,
      },
    );
    return near;
  }
}

/** The HSM probes its device only if the test advances the time. */
async function withDevice(t: TestContext, timers: ('setInterval' | 'setTimeout')[] = ['setInterval']) {
  t.mock.timers.enable({ apis: timers });
  const broker = new Broker();
  const active = await activeHsm({ device: broker });
  t.after(() => active.device.close());
  await active.call('setDevicePin', PIN);
  broker.requests.length = 0;
  return { ...active, broker };
}

test('keys are generated and used in the device only, over one connection', async (t) => {
  const { broker, call, generate, objects } = await withDevice(t);
  const key = { handle: await generate('data'), aad: block };
  const sealed = { ...key, ...(await call('encrypt', { ...key, plaintext: block })) };
  assert.deepEqual((await call('decrypt', sealed)).plaintext, block);
  await assert.rejects(call('decrypt', { ...sealed, iv: block }), { code: 'invalid-ciphertext' });
  await assert.rejects(objects.encrypt(key.handle, { type: CKM.AES_ECB }, block), /the key is in a device/);
  await assert.rejects(objects.secret(), /keeps no key outside its device/);
  assert.deepEqual(broker.requests, ['generateKey', 'encrypt', 'decrypt']);

  broker.failure = new HsmError('invalid-ciphertext', 'wrong tag');
  await assert.rejects(call('decrypt', sealed), { code: 'invalid-ciphertext' });
});

test('a key or PIN that the cluster could not store does not reach the device', async (t) => {
  const active = await withDevice(t);
  const { broker, call, generate, hsm } = active;
  await assert.rejects(generate('wrap'), /does not wrap/);
  await assert.rejects(generate('data', ''), /a label must have/);
  t.mock.method(hsm.vault, 'count', () => MAX_KEYS, { times: 1 });
  await assert.rejects(generate('data'), { code: 'full' });
  await addAbsentMember(active);
  await assert.rejects(generate('data'), { code: 'members-down' });
  await assert.rejects(call('setDevicePin', PIN), { code: 'members-down' });
  assert.deepEqual(broker.requests, []);
});

test('a key whose record cannot be written is destroyed in the device', async (t) => {
  const { broker, generate } = await withDevice(t);
  failStoreAt(t, 'append');
  await assert.rejects(generate('data'), diskFull());
  assert.deepEqual(broker.requests, ['generateKey', 'destroyKey']);
});

test('a key whose generation fails in the device is destroyed there', async (t) => {
  const { broker, device, generate } = await withDevice(t);
  broker.failure = new HsmError('device', 'the token was removed');
  await assert.rejects(generate('data'), { code: 'device' });
  await assert.rejects(device.random(1), { code: 'device' });
  assert.deepEqual(broker.requests, ['generateKey', 'destroyKey', 'random']);
});

test('keys are generated one at a time, although the device has been quick at other calls', async (t) => {
  const { broker, device } = await withDevice(t);
  t.mock.method(performance, 'now', () => 0);
  const session = {};
  await Promise.all(Array.from({ length: 50 }, () => device.inTurn(session, () => undefined)));
  const { promise, resolve } = Promise.withResolvers<object>();
  broker.generated = promise;
  const keys = ['a', 'b', 'c'].map((handle) => device.generate(session, handle));
  await device.inTurn(session, () => device.random(1));
  const reached = broker.requests.toSorted();
  resolve({});
  await Promise.all(keys);
  assert.deepEqual(reached, ['generateKey', 'random']);
});

test('a PIN is not stored if the token refuses it, the audit log fails, or the HSM stops', async (t) => {
  const { broker, call, hsm, machine } = await withDevice(t);
  const enter = () => call('setDevicePin', { pin: 'another' });
  broker.failure = new HsmError('wrong-credential', 'wrong PIN');
  await assert.rejects(enter, { code: 'wrong-credential' });
  broker.failure = undefined;
  t.mock.method(hsm.audit, 'write').mock.mockImplementationOnce(() => {
    throw diskFull();
  });
  await assert.rejects(enter, diskFull());
  const entering = enter();
  machine.stop();
  await assert.rejects(entering, /has dropped its keys/);
  assert.equal(hsm.vault.get('device', 'device')?.pin, PIN.pin);
});

test('a PIN that the token no longer accepts is discarded once, and never sent again', async (t) => {
  const { broker, device, hsm } = await withDevice(t);
  broker.failure = new HsmError('wrong-credential', 'wrong PIN');
  await Promise.all([1, 2].map((length) => assert.rejects(device.random(length), { code: 'device' })));
  await assert.rejects(device.random(1), /has no valid PIN/);
  assert.deepEqual(broker.requests, ['random', 'random']);
  assert.equal(hsm.audit.read(1, 100).filter((line) => line.includes('DISCARD_DEVICE_PIN')).length, 1);
});

test('probes do not overlap, and the host is told only when their result changes', async (t) => {
  const active = await withDevice(t);
  const { broker, hsm } = active;
  active.device.close();
  const changed = t.mock.fn();
  const device = new DeviceClient(hsm, { name: broker.name, connect: () => broker.connect(), changed });
  t.after(() => device.close());
  const probeTwice = async () => {
    t.mock.timers.tick(4000);
    // Replies arrive in order, so the probe has ended after this call.
    await Promise.allSettled([device.random(1)]);
    await nextTurn();
  };
  await probeTwice();
  assert.deepEqual([broker.requests, changed.mock.callCount()], [['login', 'probe', 'random'], 0]);
  broker.failure = new HsmError('device', 'the token is absent');
  await probeTwice();
  assert.match(device.problem, /the token is absent/);
  assert.equal(changed.mock.callCount(), 1);
});

test('a cluster without a device reports no problem with one', async () => {
  assert.equal((await activeHsm()).machine.describe().deviceProblem, '');
});

test('a call that waits too long for a broker to start is throttled', async (t) => {
  const { hsm } = await withDevice(t, ['setInterval', 'setTimeout']);
  syncBuiltinESMExports();
  t.after(() => {
    t.mock.timers.reset();
    syncBuiltinESMExports();
  });
  const device = new DeviceClient(hsm, {
    name: 'token',
    connect: () => new Promise(() => undefined),
    changed: () => undefined,
  });
  const call = device.random(1);
  t.mock.timers.tick(3000);
  await assert.rejects(call, { code: 'busy' });
});
