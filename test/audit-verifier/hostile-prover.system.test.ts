/**
 * A prover without the log's key removes, reorders or changes every member and every stretch of valid
 * evidence. The check must fail, be incomplete, or report exactly what it reports for the true evidence.
 */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { test } from 'node:test';
import type { Verified } from '../../src/audit-verifier/tenant/check.ts';
import type { Entry, EvidenceHeader } from '../../src/audit-verifier/tenant/evidence.ts';
import { TlogError } from '../../src/base/tlog/error.ts';
import { readEvidence } from '../../src/cli/commands/audit/tenant/export-file.ts';
import { ACCOUNT, approvalBy, checkRecords, ForgedLog, firstRules, type Tamper } from './forged-log.ts';

type Change = readonly [description: string, value: unknown];

function* stretchesOf(list: readonly unknown[]): Generator<Change> {
  for (let from = 0; from < list.length; from++)
    for (let to = from + 1; to <= list.length; to++) {
      const stretch = list.slice(from, to);
      const rest = list.toSpliced(from, to - from);
      const name = `${from} to ${to}`;
      yield [`${name} removed`, rest];
      yield [`${name} repeated`, list.toSpliced(to, 0, ...stretch)];
      if (to < list.length) yield [`${name} moved`, rest.toSpliced(from + 1, 0, ...stretch)];
    }
}

/** Yields every change of one member or stretch, at any depth. It looks into envelopes too. */
function* changesOf(value: unknown): Generator<Change> {
  if (typeof value === 'number')
    for (const other of [0, value - 1, value + 1, 1e6]) yield [`= ${other}`, other];
  else if (typeof value === 'boolean') yield ['negated', !value];
  else if (typeof value === 'string' && value.startsWith('{"account"'))
    for (const [name, other] of changesOf(JSON.parse(value))) yield [name, JSON.stringify(other)];
  else if (typeof value === 'string') {
    const at = value.length >> 1;
    yield ['changed', value.slice(0, at) + (value[at] === '2' ? '3' : '2') + value.slice(at + 1)];
  } else if (Array.isArray(value)) {
    yield* stretchesOf(value);
    for (const [i, item] of value.entries())
      for (const [name, other] of changesOf(item)) yield [`${i} ${name}`, value.with(i, other)];
  } else
    for (const [key, member] of Object.entries(value ?? {})) {
      const { [key]: _, ...rest } = Object(value);
      yield [`${key} removed`, rest];
      for (const [name, other] of changesOf(member))
        yield [`${key} ${name}`, { ...Object(value), [key]: other }];
    }
}

/**
 * Yields the evidence without each stretch of its entries, and with each excuse that a head can give for
 * that.
 */
function* excusesFor(records: readonly unknown[]): Generator<Change> {
  const { From: _, ...head } = records[0] as EvidenceHeader;
  for (let from = 1; from < records.length - 1; from++)
    for (let to = from + 1; to < records.length; to++) {
      const rest = records.toSpliced(from, to - from).slice(1);
      for (const excuse of [{ First: 1e6 }, { First: 1e6, From: 0 }, { From: 1e6 }])
        yield [`${from} to ${to} removed, ${JSON.stringify(excuse)}`, [{ ...head, ...excuse }, ...rest]];
    }
}

/** The saved note and digest are left out, because each live check has its own nonce. */
const reportOf = ({ saved, ...report }: Verified) => ({ ...report, replay: saved.replay, key: saved.key });

async function requireNoticed(description: string, check: Promise<Verified>, truth: Verified): Promise<void> {
  const found = await check.catch((error: unknown) => {
    // An export for another saved checkpoint cannot be checked, and the command exits with 1.
    if (!(error instanceof TlogError)) assert.match(String(error), /no proof for the saved/, description);
  });
  if (found && found.incomplete.length === 0) assert.deepEqual(reportOf(found), reportOf(truth), description);
}

const ORDER = {
  action: 'disclose',
  operation: 'ProduceOrder',
  input: { OrderId: 'one', AccountId: ACCOUNT },
} as const;
const log = new ForgedLog().write('CreateAccount').run(firstRules());
const { saved } = await log.check();
log
  .run(approvalBy(['ana', 'ben', 'dee'], ORDER))
  .digest()
  .write('OrderItemDisclosed', { orderId: 'one' });
// Retention has removed the first entry of a digest, and nothing proves the second.
const expired = new ForgedLog().write('CreateAccount').digest().call('Encrypt').expire().call('Encrypt');
expired.digest().call('Decrypt').digest();

for (const [name, source, state, onlyNew] of [
  ['a whole log', log, undefined, false],
  ['the entries since the last check', log, saved, true],
  ['a log whose beginning has expired', expired, undefined, false],
] as const) {
  test(`no change of an export of ${name} goes unnoticed`, async () => {
    const records = await Array.fromAsync(source.copy().evidence(state, onlyNew));
    const truth = await checkRecords(records, { saved: state });
    assert.deepEqual(truth.incomplete, []);
    const changes = [...changesOf(records), ...excusesFor(records)];
    assert.ok(changes.length > 200);
    for (const [description, changed] of changes)
      await requireNoticed(description, checkRecords(changed as unknown[], { saved: state }), truth);
  });

  test(`no change of the answers about ${name} goes unnoticed`, async () => {
    const counts: number[] = [];
    const truth = await source.copy().check(state, onlyNew, (reply) => {
      counts.push([...changesOf(reply)].length);
      return reply;
    });
    assert.ok(counts.length >= 6 && truth.incomplete.length === 0);
    for (const [call, count] of counts.entries())
      for (let i = 0; i < count; i++) {
        let calls = 0;
        const proxy: Tamper = (reply) =>
          calls++ === call ? changesOf(reply).drop(i).next().value?.[1] : reply;
        await requireNoticed(
          `change ${i} of call ${call}`,
          source.copy().check(state, onlyNew, proxy),
          truth,
        );
      }
  });
}

test('no excuse hides entries of the recorded export', async () => {
  const records = await Array.fromAsync(
    readEvidence(join(import.meta.dirname, '../vectors/log-export.jsonl')),
  );
  const truth = await checkRecords(records);
  const [head, ...rest] = records as [EvidenceHeader, ...Entry[]];
  const starts = rest.flatMap(({ Envelope }, i) => (Envelope?.includes('"AccountDigest"') ? [i] : []));
  for (const [i, start] of starts.slice(0, -1).entries()) {
    const next = starts[i + 1] ?? 0;
    const check = (entries: readonly Entry[]) => checkRecords([{ ...head, From: 1e6 }, ...entries]);
    const emptied = check(rest.toSpliced(start + 1, next - start - 1));
    if (i > 0) await assert.rejects(emptied, /but the server gave 0/);
    else await requireNoticed('the first digest has no entries', emptied, truth);
    await requireNoticed(`the first ${i + 1} digests are missing`, check(rest.slice(next)), truth);
  }
});
