import assert from 'node:assert/strict';
import {
  closeSync,
  constants,
  mkdtempSync,
  openSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { after, test } from 'node:test';
import { newKey, signWith, spkiOfKey } from '../../../src/keys/hsm/certificates.ts';
import { AuditLog } from '../../../src/keys/hsm/files/audit-log.ts';
import { UseCounts } from '../../../src/keys/hsm/keys/use-counts.ts';
import {
  auditLine,
  checkAudit,
  FIRST_PREVIOUS,
  lineHash,
  type Opcode,
} from '../../../src/keys/hsm/protocol/audit.ts';

const folder = mkdtempSync(join(tmpdir(), 'lockholm-hsm-audit-'));
after(() => rmSync(folder, { recursive: true, force: true }));
let files = 0;

function opened(content = ''): { fd: number; path: string } {
  files += 1;
  const path = join(folder, `${files}`);
  writeFileSync(path, content);
  return { fd: openSync(path, constants.O_RDWR), path };
}

/** A chain of entries like those of an HSM, but without signatures. */
function longLog(count: number): string {
  let previous = FIRST_PREVIOUS;
  const lines: string[] = [];
  const identity = spkiOfKey(newKey()).toString('base64');
  const named = { opcode: 'IDENTITY', details: { identity } } as const;
  const signature = Buffer.alloc(71, 1).toString('base64');
  for (let sequence = 1; sequence <= count; sequence += 1) {
    const facts = {
      boot: 1 + Math.floor(sequence / 50_000),
      time: 1_700_000_000_000 + sequence,
      result: 'ok',
    };
    const details = { session: sequence, total: sequence };
    const uses = { opcode: 'KEY_USES', key: '0123456789abcdef', details } as const;
    const line = auditLine(
      { ...facts, sequence, ...(sequence === 1 ? named : uses), previous },
      undefined,
    ).replace(/-$/, signature);
    previous = lineHash(line);
    lines.push(line);
  }
  return `${lines.join('\n')}\n`;
}

test('a start verifies the hash chain of a long log in seconds, without its signatures', () => {
  const text = longLog(120_000);
  assert.equal(checkAudit(text.split('\n').slice(0, 2)).problem?.problem, 'signature');
  const { fd, path } = opened(text);
  const log = new AuditLog(fd);
  assert.deepEqual([log.head.sequence, log.boot, log.usesBefore('0123456789abcdef')], [120_000, 4, 120_000]);
  const lines = text.trimEnd().split('\n');
  for (const first of [1, 2, 64, 65, 66, 119_999, 120_000]) {
    assert.deepEqual(log.read(first, 2), lines.slice(first - 1, first + 1), String(first));
  }
  assert.deepEqual(log.read(120_001, 1), []);
  assert.equal(log.read(1, 1000).length, 500);
  assert.ok(log.has({ sequence: 70_000, hash: lineHash(lines[69_999] ?? '') }));
  assert.ok(!log.has({ sequence: 70_000, hash: lineHash(lines[70_000] ?? '') }));
  log.write('STOP');
  assert.equal(log.read(120_001, 1).length, 1);
  closeSync(fd);

  const bytes = readFileSync(path);
  bytes[Math.floor(bytes.length / 2)] = 0x58;
  const altered = opened();
  writeFileSync(altered.path, bytes);
  assert.throws(() => new AuditLog(altered.fd), { code: 'tampered' });
  closeSync(altered.fd);
});

test('an incomplete last line is truncated, and a line that is too long is refused', () => {
  const text = longLog(3);
  const torn = opened(`${text}{"boot":1`);
  assert.equal(new AuditLog(torn.fd).head.sequence, 3);
  assert.equal(statSync(torn.path).size, text.length);
  const endless = opened(text + 'x'.repeat(3 * 1024 * 1024));
  assert.throws(() => new AuditLog(endless.fd), { code: 'tampered' });
  for (const { fd } of [torn, endless]) closeSync(fd);
});

test('uses of a key are logged hourly, when it is deleted and when the HSM stops', ({ mock }) => {
  mock.timers.enable({ apis: ['setInterval'] });
  const { fd } = opened();
  const log = new AuditLog(fd);
  log.signWith(signWith(newKey()));
  const uses = new UseCounts(log);
  const use = (handle: string, count: number): void => {
    for (let i = 0; i < count; i += 1) uses.count(handle);
  };
  const DAY_S = 86_400;
  for (let second = 0; second < DAY_S; second += 10) {
    use('busy', 2);
    mock.timers.tick(10_000);
  }
  assert.ok(log.head.sequence <= 24, `${log.head.sequence} lines in a day`);
  use('gone', 3);
  uses.end('gone');
  use('busy', 1);
  uses.close();
  const last = log.read(log.head.sequence - 1, 2).map((line) => JSON.parse(line.split('\t')[0] ?? ''));
  assert.deepEqual(
    last.map(({ key, details }) => [key, details.total]),
    [
      ['gone', 3],
      ['busy', 17_281],
    ],
  );
  const again = new UseCounts(new AuditLog(fd));
  assert.deepEqual([again.total('busy'), again.total('gone')], [17_281, 3]);
  again.close();
  closeSync(fd);
});

test('only events of an HSM without keys may be unsigned', () => {
  const { fd } = opened();
  const log = new AuditLog(fd);
  log.write('START');
  assert.throws(() => log.write('LOGIN', { user: 'alice' }), { code: 'state' });
  const key = newKey();
  log.signWith(signWith(key));
  log.write('IDENTITY', { details: { identity: spkiOfKey(key).toString('base64') } });
  log.write('LOGIN', { user: 'alice' });
  const lines = [...log.read(1, 10)];
  assert.equal(checkAudit(lines).problem, undefined);
  const forged = (opcode: Opcode) =>
    auditLine(
      { sequence: 4, boot: 1, time: 1, opcode, result: 'ok', previous: lineHash(lines[2] ?? '') },
      undefined,
    );
  assert.equal(checkAudit([...lines, forged('STOP')]).problem, undefined);
  assert.deepEqual(checkAudit([...lines, forged('DELETE_KEY')]).problem, { at: 4, problem: 'signature' });
  assert.deepEqual(checkAudit([forged('IDENTITY')]).problem, { at: 4, problem: 'signature' });
  closeSync(fd);
});

test('on a disk that is nearly full, the log grows by no more than its daily allowance', () => {
  const log = new AuditLog(opened('').fd);
  log.signWith(() => Buffer.alloc(64));
  const login = () => log.write('LOGIN', { details: { padding: 'x'.repeat(600_000) } });
  log.setRateLimited(true, { size: 0 });
  assert.deepEqual([login(), login()], [1, 2]);
  assert.throws(login, { code: 'full' });
  assert.equal(log.write('STOP'), 3);
  log.setRateLimited(false, { size: 0 });
  assert.equal(login(), 4);
});

test("the growth of the keys' file uses up the same allowance, but its earlier size does not", () => {
  const log = new AuditLog(opened('').fd);
  log.signWith(() => Buffer.alloc(64));
  const keys = { size: 2 ** 30 };
  log.setRateLimited(true, keys);
  assert.deepEqual([log.write('LOGIN'), log.write('LOGIN')], [1, 2]);
  for (let i = 0; i < 5; i++) {
    keys.size += 250_000;
    log.setRateLimited(true, keys);
    log.write('GENERATE_KEY');
  }
  assert.throws(() => log.write('GENERATE_KEY'), { code: 'full' });
});

test('wrong passwords, new keys and hourly counts stop no login, use, revocation or backup', () => {
  const log = new AuditLog(opened('').fd);
  log.signWith(() => Buffer.alloc(64));
  log.setRateLimited(true, { size: 0 });
  const details = { padding: 'x'.repeat(1_100_000) };
  for (const [opcode, result] of [
    ['LOGIN', 'wrong-credential'],
    ['GENERATE_KEY', 'ok'],
    ['KEY_USES', 'ok'],
  ] as const) {
    log.write(opcode, { result, details });
    assert.throws(() => log.write(opcode, { result }), { code: 'full' });
  }
  for (const opcode of ['LOGIN', 'UNSHARE_KEY', 'DELETE_KEY', 'BACKUP'] as const) log.write(opcode);
  const uses = new UseCounts(log);
  for (let i = 0; i < 1_000_000; i++) uses.count('busy');
  uses.close();
  assert.equal(log.head.sequence, 8);
});

test('a large rewrite on a low disk stops further rewrites, but no login, revocation or deletion', () => {
  const log = new AuditLog(opened('').fd);
  log.signWith(() => Buffer.alloc(64));
  const keys = { size: 0 };
  log.setRateLimited(true, keys);
  for (const opcode of ['REPLACE_UNLOCK_CODE', 'CONFIRM_UNLOCK_CODE'] as const) {
    log.write(opcode);
    keys.size += 20 * 2 ** 20;
    assert.throws(() => log.write('SET_MODE'), { code: 'full' });
  }
  for (const opcode of ['LOGIN', 'UNSHARE_KEY', 'DELETE_KEY'] as const) log.write(opcode);
});
