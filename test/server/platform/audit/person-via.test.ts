/** Events and session tokens of version 0.5.0 do not say how their caller derives from its person. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import type { Caller, SessionClaims } from '../../../../src/base/aws/call.ts';
import { originLabel } from '../../../../src/cli/commands/audit/line.ts';
import { summarize } from '../../../../src/server/platform/audit/event-summary.ts';
import { sessionCaller } from '../../../../src/server/platform/auth/session.ts';
import { personClaims } from '../../../../src/server/services/sts/people.ts';
import { parseEvent } from '../../../../src/verify/log/entry.ts';
import { temporaryRows } from '../database/temporary.ts';
import { ACCOUNT, caller, event } from './sample.ts';

const person = { issuer: 'https://id.example.com', subject: 'ana', name: 'ana@example.com' };
const SIGNED_IN = 'signed in as ana@example.com';
const OF_KEY = 'access key created by ana@example.com';
const UNKNOWN = 'sign-in or access key of ana@example.com';

function session(claims: Partial<SessionClaims>): Caller {
  const common = { accessKeyId: 'ASIAANA', account: ACCOUNT, source: 'AROA', issued: 1, expires: 2, person };
  return sessionCaller({ ...common, type: 'AssumedRole', name: 'job', generation: 0, ...claims }, undefined);
}

/** Returns the label of the caller's event, as this version writes it or as 0.5.0 did. */
function labelOf(caller: Caller, version: 'current' | '0.5.0'): string | undefined {
  const { envelope, body = assert.fail() } = parseEvent(event({ caller }));
  const { personVia: _, ...ofOldVersion } = body.userIdentity;
  const userIdentity = version === '0.5.0' ? ofOldVersion : body.userIdentity;
  return originLabel(summarize({ envelope, body: { ...body, userIdentity } }));
}

const webIdentity = { ...person, provider: 'id.example.com', audience: 'lockholm', claims: new Map() };
const cases: Record<string, readonly [Caller, current: string, old: string]> = {
  'an ID token': [{ ...caller, type: 'WebIdentityUser', webIdentity, person }, SIGNED_IN, SIGNED_IN],
  'an access key': [{ ...caller, type: 'IAMUser', person }, OF_KEY, OF_KEY],
  'an XKS credential': [{ ...caller, type: 'XksProxy', person }, OF_KEY, OF_KEY],
  'the first session of a sign-in': [
    session({ provider: 'id.example.com', signInEnds: 2 }),
    SIGNED_IN,
    SIGNED_IN,
  ],
  'a user session from a kept key': [session({ type: 'IAMUser', signInEnds: 2 }), OF_KEY, OF_KEY],
  'a role session from an access key': [session({}), OF_KEY, UNKNOWN],
  'a role session from a sign-in or a kept key': [session({ signInEnds: 2 }), UNKNOWN, UNKNOWN],
};

for (const [name, [each, current, old]] of Object.entries(cases))
  test(`${name} of 0.5.0 is attributed only as far as the evidence goes`, () => {
    assert.deepEqual([labelOf(each, 'current'), labelOf(each, '0.5.0')], [current, old]);
  });

test('a session from a token of 0.5.0 inherits what is known, and no more', async (t) => {
  const rows = await temporaryRows(t);
  const viaOf = async (claims: Partial<SessionClaims>) =>
    (await personClaims(rows, { caller: session(claims), time: 0 })).personVia;
  assert.equal(await viaOf({ provider: 'id.example.com', signInEnds: 2 }), 'sign-in');
  assert.equal(await viaOf({}), 'access-key');
  assert.equal(await viaOf({ signInEnds: 2 }), undefined);
  assert.equal(await viaOf({ signInEnds: 2, personVia: 'access-key' }), 'access-key');
});
