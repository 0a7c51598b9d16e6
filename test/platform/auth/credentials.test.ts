/**
 * A credential must get the same answer whichever way it signs: in a header, a URL or a form, or with
 * version 2.
 */
import assert from 'node:assert/strict';
import { createHmac, hash, randomUUID } from 'node:crypto';
import { after, describe, test } from 'node:test';
import aws4 from 'aws4';
import type { Caller, SessionClaims } from '../../../src/base/aws/call.ts';
import { DAY_MS } from '../../../src/base/clock.ts';
import { type AccountId, FIRST_ACCOUNT, type Region, rootArn } from '../../../src/base/ids.ts';
import { accessKeyTable, newUserAccessKey } from '../../../src/platform/auth/access-keys.ts';
import type { Authenticator, FormAuthenticator } from '../../../src/platform/auth/authenticator.ts';
import { ConsoleSessions } from '../../../src/platform/auth/console-sessions.ts';
import { deletionRecords } from '../../../src/platform/auth/deleted-access-keys.ts';
import { DevAuthenticator, type DevParts } from '../../../src/platform/auth/dev/authenticator.ts';
import { entityArn } from '../../../src/platform/auth/directory/entity.ts';
import { newSession } from '../../../src/platform/auth/session.ts';
import { MalformedSessionToken, SignatureMismatch } from '../../../src/platform/auth/signature-errors.ts';
import { CONSOLE_TOKEN } from '../../../src/platform/auth/sigv4/console-keys.ts';
import { type SigV4Parts, SigV4Verifier, UnservedRegion } from '../../../src/platform/auth/sigv4/verifier.ts';
import { openRows } from '../../../src/platform/database/rows.ts';
import { joinChanges } from '../../../src/platform/database/table.ts';
import { startEngines } from '../../support/engines.ts';
import { deleteRow, overwriteRow } from '../../support/rows.ts';
import { HmacAuthenticator } from '../database/hmac-authenticator.ts';
import { createEntity } from './entities.ts';
import { amzDate, type Credentials, headOf, signedHeaders } from './signing.ts';
import { account, openWorld } from './world.ts';

const [{ rows, store, clock, close }, { engine, stop }] = await Promise.all([openWorld({}), startEngines()]);
after(() => Promise.all([close(), stop()]));

const now = clock.now();
const region = 'eu-central-1' as Region;
const sessionKey = { id: 1, created: now };
const parts = { rows, engine, clock, sessionKeys: () => [sessionKey] };
const policies = new Map([['s3', { path: 'encoded-once', presigned: true } as const]]);
const bodyHash = hash('sha256', '{}', 'hex');
const UNRECOGNIZED = { code: 'UnrecognizedClientException' };
const EXPIRED = { code: 'ExpiredTokenException' };

const verifier = (more: Partial<SigV4Parts> = {}) => new SigV4Verifier({ ...parts, ...more }, policies);
const dev = (more: Partial<DevParts> = {}) =>
  new DevAuthenticator({ ...parts, ensureAccount: async () => undefined, ...more }, policies);

async function userKey() {
  const user = await createEntity(rows, 'user', randomUUID());
  const { accessKeyId, secret, value, change } = await newUserAccessKey(engine, clock, user);
  await rows.commit(change);
  return {
    accessKeyId,
    secretAccessKey: secret,
    arn: entityArn('user', user),
    deactivate: () => overwriteRow(rows, 'access-key', accessKeyId, { ...value, status: 'Inactive' }),
    delete: () => deleteRow(rows, 'access-key', accessKeyId),
    deleteUser: () => deleteRow(rows, 'iam', user.id),
  };
}

async function roleSession(more: Partial<SessionClaims> = {}) {
  const role = await createEntity(rows, 'role', randomUUID());
  const { claims, secret, token } = await newSession(engine, {
    key: sessionKey.id,
    type: 'AssumedRole',
    account,
    source: role.id,
    name: 'job',
    issued: now / 1000 - 900,
    expires: now / 1000 + 900,
    ...more,
  });
  return {
    accessKeyId: claims.accessKeyId,
    secretAccessKey: secret,
    sessionToken: token,
    arn: `arn:aws:sts::${account}:assumed-role/${role.name}/job`,
    deleteRole: () => deleteRow(rows, 'iam', role.id),
  };
}

interface Variation {
  readonly host?: string;
  readonly time?: number;
  /** Headers that are added after signing. */
  readonly added?: Readonly<Record<string, string>>;
  /** Changes a URL after signing. */
  readonly edit?: (target: string) => string;
}
type Send = (
  to: Authenticator & FormAuthenticator,
  signer: Credentials,
  variation?: Variation,
) => Promise<Caller>;

const inHeader: Send = async (to, signer, { host = 'localhost', added } = {}) => {
  const headers = signedHeaders(signer, { time: now, host });
  return (await to.authenticate(headOf({ ...headers, ...added }), 'kms', bodyHash)).caller;
};

const inUrl: Send = async (to, signer, { host = 'localhost', time = now, added, edit = String } = {}) => {
  const unsigned = `/bucket/key?X-Amz-Date=${amzDate(time)}&X-Amz-Expires=60`;
  const { path = '' } = aws4.sign({ service: 's3', region, host, path: unsigned, signQuery: true }, signer);
  return (await to.authenticate(headOf({ host, ...added }, edit(path), 'GET'), 's3', 'UNSIGNED-PAYLOAD'))
    .caller;
};

const inForm: Send = async (to, signer, { host = 'localhost', time = now, added } = {}) => {
  const text = 'the policy';
  const date = amzDate(time);
  const scope = [date.slice(0, 8), region, 's3', 'aws4_request'];
  const signature = [...scope, text]
    .reduce(
      (key, step) => createHmac('sha256', key).update(step).digest(),
      Buffer.from(`AWS4${signer.secretAccessKey}`),
    )
    .toString('hex');
  const credential = [signer.accessKeyId, ...scope].join('/');
  const form = {
    algorithm: 'AWS4-HMAC-SHA256',
    text,
    date,
    credential,
    signature,
    token: signer.sessionToken,
  };
  return (await to.authenticateForm(headOf({ host, ...added }), form, 's3')).caller;
};

const withVersion2: Send = (to, signer, { host = 'localhost', added } = {}) => {
  const message = Buffer.from('GET\n\n\n1800000000\n/bucket/key');
  const signature = createHmac('sha1', signer.secretAccessKey).update(message).digest('base64');
  const signed = { accessKeyId: signer.accessKeyId, token: signer.sessionToken, message, signature };
  return to.authenticateV2(headOf({ host, ...added }), signed, region);
};

const key = await userKey();
const session = await roleSession();
const ways = {
  'in a header': inHeader,
  'in a URL': inUrl,
  'in a form': inForm,
  'of version 2': withVersion2,
};

for (const [way, send] of Object.entries(ways)) {
  for (const [mode, create] of Object.entries({ 'without --dev': verifier, 'with --dev': dev }))
    describe(`a signature ${way}, ${mode}`, () => {
      test('identifies a user until the key is deactivated or the user is deleted', async () => {
        for (const end of ['deactivate', 'deleteUser'] as const) {
          const server = create();
          const signer = await userKey();
          assert.equal((await send(server, signer)).arn, signer.arn);
          await signer[end]();
          await assert.rejects(send(server, signer), UNRECOGNIZED);
        }
      });

      test('identifies a session until its role is deleted', async () => {
        const server = create();
        const signer = await roleSession();
        assert.equal((await send(server, signer)).arn, signer.arn);
        await signer.deleteRole();
        await assert.rejects(send(server, signer), UNRECOGNIZED);
      });

      test('identifies the session of a root user', async () => {
        const signer = await roleSession({ type: 'Root', source: '' });
        assert.equal((await send(create(), signer)).arn, rootArn(account));
      });

      test('is refused if its session has expired or was revoked', async () => {
        const late = { ...EXPIRED, message: /is expired$/ };
        await assert.rejects(send(create(), await roleSession({ expires: now / 1000 })), late);
        await assert.rejects(send(create({ sessionKeys: () => [{ id: 9, created: now }] }), session), {
          ...EXPIRED,
          message: /restored from a backup.*lockholm login/,
        });
      });

      test('identifies a session until its account ends all earlier sessions', async (t) => {
        const server = create();
        const tenant = { id: account, name: 'tenant' };
        await overwriteRow(rows, 'account', account, tenant);
        t.after(() => deleteRow(rows, 'account', account));
        await send(server, session);
        await overwriteRow(rows, 'account', account, { ...tenant, sessionsSince: now });
        await assert.rejects(send(server, session), UNRECOGNIZED);
        await send(server, await roleSession({ issued: now / 1000 }));
      });

      test('is refused if its session claims the role of another account', async () => {
        await assert.rejects(send(create(), await roleSession({ account: FIRST_ACCOUNT })), UNRECOGNIZED);
      });

      test('is refused for a Region that is not served', async () => {
        await send(create({ regions: new Set([region]) }), key);
        await assert.rejects(send(create({ regions: new Set(['us-east-1']) }), key), UnservedRegion);
      });
    });

  for (const [name, signer, error] of [
    ['an unknown access key', { ...key, accessKeyId: 'AKIAUNKNOWN' }, UNRECOGNIZED],
    ['the wrong secret of an access key', { ...key, secretAccessKey: 'wrong' }, SignatureMismatch],
    ['the wrong secret of a session', { ...session, secretAccessKey: 'wrong' }, SignatureMismatch],
    ['a session under another access key id', { ...session, accessKeyId: key.accessKeyId }, UNRECOGNIZED],
    ['a malformed session token', { ...key, sessionToken: 'test' }, MalformedSessionToken],
  ] as const)
    test(`a signature ${way} is refused with ${name}`, () => assert.rejects(send(verifier(), signer), error));
}

test('a URL of either version is refused under a host name that the server does not have', async () => {
  const server = verifier({ hosts: new Set(['localhost']) });
  for (const send of [inUrl, withVersion2]) {
    await send(server, key);
    await assert.rejects(send(server, key, { host: 'elsewhere' }), { code: 'InvalidSignatureException' });
  }
});

const replacing = (old: string, text: string): Variation => ({ edit: (target) => target.replace(old, text) });
for (const [name, variation, reason] of [
  ['has expired', { time: now - 61_000 }, /Request has expired/],
  ['is dated more than 15 minutes ahead', { time: now + 901_000 }, /not valid yet/],
  ['lasts longer than a week', replacing('Expires=60', 'Expires=604801'), /from 1 to 604800/],
  ['has an expiry that is not a number', replacing('Expires=60', 'Expires=never'), /from 1 to 604800/],
  ['has no expiry', replacing('X-Amz-Expires', 'Other'), /requires one 'X-Amz-Expires'/],
  ['has two expiries', replacing('?', '?X-Amz-Expires=600&'), /requires one 'X-Amz-Expires'/],
  ['names another algorithm', replacing('SHA256', 'SHA512'), /only supports AWS4-HMAC-SHA256/],
  [
    'comes with a header that it did not sign',
    { added: { 'x-amz-acl': 'public-read' } },
    /'x-amz-acl' must be/,
  ],
] as const)
  test(`a URL that ${name} is refused`, () => assert.rejects(inUrl(verifier(), key, variation), reason));

test('the date of a form must be within seven days', async () => {
  for (const sign of [1, -1]) {
    await inForm(verifier(), key, { time: now + sign * 7 * DAY_MS });
    await assert.rejects(
      inForm(verifier(), key, { time: now + sign * (7 * DAY_MS + 1000) }),
      /Request has expired/,
    );
  }
});

describe('with --dev', () => {
  const named = (accessKeyId: string) => ({ accessKeyId, secretAccessKey: 'any' });

  test('an account id selects that account, and any other unknown id the first one', async () => {
    const created: AccountId[] = [];
    const server = dev({ ensureAccount: async (id) => void created.push(id) });
    assert.equal((await inHeader(server, named(account))).arn, rootArn(account));
    assert.equal((await inHeader(server, named('test'))).arn, rootArn(FIRST_ACCOUNT));
    assert.deepEqual(created, [account, FIRST_ACCOUNT]);
  });

  test('an id that no access key could have reaches neither the store nor the journal', async (t) => {
    const get = t.mock.method(rows, 'get');
    assert.equal((await inUrl(dev(), named('a\0b'))).accessKeyId, undefined);
    assert.equal(get.mock.callCount(), 0);
  });

  test('an unknown id is looked up once', async (t) => {
    const server = dev();
    await inHeader(server, named('test'));
    const get = t.mock.method(rows, 'get');
    assert.equal((await inHeader(server, named('test'))).arn, rootArn(FIRST_ACCOUNT));
    assert.equal(get.mock.callCount(), 0);
  });

  describe('an id that was unknown', () => {
    /** Returns an access key that is not stored yet, and a function that authenticates with its id. */
    async function prepareKey(nodeRows = rows) {
      const user = await createEntity(nodeRows, 'user', randomUUID());
      const created = await newUserAccessKey(engine, clock, user);
      const server = dev({ rows: nodeRows });
      const call = async () => (await inHeader(server, named(created.accessKeyId))).arn;
      return { ...created, arn: entityArn('user', user), call };
    }

    test('follows the creation, deactivation and deletion of its access key', async () => {
      const { accessKeyId, value, change, arn, call } = await prepareKey();
      assert.equal(await call(), rootArn(FIRST_ACCOUNT));
      await rows.commit(change);
      assert.equal(await call(), arn);
      await overwriteRow(rows, 'access-key', accessKeyId, { ...value, status: 'Inactive' });
      await assert.rejects(call(), UNRECOGNIZED);
      const stored = (await rows.get(accessKeyTable, accessKeyId)) ?? assert.fail();
      await rows.commit(
        joinChanges(accessKeyTable.delete(stored), await deletionRecords(rows, [accessKeyId])),
      );
      await assert.rejects(call(), UNRECOGNIZED);
    });

    test('is not remembered if its access key is created during the lookup', async (t) => {
      const { change, arn, call } = await prepareKey();
      const get = rows.get.bind(rows);
      t.mock.method(rows, 'get').mock.mockImplementationOnce(async (table, id) => {
        const found = await get(table, id);
        await rows.commit(change);
        return found;
      });
      assert.equal(await call(), rootArn(FIRST_ACCOUNT));
      assert.equal(await call(), arn);
    });

    for (const [how, learn] of Object.entries<(node: typeof rows, id: string) => unknown>({
      'the change feed': (node) => node.refresh(),
      'the change feed, after a read of the row': (node, id) =>
        node.get(accessKeyTable, id).then(() => node.refresh()),
      'the audit log': (node, id) =>
        node.invalidate([{ table: 'access-key', id, position: '0', version: 1 }]),
      'a cleared cache': (node) => node.clearCache(),
    }))
      test(`follows another node's change through ${how}`, async () => {
        const macs = new HmacAuthenticator();
        const [node, other] = [await openRows(store, macs), await openRows(store, macs)];
        const { accessKeyId, change, arn, call } = await prepareKey(node);
        assert.equal(await call(), rootArn(FIRST_ACCOUNT));
        await other.commit(change);
        await learn(node, accessKeyId);
        assert.equal(await call(), arn);
      });
  });

  test('a token that does not belong to the access key is ignored', async () => {
    for (const sessionToken of ['test', session.sessionToken])
      assert.equal((await inHeader(dev(), { ...key, sessionToken })).arn, key.arn);
  });

  test('the declared hash must be that of the body', () =>
    assert.rejects(inHeader(dev(), key, { added: { 'x-amz-content-sha256': hash('sha256', 'other') } }), {
      code: 'InvalidSignatureException',
    }));
});

describe('a key of the console', () => {
  async function signIn(kind: 'link' | 'session', signer: Credentials) {
    const state = { keys: [sessionKey] };
    const sessions = new ConsoleSessions({
      ...parts,
      sessionKeys: () => state.keys,
      isDev: false,
      isShared: true,
    });
    const { id, secret } = await sessions.create(kind, await inHeader(verifier(), signer));
    const credentials = { accessKeyId: id, secretAccessKey: secret, sessionToken: CONSOLE_TOKEN };
    async function call(operation = 'Any'): Promise<Caller> {
      const headers = { 'X-Amz-Target': `Lockholm.${operation}` };
      const head = headOf(signedHeaders(credentials, { time: now, service: 'lockholm', headers }));
      return (await verifier({ consoleSessions: sessions }).authenticate(head, 'lockholm', bodyHash)).caller;
    }
    return { state, sessions, call };
  }

  test('signs only its own redemption if it is a link, and only once', async () => {
    const { sessions, call } = await signIn('link', key);
    await assert.rejects(call(), UNRECOGNIZED);
    const caller = await call('RedeemSignInLink');
    assert.equal(await sessions.end('session', caller), false);
    assert.equal(await sessions.end('link', caller), true);
    await assert.rejects(call('RedeemSignInLink'), UNRECOGNIZED);
  });

  test('ends with the access key or the user behind it', async () => {
    for (const end of ['deactivate', 'delete', 'deleteUser'] as const) {
      const signer = await userKey();
      const { call } = await signIn('session', signer);
      assert.equal((await call()).arn, signer.arn);
      await signer[end]();
      await assert.rejects(call(), UNRECOGNIZED);
    }
  });

  test('ends with the role behind it', async () => {
    const signer = await roleSession();
    const { call } = await signIn('session', signer);
    assert.equal((await call()).arn, signer.arn);
    await signer.deleteRole();
    await assert.rejects(call(), UNRECOGNIZED);
  });

  test('is void if the session behind it was revoked during the sign-in', async () => {
    const { sessions } = await signIn('session', session);
    const caller = await inHeader(verifier(), session);
    const revoked = { ...caller, session: { ...(caller.session ?? assert.fail()), key: 9 } };
    assert.ok(await sessions.find((await sessions.create('session', caller)).id));
    assert.equal(await sessions.find((await sessions.create('session', revoked)).id), undefined);
  });

  test('ends when all sessions are revoked', async () => {
    const { state, call } = await signIn('session', key);
    state.keys = [{ id: 9, created: now }];
    await assert.rejects(call(), UNRECOGNIZED);
  });
});
