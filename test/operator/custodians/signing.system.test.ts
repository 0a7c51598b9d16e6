/**
 * A requester writes the file, so `approve` must treat it as hostile. Nothing here needs a server or a key.
 */
import assert from 'node:assert/strict';
import { randomUUID } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { after, test } from 'node:test';
import type { Statement } from '../../../src/audit-verifier/approvals/actions.ts';
import { DAY_MS } from '../../../src/base/clock.ts';
import { lockholm } from '../../support/command-line.ts';
import { temporaryFolder } from '../../support/temporary-folder.ts';

const folder = await temporaryFolder();
after(() => folder.remove());
const inDays = (days: number): string => new Date(Date.now() + days * DAY_MS).toISOString();

/** Returns what the approver reads. */
async function approve(change: Partial<Statement>): Promise<string> {
  const path = join(folder.path, 'request.json');
  const statement: Statement = {
    v: 1,
    server: randomUUID(),
    log: randomUUID(),
    id: randomUUID(),
    rules: '',
    notAfter: inDays(7),
    action: 'clock',
    operation: 'AcknowledgeClock',
    input: {},
    effects: ['Do it.'],
    state: '0'.repeat(64),
    requester: 'ana',
    reason: 'a test',
    ...change,
  };
  await writeFile(path, JSON.stringify({ statement, signatures: [] }));
  return (await lockholm(['custodians', 'approve', path, '--key', join(folder.path, 'missing'), '--yes']))
    .stderr;
}

test('no text can hide, or fake a line with control characters or by filling the width of the terminal', async () => {
  const blanks = ['\n', '\r', '\x1b[2K', '\u202e', '  ', '\u00a0', '\u3000', '\u2800', '\u3164', '\ufe0f'];
  const text = blanks.map((blank) => `<${blank.repeat(2)}>`).join('');
  const shown = await approve({ requester: text, reason: text, effects: [text] });
  const gaps = shown.match(/(?<=<)[^>]*(?=>)/g) ?? [];
  assert.equal(gaps.length, 3 * blanks.length);
  for (const gap of gaps) assert.match(gap, /^ ?[!-~]+$/);
});

test('a request that could be kept for later is not signed', async () => {
  assert.match(await approve({ notAfter: inDays(8) }), /more than 7 days/);
});

test('a request for one account must name the account in its input, and the approver sees it', async () => {
  const order = { action: 'disclose', operation: 'ProduceOrder' } as const;
  const effects = ['Content of account 111111111111 is decrypted for "Court".'];
  assert.match(await approve({ ...order, effects, input: { OrderId: 'one' } }), /does not name its account/);
  const input = { OrderId: 'one', AccountId: '222222222222' };
  assert.match(await approve({ ...order, effects, input }), /^Account: 222222222222$/m);
});
