/** Concurrent changes of one key: each succeeds or answers its proper error, and no limit is passed. */
import assert from 'node:assert/strict';
import { after, before, test } from 'node:test';
import type { ServiceError } from '../../src/base/errors.ts';
import { ACCOUNT, startKms, type TestKms } from '../support/kms.ts';
import { needsOneServer } from '../support/one-server.ts';

const AT_ONCE = 60;

let kms: TestKms;
before(async () => {
  kms = await startKms();
});
after(() => kms.stop());

const newKey = async (): Promise<string> => (await kms.call('CreateKey')).KeyMetadata.KeyId;

/** Counts the error codes of concurrent calls; `ok` for success. */
async function outcomes(
  operation: string,
  inputs: readonly object[],
): Promise<Readonly<Record<string, number>>> {
  const codes = await Promise.all(
    inputs.map((input) =>
      kms.call(operation, input).then(
        () => 'ok',
        (error: ServiceError) => error.code,
      ),
    ),
  );
  return Object.fromEntries(
    [...new Set(codes)].map((code) => [code, codes.filter((each) => each === code).length]),
  );
}
const times = <T>(count: number, make: (i: number) => T): T[] =>
  Array.from({ length: count }, (_, i) => make(i));

const aliasesOf = async (KeyId: string): Promise<string[]> =>
  (await kms.call('ListAliases', { KeyId, Limit: 100 })).Aliases.map(
    ({ AliasName }: { AliasName: string }) => AliasName,
  );

test('concurrent changes of the same tag', async () => {
  const KeyId = await newKey();
  const tag = (i: number) => ({ KeyId, Tags: [{ TagKey: 'a', TagValue: `${i}` }] });
  assert.deepEqual(await outcomes('TagResource', times(AT_ONCE, tag)), { ok: AT_ONCE });
});

test('concurrently added tags are all kept, up to the limit per key', async () => {
  const KeyId = await newKey();
  const tag = (i: number) => ({ KeyId, Tags: [{ TagKey: `k${i}`, TagValue: '' }] });
  assert.deepEqual(await outcomes('TagResource', times(AT_ONCE, tag)), { ok: 50, TagException: 10 });
  assert.equal((await kms.call('ListResourceTags', { KeyId })).Tags.length, 50);
});

test('concurrent on-demand rotations respect the limit per key', async () => {
  const KeyId = await newKey();
  assert.deepEqual(
    await outcomes(
      'RotateKeyOnDemand',
      times(AT_ONCE, () => ({ KeyId })),
    ),
    {
      ok: 25,
      LimitExceededException: 35,
    },
  );
  assert.equal((await kms.call('ListKeyRotations', { KeyId })).Rotations.length, 25);
});

test('only one of several concurrent deletions is scheduled', async () => {
  const KeyId = await newKey();
  assert.deepEqual(
    await outcomes(
      'ScheduleKeyDeletion',
      times(AT_ONCE, () => ({ KeyId })),
    ),
    {
      ok: 1,
      KMSInvalidStateException: AT_ONCE - 1,
    },
  );
});

test('concurrent changes of different kinds to the same keys', async () => {
  const keys = await Promise.all(times(3, newKey));
  const calls = times(AT_ONCE, (i) => {
    const KeyId = keys[i % keys.length];
    const kinds: readonly (readonly [string, object])[] = [
      ['TagResource', { KeyId, Tags: [{ TagKey: `t${i % 7}`, TagValue: `${i}` }] }],
      ['UpdateKeyDescription', { KeyId, Description: `${i}` }],
      ['CreateAlias', { TargetKeyId: KeyId, AliasName: `alias/mixed-${i}` }],
      ['EnableKeyRotation', { KeyId }],
    ];
    const [operation, input] = kinds[Math.floor(i / 3) % kinds.length] as (typeof kinds)[number];
    return kms.call(operation, input);
  });
  await Promise.all(calls);
  const listed = await Promise.all(keys.map(aliasesOf));
  assert.equal(listed.flat().length, AT_ONCE / 4);
});

test('a concurrently updated alias points to one key, and is listed only for that key', async () => {
  const keys = await Promise.all(times(6, newKey));
  const AliasName = 'alias/moved';
  await kms.call('CreateAlias', { AliasName, TargetKeyId: keys[0] });
  const move = (i: number) => ({ AliasName, TargetKeyId: keys[i % keys.length] });
  assert.deepEqual(await outcomes('UpdateAlias', times(AT_ONCE, move)), { ok: AT_ONCE });
  const target = (await kms.call('DescribeKey', { KeyId: AliasName })).KeyMetadata.KeyId;
  for (const KeyId of keys) assert.deepEqual(await aliasesOf(KeyId), KeyId === target ? [AliasName] : []);
});

test('concurrently created aliases respect the limit per key', async () => {
  const TargetKeyId = await newKey();
  const create = (i: number) => ({ TargetKeyId, AliasName: `alias/created-${i}` });
  assert.deepEqual(await outcomes('CreateAlias', times(AT_ONCE, create)), {
    ok: 50,
    LimitExceededException: 10,
  });
  assert.equal((await aliasesOf(TargetKeyId)).length, 50);
});

test('aliases moved to a key concurrently respect its limit', async () => {
  const [first, second, TargetKeyId] = await Promise.all(times(3, newKey));
  const name = (i: number) => `alias/gathered-${i}`;
  await outcomes(
    'CreateAlias',
    times(AT_ONCE, (i) => ({ TargetKeyId: i < AT_ONCE / 2 ? first : second, AliasName: name(i) })),
  );
  const move = (i: number) => ({ TargetKeyId, AliasName: name(i) });
  assert.deepEqual(await outcomes('UpdateAlias', times(AT_ONCE, move)), {
    ok: 50,
    LimitExceededException: 10,
  });
  assert.equal((await aliasesOf(TargetKeyId ?? '')).length, 50);
});

test('concurrent requests for the same alias create it once', async () => {
  const TargetKeyId = await newKey();
  const create = () => ({ TargetKeyId, AliasName: 'alias/once' });
  assert.deepEqual(await outcomes('CreateAlias', times(AT_ONCE, create)), {
    ok: 1,
    AlreadyExistsException: AT_ONCE - 1,
  });
});

for (const [operation, first] of [
  ['CreateAlias', undefined],
  ['UpdateAlias', 'CreateAlias'],
] as const) {
  test(
    `${operation} while its key is destroyed leaves no alias behind`,
    needsOneServer('replaces a method of one node'),
    async () => {
      const KeyId = await newKey();
      const other = await newKey();
      const AliasName = `alias/late-${operation}`;
      if (first !== undefined) await kms.call(first, { AliasName, TargetKeyId: other });
      const { aliases } = kms.kms;
      const count = aliases.listOfKey.bind(aliases);
      let destroyed = false;
      aliases.listOfKey = async (...args) => {
        const counted = await count(...args);
        if (!destroyed) {
          destroyed = true;
          await kms.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
          await kms.passDays(8);
          await kms.runJobs();
          assert.equal((await kms.error('DescribeKey', { KeyId })).code, 'NotFoundException');
        }
        return counted;
      };
      try {
        assert.equal(
          (await kms.error(operation, { AliasName, TargetKeyId: KeyId })).code,
          'NotFoundException',
        );
      } finally {
        aliases.listOfKey = count;
      }
      assert.ok(destroyed);
      const found = await kms.error('DescribeKey', { KeyId: AliasName }).catch(() => undefined);
      assert.equal(found?.code, first === undefined ? 'NotFoundException' : undefined);
    },
  );
}

test(
  'an alias that moves to a protected key after a call was authorized is not changed',
  needsOneServer('replaces a method of one node'),
  async (t) => {
    const Statement = [
      { Effect: 'Allow', Principal: { AWS: ACCOUNT }, Action: 'kms:*', Resource: '*' },
      { Effect: 'Deny', Principal: '*', Action: ['kms:UpdateAlias', 'kms:DeleteAlias'], Resource: '*' },
    ];
    const open = (await kms.call('CreateKey')).KeyMetadata.KeyId;
    const guarded = (await kms.call('CreateKey', { Policy: JSON.stringify({ Statement }) })).KeyMetadata
      .KeyId;
    const { aliases } = kms.kms;
    for (const operation of ['UpdateAlias', 'DeleteAlias']) {
      const AliasName = `alias/${operation}`;
      await kms.call('CreateAlias', { AliasName, TargetKeyId: open });
      const findThenMove: typeof aliases.find = async (...name) => {
        const found = await aliases.find(...name);
        await kms.call('DeleteAlias', { AliasName });
        await kms.call('CreateAlias', { AliasName, TargetKeyId: guarded });
        return found;
      };
      t.mock.method(aliases, 'find', findThenMove, { times: 1 });
      assert.equal(
        (await kms.error(operation, { AliasName, TargetKeyId: open })).code,
        'AccessDeniedException',
      );
    }
  },
);
