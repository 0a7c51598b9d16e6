/** A leaver who makes the server rewrite her own row must not make her removal lose every conflict. */
import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { personClaims } from '../../../src/iam/sts/model/people.ts';
import { SIGN_IN_SECONDS } from '../../../src/iam/sts/model/sign-in-token.ts';
import { removePerson } from '../../../src/lockholm-api/people/remove-person.ts';
import { ownerAuthorizer } from '../../../src/platform/auth/authorizer.ts';
import {
  type PersonRow,
  personId,
  personTable,
  withSessionsEnded,
} from '../../../src/platform/auth/people.ts';
import type { RowsChange } from '../../../src/platform/database/rows-contract.ts';
import { ClockGuard } from '../../../src/platform/jobs/clock-guard.ts';
import { loadSettings } from '../../../src/settings/settings.ts';
import { temporaryRows } from '../../platform/database/temporary.ts';
import { newCall } from '../../support/calls.ts';
import { ACCOUNT, OTHER_ACCOUNT, root } from '../../support/kms.ts';
import { overwriteRow } from '../../support/rows.ts';

const ana = { issuer: 'https://id.example', subject: 'ana', name: 'ana@example.com' };
const Id = personId(ana);
const flags = { signIn: ana.issuer, signInClient: 'lockholm', signInAccount: ACCOUNT };
const settings = loadSettings({ flags, env: {}, cwd: '/' });

/** Ana signs in at second 100. All times of `signIn` are seconds. */
async function setUp(t: TestContext) {
  const rows = await temporaryRows(t);
  await overwriteRow(rows, 'account', ACCOUNT, { id: ACCOUNT, created: 1 });
  const stored = async () => (await rows.get(personTable, Id)) ?? assert.fail();

  async function signIn(name: string, issued: number, now: number) {
    const claims = new Map<string, string[]>();
    const webIdentity = {
      ...ana,
      provider: '',
      audience: '',
      claims,
      attributes: {},
      signInEnds: issued + SIGN_IN_SECONDS,
    };
    const caller = { ...root(ACCOUNT), person: { ...ana, name }, webIdentity };
    await personClaims(rows, { caller, time: now * 1000 });
    return (await stored()).value.name;
  }

  /** Makes one attempt. `change` rewrites the row whenever that searches a table. */
  async function removeDespite(change: (row: PersonRow) => PersonRow) {
    const scan = rows.scanPastDamage.bind(rows);
    const scanAfterChange: typeof scan = async (table, prefix, options) => {
      const row = await stored();
      await rows.commit(personTable.update(row, change(row.value)));
      return scan(table, prefix, options);
    };
    t.mock.method(rows, 'scanPastDamage', scanAfterChange);
    const commit = async (each: RowsChange) => void (await rows.commit(each));
    const call = { ...newCall({ account: ACCOUNT, caller: root(ACCOUNT) }), commit, commitStep: commit };
    const guard = new ClockGuard({ rows, lastTime: () => 0 });
    const live = { current: settings };
    const parts = { rows, guard, live, lastUse: async () => undefined, authorizer: ownerAuthorizer };
    await removePerson.bind(parts, '').run({ Id }, call, () => undefined);
    return (await stored()).value;
  }

  await signIn(ana.name, 100, 100);
  return { signIn, removeDespite };
}

test('a removal succeeds although another account ends the person’s sessions during each search', async (t) => {
  const { removeDespite } = await setUp(t);
  const row = await removeDespite((each) => withSessionsEnded(each, OTHER_ACCOUNT));
  assert.notEqual(row.removed, undefined);
  assert.deepEqual([row.validFrom, row.validFromIn], [row.generation, {}]);
});

test('a removal that is undone during its search conflicts, because the search may have missed a key', async (t) => {
  const { removeDespite } = await setUp(t);
  await assert.rejects(
    removeDespite(({ removed: _, ...row }) => row),
    { code: 'conflict' },
  );
});

test('two tokens with different names cannot rewrite the row in turn', async (t) => {
  const { signIn } = await setUp(t);
  assert.equal(await signIn('new@example.com', 110, 111), 'new@example.com');
  assert.equal(await signIn(ana.name, 100, 112), 'new@example.com');
});
