import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseBody } from '../../../src/audit-verifier/log/entry.ts';
import { event, facts } from './sample.ts';

const errorCode = 'AccessDeniedException';

test('padding does not hide the caller or the target of a refused call', () => {
  const requestParameters = { encryptionContext: { a: 'x'.repeat(98_000) }, keyId: 'alias/target' };
  const body = parseBody(event({ errorCode, requestParameters }));
  assert.deepEqual(body?.requestParameters, {
    encryptionContext: { a: `${'x'.repeat(2048)}…` },
    keyId: 'alias/target',
  });
  assert.deepEqual(body?.userIdentity, parseBody(event())?.userIdentity);
  assert.ok(Number(body?.clippedFrom) > 98_000);
  assert.deepEqual(parseBody(event({ requestParameters }))?.requestParameters, requestParameters);
});

test('a refused call takes at most 8 KiB even if every member is large', () => {
  for (const character of ['x', '\u0001', '😀', '"']) {
    const long = character.repeat(1000);
    const map = Object.fromEntries(Array.from({ length: 7 }, (_, i) => [`${i}${long}`, [long]]));
    const statements = Array(8).fill({ kind: 'identity', text: JSON.stringify({ Sid: 'x'.repeat(2500) }) });
    const refused = event({
      errorCode,
      errorMessage: long,
      userAgent: long,
      sourceIp: long,
      uses: [],
      resources: [long, long],
      requestParameters: map,
      additionalEventData: map,
      decision: { action: 's3:GetObject', resource: long, missing: [], statements },
    });
    assert.ok(refused.envelope.length + refused.body.length <= 8000);
    const decision = parseBody(refused)?.decision;
    assert.ok(decision !== undefined && 'statements' in decision);
    for (const { text = '{}' } of decision.statements) JSON.parse(text);
  }
});

test('a short body stays whole, and a shortened one keeps the types of its values', () => {
  assert.equal(parseBody(event({ errorCode }))?.clippedFrom, undefined);
  const small = { count: 1, flag: true, list: ['a'], nothing: null };
  const body = parseBody(event({ errorCode, requestParameters: { ...small, pad: 'x'.repeat(9000) } }));
  assert.deepEqual(body?.requestParameters, { ...small, pad: `${'x'.repeat(2048)}…` });
});

test('the uses of keys are kept even if they alone exceed the limit', () => {
  const body = parseBody(event({ errorCode, uses: Array(50).fill(facts().uses[0]) }));
  assert.deepEqual(
    [body?.uses?.length, body?.requestParameters?.omitted, body?.userIdentity.type],
    [50, true, 'Root'],
  );
});
