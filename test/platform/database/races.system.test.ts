/** Concurrent calls on one resource, through the public APIs. Set `RACE_ROUNDS` for a longer search. */
import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { after, before, test } from 'node:test';
import { expectPut, type S3Call, s3Caller } from '../../s3/s3-raw.ts';
import { assertLinearizable, type Completed, finalStates } from '../../support/linearizability.ts';
import {
  alias,
  bucketName,
  objectKey,
  userName,
  versionedKey,
} from '../../support/linearizability-workloads.ts';
import { rounds } from '../../support/random.ts';
import { startServer, type TestServer } from '../../support/server.ts';

const ROUNDS = Number(process.env.RACE_ROUNDS ?? rounds(10));

let server: TestServer;
let s3: S3Call;
before(async () => {
  server = await startServer();
  s3 = s3Caller(server);
});
after(() => server.stop());

test('the checker accepts an old value during a write, but not after it', () => {
  const write: Completed<string> = { name: 'write', start: 0, end: 2, reply: '', model: () => ['', 'new'] };
  const read = (start: number): Completed<string> => ({
    name: 'read',
    start,
    end: 4,
    reply: 'old',
    model: (state) => [state, state],
  });
  assert.deepEqual(finalStates(['old'], [write, read(1)]), ['new']);
  assert.deepEqual(finalStates(['old'], [write, read(3)]), []);
});

test('calls on one object key are linearizable', async () =>
  assertLinearizable(await objectKey(s3), [s3], ROUNDS));
test('calls on the versions of one key are linearizable', async () =>
  assertLinearizable(await versionedKey(s3), [s3], ROUNDS));
test('calls on one bucket name are linearizable', () => assertLinearizable(bucketName(), [s3], ROUNDS));
test('calls on one alias are linearizable', async () => assertLinearizable(await alias(s3), [s3], ROUNDS));
test('calls on one user name are linearizable', () => assertLinearizable(userName(), [s3], ROUNDS));

test('a deletion concurrent with two writes loses no COMPLIANCE version', async () => {
  await expectPut(s3, '/locked', '', { 'x-amz-bucket-object-lock-enabled': 'true' });
  const lock = {
    'Content-MD5': hash('md5', 'locked', 'base64'),
    'x-amz-object-lock-mode': 'COMPLIANCE',
    'x-amz-object-lock-retain-until-date': new Date(Date.now() + 3_600_000).toISOString(),
  };
  for (let round = 0; round < ROUNDS; round++) {
    const path = `/locked/${round}`;
    const put = async (body: string, headers = {}) =>
      `${path}?versionId=${(await expectPut(s3, path, body, headers)).headers['x-amz-version-id']}`;
    const first = await put('first');
    const [, ...locked] = await Promise.all([s3('DELETE', first), put('locked', lock), put('locked', lock)]);
    const replies = await Promise.all([first, ...locked].map((version) => s3('GET', version)));
    assert.deepEqual(
      replies.map(({ status }) => status),
      [404, 200, 200],
    );
  }
});

test('If-Match does not replace an object that was deleted and written again', async () => {
  await expectPut(s3, '/matched', '');
  for (let round = 0; round < ROUNDS; round++) {
    const path = `/matched/${round}`;
    const headers = { 'If-Match': String((await expectPut(s3, path, 'first')).headers.etag) };
    await Promise.all([
      s3('DELETE', path),
      expectPut(s3, path, 'second'),
      s3('PUT', path, { body: 'conditional', headers }),
    ]);
    // The conditional write can succeed only before both other calls.
    assert.notEqual((await s3('GET', path)).text, 'conditional');
  }
});
