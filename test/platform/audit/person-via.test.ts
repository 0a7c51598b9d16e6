/** Events say how their caller derives from a person's sign-in. */
import assert from 'node:assert/strict';
import { test } from 'node:test';
import { parseEvent } from '../../../src/audit-verifier/log/entry.ts';
import type { Caller, SessionClaims } from '../../../src/base/aws/call.ts';
import { originLabel } from '../../../src/cli/commands/audit/line.ts';
import { personClaims } from '../../../src/iam/sts/model/people.ts';
import { summarize } from '../../../src/platform/audit/event-summary.ts';
import { sessionCaller } from '../../../src/platform/auth/session.ts';
import { temporaryRows } from '../database/temporary.ts';
import { ACCOUNT, caller, event } from './sample.ts';

const person = { issuer: 'https://id.example.com', subject: 'ana', name: 'ana@example.com' };
const SIGNED_IN = 'signed in as ana@example.com';
const OF_KEY = 'access key created by ana@example.com';

function session(claims: Partial<SessionClaims>): Caller {
  const common = {
    accessKeyId: 'ASIAANA',
    key: 1,
    account: ACCOUNT,
    source: 'AROA',
    issued: 1,
    expires: 2,
    person,
  };
  return sessionCaller({ ...common, type: 'AssumedRole', name: 'job', generation: 0, ...claims }, undefined);
}

const labelOf = (caller: Caller) => originLabel(summarize(parseEvent(event({ caller }))));

const webIdentity = {
  ...person,
  provider: 'id.example.com',
  audience: 'lockholm',
  claims: new Map(),
  attributes: {},
};
const cases: Record<string, readonly [Caller, label: string]> = {
  'an ID token': [{ ...caller, type: 'WebIdentityUser', webIdentity, person }, SIGNED_IN],
  'an access key': [{ ...caller, type: 'IAMUser', person }, OF_KEY],
  'an XKS credential': [{ ...caller, type: 'XksProxy', person }, OF_KEY],
  'a session from a sign-in': [session({ personVia: 'sign-in', signInEnds: 2 }), SIGNED_IN],
  'a session from an access key': [session({ personVia: 'access-key', signInEnds: 2 }), OF_KEY],
};

for (const [name, [each, label]] of Object.entries(cases))
  test(`the event of ${name} shows how it derives from the person`, () => assert.equal(labelOf(each), label));

test('a chained session inherits how its parent derives from the person', async (t) => {
  const rows = await temporaryRows(t);
  for (const personVia of ['sign-in', 'access-key'] as const) {
    const claims = await personClaims(rows, { caller: session({ personVia }), time: 0 });
    assert.equal(claims.personVia, personVia);
  }
});
