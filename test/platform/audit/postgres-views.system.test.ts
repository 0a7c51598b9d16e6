import assert from 'node:assert/strict';
import { after, it, type TestContext } from 'node:test';
import { DAY_MS } from '../../../src/base/clock.ts';
import { newUuid } from '../../../src/base/crypto/random-uuid.ts';
import type { EventFacts } from '../../../src/platform/audit/contract.ts';
import { createEncoder } from '../../../src/platform/audit/event.ts';
import { Snapshots } from '../../../src/platform/audit/follower/snapshots.ts';
import { lockholmEvent } from '../../../src/platform/audit/lockholm-event.ts';
import { openAudit } from '../../../src/platform/audit/open-audit.ts';
import { ISSUED, UNKNOWN_HOLDER } from '../../../src/platform/audit/views/deliveries.ts';
import { Leadership } from '../../../src/platform/database/leader.ts';
import { waitFor } from '../../support/polling.ts';
import { startPostgres } from '../../support/postgres.ts';
import { requirePrograms } from '../../support/programs.ts';
import { authenticator, emptyDatabase, home } from './postgres.ts';
import { ACCOUNT, caller, facts, keyArn, material } from './sample.ts';

await requirePrograms('postgres');
const postgres = await startPostgres();
after(() => postgres.destroy());
const url = await postgres.createDatabase();

async function cluster(t: TestContext) {
  const { store, database, clock, closing, create } = await emptyDatabase(t, url);
  const retention: { days?: number } = {};
  async function node(name: string) {
    const journal = create(name);
    const encodeEvent = createEncoder(name);
    const leader = new Leadership();
    const parts = { journal, encodeEvent, leader, store, home, clock, tickMs: 2, report: () => undefined };
    const audit = openAudit({
      ...parts,
      node: name,
      retentionDays: () => retention.days,
    });
    await audit.begin(authenticator);
    closing.defer(() => audit.finish().then(() => journal.close()));
    closing.defer(audit.lead());
    const use = async (changes: Partial<EventFacts> = {}) => {
      const uses = [{ keyArn: keyArn(), materialId: material(), session: 'engine', counter: 0 }];
      const next = facts({ name: 'Decrypt', time: ++clock.time, uses, ...changes });
      await journal.append(encodeEvent(next));
      return next;
    };
    const lead = () =>
      leader.begin({ get: async () => undefined }, { table: 'setting', id: 'term', version: 0 });
    return { audit, journal, use, lead, leader };
  }
  const a = await node('a');
  const b = await node('b');
  const snapshots = new Snapshots({ store, authenticator, name: 'views' });
  const stored = () =>
    waitFor('a snapshot of the whole journal', async () => {
      await a.journal.catchUp();
      return (await snapshots.load()).index === a.journal.size;
    });
  return { a, b, retention, database, clock, stored };
}

it('every node counts each use at once and exactly once, with no leader and with changing ones', async (t) => {
  const { a, b, stored } = await cluster(t);
  for (let round = 1; round <= 40; round += 1) {
    if (round === 5 || round === 30) a.lead();
    if (round === 15) await a.leader.end().then(b.lead);
    if (round === 25) await b.leader.end();
    if (round === 10 || round === 20) await stored();
    const [writer, reader] = round % 2 ? [a, b] : [b, a];
    const { id, time } = await writer.use();
    assert.equal((await reader.audit.lastUsage(keyArn())).last?.eventId, id);
    assert.equal((await reader.audit.keyOutputs(keyArn())).plaintexts.get(caller.arn), round);
    assert.equal((await reader.audit.accessKeyUse(caller.accessKeyId ?? ''))?.time, time);
    assert((await reader.audit.deliveries(keyArn())).some(({ lastRead }) => lastRead === time));
  }
});

it('a removed batch is a gap for the custody report, and a forged row is rebuilt', async (t) => {
  const { a, b, database, stored } = await cluster(t);
  await database.query(`CREATE FUNCTION lockholm.lose() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NULL; END';
    CREATE TRIGGER lose BEFORE INSERT ON lockholm.log_batch FOR EACH ROW EXECUTE FUNCTION lockholm.lose()`);
  await b.use();
  await database.query('DROP TRIGGER lose ON lockholm.log_batch');
  const { id } = await b.use();
  assert.deepEqual(
    (await a.audit.deliveries(ISSUED)).map(({ holder }) => holder),
    [UNKNOWN_HOLDER],
  );
  a.lead();
  await stored();
  // A leader could repair the page before the other node meets it.
  await a.leader.end();
  await database.query("UPDATE lockholm.stored_row SET content = '[]' WHERE id LIKE 'views/page/%'");
  await assert.rejects(b.audit.lastUsage(keyArn()), { name: 'RowError' });
  a.lead();
  await waitFor(
    'the last usage on the other node',
    async () => (await b.audit.lastUsage(keyArn()).catch(() => undefined))?.last?.eventId === id,
  );
});

it("a node finds another's refusals, but not those that reveal a foreign key", async (t) => {
  const { a, b, clock } = await cluster(t);
  const refuse = (resource: string) =>
    a.use({
      requestId: newUuid(clock.now()),
      uses: [],
      errorCode: 'Denied',
      decision: { action: 'kms:Decrypt', resource, missing: ['resource'], statements: [] },
    });
  const own = await refuse(keyArn());
  const foreign = await refuse(keyArn().replace(ACCOUNT, '444455556666'));
  assert.equal((await b.audit.refusals.find(ACCOUNT, own.requestId))?.envelope.id, own.id);
  assert.equal(await b.audit.refusals.find('444455556666', own.requestId), undefined);
  assert.equal(await b.audit.refusals.find(ACCOUNT, foreign.requestId), undefined);
});

it('retention waits while it is paused, and views and declarations outlive it', async (t) => {
  const { a, b, retention, clock, stored } = await cluster(t);
  const declared = lockholmEvent('DeclarationsChanged', home, clock.now(), {});
  await a.journal.append(a.audit.encodeEvent(declared));
  assert.deepEqual(await b.audit.declarations(), [{ id: declared.id, time: declared.time }]);
  a.journal.keepFrom(Number.POSITIVE_INFINITY);
  a.lead();
  for (let day = 0; day < 3; day += 1, clock.time += 2 * DAY_MS) await b.use().then(stored);
  assert.equal(a.journal.first, 0);
  retention.days = 1;
  await waitFor('the first entries of the journal to expire', async () => a.journal.first > 0);
  assert.deepEqual(await b.audit.declarations(), [{ id: declared.id, time: declared.time }]);
  assert.equal((await b.audit.keyOutputs(keyArn())).plaintexts.get(caller.arn), 3);
  assert.deepEqual(await b.audit.deliveries(ISSUED), []);
});
