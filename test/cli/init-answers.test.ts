/** The lists in the answers of `lockholm init`, and the validation of typed answers. */
import assert from 'node:assert/strict';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { PassThrough } from 'node:stream';
import { after, test } from 'node:test';
import { completeAnswers, readAnswers } from '../../src/cli/setup/answers.ts';
import { planServer } from '../../src/cli/setup/plan.ts';
import { questions } from '../../src/cli/setup/questions.ts';
import { temporaryFolder } from '../support/temporary-folder.ts';
import { typing } from '../support/typing.ts';

const folder = await temporaryFolder();
after(() => folder.remove());
const at = (name: string) => join(folder.path, name);

async function planOf(flags: Record<string, string>) {
  const given = readAnswers({ folder: at('new'), jurisdiction: 'DE', provider: 'nobody', ...flags });
  return planServer(await completeAnswers(given, typing([])));
}

test('an administrator’s name can contain commas, and an ambiguous comma is refused', async () => {
  const signIn = { 'sign-in': 'https://id.test', 'sign-in-client': 'c', 'sign-in-operator': 'us' };
  const namesOf = async (flags: Record<string, string>) =>
    (await planOf({ ...signIn, ...flags })).signIn?.administrators.map(({ name }) => name);
  for (const administrators of ['group:CN=admins,OU=Groups', 'CN=a, OU=b', 'group:Sales, Europe', '"open'])
    await assert.rejects(namesOf({ administrators }), /double quote/);
  for (const administrators of ['"group:CN=a,OU=b",ops', 'group:"CN=a,OU=b", ops'])
    assert.deepEqual(await namesOf({ administrators }), ['CN=a,OU=b', 'ops']);
  const names = ['CN=Doe\\, Jane,OU=b', 'the "A" team'];
  writeFileSync(at('names.yaml'), JSON.stringify({ administrators: names }));
  assert.deepEqual(await namesOf({ answers: at('names.yaml') }), names);
});

test('a recovery folder is refused if a profile cannot name its CA file', async () => {
  await assert.rejects(planOf({ 'recovery-folder': at('safe #1') }), /with --recovery-folder/);
  await planOf({ 'recovery-folder': at('safe#1') });
});

test('an answer that the plan would refuse is asked for again at once', async () => {
  const earlier = { 'sign-in': 'https://accounts.google.com', 'tls-cert': 'a', custodians: 'a,b,c' };
  for (const [key, wrong, right] of [
    ['administrators', 'group:', 'admins'],
    ['groups-claim', 'aud', 'roles'],
    ['sign-in-operator', 'us', 'Google'],
    ['root', 'tenant', 'Ann'],
    ['approvals', '2', '1'],
    ['tls-key', at('missing'), import.meta.filename],
  ] as const) {
    const { fallback: _, ...question } = questions.find((each) => each.key === key) ?? assert.fail(key);
    assert.equal((await completeAnswers(earlier, typing([wrong, right]), [question]))[key], right);
  }
});

test('a terminal gets questions, and a wrong answer is asked for again', async () => {
  const input = Object.assign(new PassThrough(), { isTTY: true });
  const output = new PassThrough();
  const typed = ['Atlantis', 'Germany', '', 'nobody'];
  output.setEncoding('utf8').on('data', (text: string) => {
    if (text.endsWith(': '))
      setImmediate(() => input.write(`${text.endsWith(']: ') ? '' : typed.shift()}\n`));
  });
  const answers = await completeAnswers({ folder: folder.path }, { input, output });
  assert.deepEqual([answers.jurisdiction, answers.provider, answers.data], ['DE', 'nobody', at('data')]);
});
