/** No call of one user changes what the keys of another can do. */
import assert from 'node:assert/strict';
import { generateKeyPairSync } from 'node:crypto';
import { after, before, test } from 'node:test';
import type { AttributeValues } from '../../../src/keys/hsm/protocol/attributes.ts';
import { HsmError } from '../../../src/keys/hsm/protocol/errors.ts';
import {
  MAX_OBJECTS_OF_SESSION,
  MAX_SESSION_OBJECTS_OF_USER,
} from '../../../src/keys/hsm/protocol/values.ts';
import { CKM } from '../../../src/keys/pkcs11/constants.ts';
import { ADMIN, refusal, TestCluster } from '../../support/hsm-cluster.ts';
import type { HostedHsm } from '../../support/hsm-host.ts';
import {
  AES,
  GENERIC,
  KWP,
  nested,
  OAEP,
  ObjectClient,
  READABLE,
  RSA_AES,
  WRAPS,
} from '../../support/hsm-objects.ts';
import { rounds, seeded } from '../../support/random.ts';

const cluster = new TestCluster();
const BOB = { user: 'bob', password: 'bob-password' };
const STORED = { TOKEN: true } as const;
const point = generateKeyPairSync('ec', { namedCurve: 'prime256v1' }).publicKey.export({
  format: 'raw-public',
});
const shapes: readonly AttributeValues[] = [
  AES,
  { ...AES, EXTRACTABLE: true },
  { ...AES, ...WRAPS, EXTRACTABLE: true },
  { ...AES, EXTRACTABLE: true, WRAP_WITH_TRUSTED: true },
  { ...GENERIC, ...READABLE },
];
let hsm: HostedHsm;
let alice: ObjectClient;
let bob: ObjectClient;
before(async () => {
  hsm = await cluster.active();
  await (await cluster.login(hsm, ADMIN)).call('createUser', { ...BOB, role: 1 });
  alice = new ObjectClient(await cluster.login(hsm));
  bob = new ObjectClient(await cluster.login(hsm, BOB));
});
after(() => cluster.remove());

/** Resolves with the result of a call, or with the reason for its refusal. */
const settle = <T>(call: Promise<T>): Promise<T | HsmError> =>
  call.catch((error: unknown) => (error instanceof HsmError ? error : Promise.reject(error)));

/** Creates a user's keys and wrapped keys, and shares the keys with the other user. */
async function keysOf(owner: ObjectClient, other: string) {
  const pair = await owner.pair('rsa', { ...STORED, UNWRAP: true }, STORED);
  const open = await owner.secret({ ...STORED, ...WRAPS });
  const strict = await owner.secret({
    ...STORED,
    ...WRAPS,
    UNWRAP_TEMPLATE: nested({ ...AES, EXTRACTABLE: false }),
  });
  const derives = (await owner.pair('prime256v1', { ...STORED, DERIVE: true })).privateHandle;
  const payload = await owner.secret({ ...STORED, ...READABLE });
  const handles = [pair.privateHandle, open, strict, derives, payload];
  for (const handle of handles) await owner.connection.call('shareKey', { handle, user: other });
  const routes = await Array.fromAsync(
    [
      { outward: pair.publicHandle, inward: pair.privateHandle, mechanism: OAEP },
      { outward: pair.publicHandle, inward: pair.privateHandle, mechanism: RSA_AES },
      { outward: open, inward: open, mechanism: KWP },
      { outward: strict, inward: strict, mechanism: KWP },
    ],
    async (route) => ({ ...route, wrapped: await owner.wrap(payload, route.outward, route.mechanism) }),
  );
  return { owner, handles, routes, derives, payload };
}

/** Returns the outcome of everything that a user can do with its keys. */
async function abilities({ owner, routes, derives, payload }: Awaited<ReturnType<typeof keysOf>>) {
  const calls = [
    () => owner.encrypt(payload, { type: CKM.AES_ECB }, Buffer.alloc(16)),
    ...shapes.map((shape) => () => owner.derive(derives, point, shape)),
    ...routes.flatMap(({ outward, inward, mechanism, wrapped }) => [
      () => owner.wrap(payload, outward, mechanism),
      ...shapes.map((shape) => () => owner.unwrap(wrapped, inward, shape, mechanism)),
    ]),
  ];
  return Array.fromAsync(calls, async (call) => {
    const result = await settle<unknown>(call());
    return result instanceof HsmError ? result.code : 'done';
  });
}

test('a wrap under the public key of another user does not stop that user from unwrapping', async () => {
  const { publicHandle, privateHandle } = await alice.pair('rsa', { ...STORED, UNWRAP: true }, STORED);
  const wrapped = await alice.wrap(await alice.secret(READABLE), publicHandle, OAEP);
  for (const mechanism of [OAEP, RSA_AES])
    await bob.wrap(await bob.secret({ ...WRAPS, EXTRACTABLE: true }), publicHandle, mechanism);
  await alice.unwrap(wrapped, privateHandle, { ...AES, ...READABLE }, OAEP);
});

test('after random calls of two users, the keys of each do exactly what they did before', async () => {
  const random = seeded('two users');
  const users = [await keysOf(alice, 'bob'), await keysOf(bob, 'alice')];
  const expected = await Array.fromAsync(users, abilities);
  assert.deepEqual(new Set(expected.flat()), new Set(['done', 'template-inconsistent']));
  const routes = users.flatMap((user) => user.routes);
  const blobs = routes.map(({ wrapped }) => wrapped);
  const made: string[] = [await alice.secret(READABLE)];
  for (let round = 0; round < rounds(400); round += 1) {
    const { owner } = random.pick(users);
    const others = users.filter((user) => user.owner !== owner).flatMap(({ handles }) => handles);
    const { outward, inward, mechanism, wrapped } = random.pick(routes);
    const shape = { ...random.pick(shapes), TOKEN: random.pick([true, false]) };
    const handle = random.pick(random.pick([made.slice(-4), made.slice(-4), others]));
    const calls: readonly (() => Promise<unknown>)[] = [
      () => owner.secret({ ...shape, KEY_TYPE: undefined }),
      async () => blobs.push(await owner.wrap(handle, outward, mechanism)),
      () => owner.unwrap(random.pick([wrapped, wrapped, random.pick(blobs)]), inward, shape, mechanism),
      () => owner.derive(random.pick(users).derives, point, shape),
      () => owner.copy(handle, STORED),
      () => owner.set(handle, random.pick([{ EXTRACTABLE: false }, { SENSITIVE: true }, { UNWRAP: false }])),
      () => owner.get(handle, 'VALUE'),
      () => owner.connection.call('deleteKey', { handle }),
    ];
    const result = await settle(random.pick(calls)());
    if (typeof result === 'string') made.push(result);
  }
  assert.deepEqual(await Array.fromAsync(users, abilities), expected);
});

test('one user cannot take all session objects of an HSM', async () => {
  const carol = { user: 'carol', password: 'carol-password' };
  await (await cluster.login(hsm, ADMIN)).call('createUser', { ...carol, role: 1 });
  const login = async () => new ObjectClient(await cluster.login(hsm, carol));
  for (let count = 0; count < MAX_SESSION_OBJECTS_OF_USER; count += MAX_OBJECTS_OF_SESSION) {
    const client = await login();
    await Array.fromAsync({ length: MAX_OBJECTS_OF_SESSION }, () => client.secret());
  }
  assert.equal(await refusal((await login()).secret()), 'full');
  await alice.secret();
});
