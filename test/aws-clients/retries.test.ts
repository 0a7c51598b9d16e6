/** How long `lockholm migrate` retries a request. The clock is simulated. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { throwIfFatal } from '../../src/aws-clients/errors.ts';
import { retryPolicy } from '../../src/aws-clients/retries.ts';
import { ApiFailure } from '../../src/cli/client/api-client.ts';
import { isTransient, RequestError } from '../../src/migration/copier/objects/errors.ts';

/**
 * Returns the simulated seconds until the last retry of a request that always fails, and the number of
 * notices.
 */
function giveUpOn(error: Error, isRetried = isTransient): readonly [seconds: number, notices: number] {
  let [time, notices] = [0, 0];
  const policy = retryPolicy(isRetried, { now: () => time, onOutage: () => void notices++ });
  for (let failures = 1; policy.isTransient(error); failures++) time += policy.pauseMs(failures);
  return [Math.floor(time / 1000), notices];
}

const lost = (code: string) =>
  new RequestError('source', 0, 'ConnectionFailed', '', Object.assign(new Error(code), { code }));

test('an outage is retried for five minutes, with one notice', () => {
  assert.deepEqual(giveUpOn(new RequestError('source', 503, 'SlowDown')), [300, 1]);
  assert.deepEqual(giveUpOn(lost('ECONNREFUSED')), [300, 1]);
  const ofSdk = Object.assign(new Error('unavailable'), { $metadata: { httpStatusCode: 503 } });
  for (const error of [ofSdk, new ApiFailure(400, 'ThrottlingException')])
    assert.deepEqual(
      giveUpOn(error, () => true),
      [300, 1],
    );
});

test('an error that one damaged object can cause is retried for seconds, and a refusal not at all', () => {
  assert.deepEqual(giveUpOn(new RequestError('source', 500, 'InternalError')), [6, 0]);
  assert.deepEqual(giveUpOn(lost('ECONNRESET')), [6, 0]);
  assert.deepEqual(giveUpOn(new RequestError('source', 403, 'AccessDenied')), [0, 0]);
});

test('an outage that outlasts the retries ends the run, instead of being retried for each further item', () => {
  const reply = (httpStatusCode: number) => Object.assign(new Error('no'), { $metadata: { httpStatusCode } });
  assert.throws(
    () => throwIfFatal(reply(503), 'the profile old'),
    /profile old is unavailable or overloaded/,
  );
  for (const status of [403, 500]) throwIfFatal(reply(status), 'the profile old');
});
