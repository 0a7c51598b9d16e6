/** The checks that keep a recovery from doing harm, each without a server or a database. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { type TestContext, test } from 'node:test';
import { carryOut } from '../../src/backup/recover/choose.ts';
import { type ReconcilerParts, rollPartsFor } from '../../src/backup/recover/newest-point.ts';
import { noteGap, readPendingGap } from '../../src/backup/recover/pending-gap.ts';
import { Reconciler, type Testimony } from '../../src/backup/recover/reconciler.ts';
import {
  claimRepository,
  findMissed,
  mayLeave,
  type RollParts,
} from '../../src/backup/recover/roll-forward.ts';
import type { StoredState } from '../../src/backup/recover/stored-state.ts';
import { ArchiveWriter, openPoint } from '../../src/backup/repository/archive.ts';
import { pointName } from '../../src/backup/repository/repository.ts';
import { HOME_REGION } from '../../src/core/ids.ts';
import { listGaps, recordGap } from '../../src/log/history/gaps.ts';
import { placeOperatorSocket } from '../../src/operator/socket.ts';
import { createEncoder } from '../../src/platform/audit/event.ts';
import { consoleKeyTable } from '../../src/platform/auth/console-sessions.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import { untypedTable } from '../../src/platform/database/table.ts';
import { choicePath, pendingRestorePath } from '../../src/platform/files/data-files.ts';
import { NODE, temporaryFolder } from '../audit/sample.ts';
import { setUp } from '../backup/fixture.ts';
import { lockholm } from '../support/command-line.ts';
import { journalAuthenticator as authenticator } from '../support/journal.ts';

/** Returns a repository with three points, and a database that has only the first. */
async function fallBehind(t: TestContext) {
  const { source, folder, file, open, change } = await setUp(t);
  const { save } = await open();
  for (const _ of [1, 2, 3]) await change().then(() => save(false));
  const point = (number: number) => openPoint(folder, pointName(number));
  const { position, schema } = (await point(1)).summary;
  const roll = {
    inside: { head: { position, schema }, query: async () => [] },
    journal: { first: 0, unnumbered: [], read: (index: number) => source.journal.read(index) },
    repository: folder,
    newest: await point(3),
    source,
  } as unknown as RollParts;
  return { roll, point, file };
}

test('only an unbroken chain of points with the same schema is rolled forward', async (t) => {
  const { roll, point, file } = await fallBehind(t);
  assert.deepEqual(
    (await findMissed(roll)).points.map(({ summary }) => summary.number),
    [2, 3],
  );
  const inside = { ...roll.inside, head: { ...roll.inside.head, schema: 1 } };
  await assert.rejects(findMissed({ ...roll, inside }), /does not continue/);

  const { name, summary } = await point(2);
  await rm(file(name));
  await new ArchiveWriter(roll.repository, name).publish(
    { ...summary, id: 'of a copy' },
    roll.source.authenticator,
  );
  await assert.rejects(findMissed(roll), /was replaced/);
});

test('of two databases only one claims the repository, and the other cannot leave that claim behind', async (t) => {
  const { roll, point } = await fallBehind(t);
  assert.equal(await mayLeave(roll, await findMissed(roll)), true);
  await claimRepository(roll);
  const claimed = { ...roll, newest: await point(4) };
  await assert.rejects(claimRepository(roll), /written by another process/);
  assert.equal((await point(4)).hash, claimed.newest.hash);
  assert.equal(await mayLeave(claimed, await findMissed(claimed)), false);
});

test('a point that is forged, exchanged or of another timeline is not rolled to, and a drill never rolls', async (t) => {
  const { repository: files, source, newest } = (await fallBehind(t)).roll;
  const parts = { repository: { files } } as ReconcilerParts;
  const rolls = async (state: object, point = newest) =>
    (await rollPartsFor(parts, { source, ...state } as StoredState, point)) !== undefined;
  assert.equal(await rolls({}), true);
  assert.equal(await rolls({ source: { ...source, authenticator } }), false);
  assert.equal(await rolls({}, { ...newest, hash: 'another' }), false);
  assert.equal(await rolls({ restore: { id: 'later', promoted: 'up-to-date' } }), false);
  assert.equal(await rolls({ restore: { id: '', promoted: 'no' } }), false);
});

/** Returns the parts for a database that has nothing but its head. */
function emptyDatabase(isOpen: boolean): ReconcilerParts {
  const query = async (sql: string) => (sql.includes('"isOpen"') ? [{ id: 'this', isOpen }] : []);
  const database = {
    query,
    begin: async () => ({ query, rollback: async () => undefined }),
    transaction: (work: (inside: object) => unknown) => work({ query }),
  };
  return { database } as unknown as ReconcilerParts;
}

test('an emptied database holds a node that has used it, but not one whose folder is from elsewhere', async () => {
  for (const isOpen of [true, false]) {
    const outcome = async (id: string, wasServing: boolean) => {
      const own = { wasServing, history: { log: 'log', commit: { id } } } as Testimony;
      return (await new Reconciler(emptyDatabase(isOpen), own).attempt()).is;
    };
    assert.equal(await outcome('this', false), 'held');
    assert.equal(await outcome('another', true), 'held');
    assert.equal(await outcome('another', false), 'open');
  }
});

test('a choice outlasts an outage, and one that is impossible is dropped without a restore', async (t) => {
  const data = await temporaryFolder(t);
  const choice = { id: 'choice', way: 'keep' } as const;
  await writeFile(choicePath(data), JSON.stringify(choice));
  const away = { database: { transaction: () => Promise.reject(new Error('outage')) } };
  await assert.rejects(carryOut(choice, data, away as unknown as ReconcilerParts), /outage/);
  assert.ok(existsSync(choicePath(data)));
  await assert.rejects(carryOut(choice, data, emptyDatabase(true)), /nothing to recover/);
  assert.ok(!existsSync(choicePath(data)) && !existsSync(pendingRestorePath(data)));
});

const GAP = { number: 1, from: 1000, to: 2000, isRolledForward: false };

test('a writer of the database cannot change a pending gap', async () => {
  let stored = {};
  async function query(_sql: string, [text]: [string]) {
    stored = JSON.parse(text);
  }
  await noteGap({ inside: { query }, gaps: [], parts: { authenticator } } as unknown as StoredState, GAP);
  const read = (change: object) =>
    readPendingGap({ head: { gap: { ...stored, ...change } } } as StoredState['inside'], authenticator);
  assert.deepEqual(await read({}), GAP);
  for (const change of [{ number: 2 }, { from: 0 }, { to: 3000 }, { leaves: 'point' }, { mac: '' }])
    assert.equal(await read(change), null);
});

test('a gap ends all console sessions, and is recorded again only if it has grown', async (t) => {
  const { store, journal, clock } = (await setUp(t)).source;
  const rows = await openRows(store, authenticator);
  const events = { journal, clock, encodeEvent: createEncoder(NODE), region: HOME_REGION };
  await rows.commit(untypedTable(consoleKeyTable.name).insert('session', {}));
  const wider = { ...GAP, to: 3000 };
  for (const gap of [GAP, GAP, wider, GAP]) await recordGap(gap, { query: async () => [] }, rows, events);
  assert.deepEqual([await listGaps(rows), journal.size], [[wider], 2]);
  assert.equal(await rows.get(consoleKeyTable, 'session'), undefined);
});

test('lockholm recover offers a new log for a damaged one, but not for an outage', async (t) => {
  const data = await temporaryFolder(t);
  let code = 'CheckpointFailedException';
  const server = createServer(({ url }, response) => {
    const answer = { code, Count: 0, Rows: [], Problems: [{ Kind: 'CheckpointFailing' }] };
    response.writeHead(url === '/CreateCheckpoint' ? 400 : 200).end(JSON.stringify(answer));
  });
  await using closing = new AsyncDisposableStack();
  closing.defer(await placeOperatorSocket(data, (path) => once(server.listen({ path }), 'listening')));
  closing.use(server);
  assert.match((await lockholm(['recover', '--data', data])).stdout, /This ends the log/);
  code = 'CheckpointDelayedException';
  assert.match((await lockholm(['recover', '--data', data])).stdout, /nothing to recover/);
});
