/** The checks that keep a recovery from doing harm, each without a server or a database. */
import assert from 'node:assert/strict';
import { once } from 'node:events';
import { existsSync } from 'node:fs';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { createServer } from 'node:http';
import { dirname, join } from 'node:path';
import { type TestContext, test } from 'node:test';
import { listGaps, recordGap } from '../../src/audit-tree/history/gaps.ts';
import { BackupError } from '../../src/backup/errors.ts';
import { ArchiveWriter, openRecoveryPoint } from '../../src/backup/repository/archive.ts';
import { pointName } from '../../src/backup/repository/repository.ts';
import { readPendingRestore } from '../../src/backup/restore/pending-restore.ts';
import { isInRecoveryMode, isReplacing, readyPath } from '../../src/backup/restore/recovery-files.ts';
import { replaceData } from '../../src/backup/restore/replace-data.ts';
import { syncTree } from '../../src/backup/restore/target-files.ts';
import {
  acceptRolledBackData,
  refuseInRecoveryMode,
  storeRecoveryMode,
} from '../../src/backup/stored-recovery-mode.ts';
import { claimRepository } from '../../src/backup/write/claim.ts';
import { pendingRestorePath, recoveryChoicePath } from '../../src/base/files/data-files.ts';
import { HOME_REGION } from '../../src/base/ids.ts';
import { placeOperatorSocket } from '../../src/operator/socket.ts';
import { createEncoder } from '../../src/platform/audit/event.ts';
import { ROWS_CHANGED } from '../../src/platform/audit/fresh-rows/entries.ts';
import { snapshotLog } from '../../src/platform/audit/journal/transfer.ts';
import { consoleKeyTable } from '../../src/platform/auth/console-sessions.ts';
import { StoreError } from '../../src/platform/database/contract.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import { untypedTable } from '../../src/platform/database/table.ts';
import { applyRecoveryChoice } from '../../src/recovery/apply-choice.ts';
import { type ReconcilerParts, rollPartsFor } from '../../src/recovery/newest-point.ts';
import { noteGap, readPendingGap } from '../../src/recovery/pending-gap.ts';
import { type NodeReport, Reconciler } from '../../src/recovery/reconciler.ts';
import {
  applyPoints,
  canSkipPoints,
  DivergedError,
  findMissed,
  type RollParts,
} from '../../src/recovery/roll-forward.ts';
import type { StoredState } from '../../src/recovery/stored-state.ts';
import { setUp } from '../backup/fixture.ts';
import { event, NODE, temporaryFolder } from '../platform/audit/sample.ts';
import { lockholm } from '../support/command-line.ts';
import { journalAuthenticator as authenticator, type TestJournal } from '../support/journal.ts';
import { createVolatileFolder } from '../support/power-cut.ts';

/** Returns a repository with three recovery points, and a database that has only the first. */
async function fallBehind(t: TestContext) {
  const { source, folder, file, open, change } = await setUp(t);
  const { save } = await open();
  await change().then(() => save(false));
  const journal = await snapshotLog({ store: (source.journal as TestJournal).store, authenticator });
  for (const _ of [2, 3]) await change().then(() => save(false));
  const point = (number: number) => openRecoveryPoint(folder, pointName(number));
  const { position, schema } = (await point(1)).summary;
  const roll = {
    inside: { head: { position, schema, pruned: '0' }, query: async () => [] },
    journal,
    tables: source,
    log: { store: { extend: async () => true }, authenticator },
    repository: folder,
    newest: await point(3),
    source,
  } as unknown as RollParts;
  return { roll, point, file, source, save };
}

test('only an unbroken chain of recovery points with the same schema is rolled forward', async (t) => {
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

test('recovery points are applied only if they are whole, and the database has nothing that they lack', async (t) => {
  const { roll } = await fallBehind(t);
  const { inside, journal, log } = roll;
  const missed = await findMissed(roll);
  const apply = (change: object, points = missed.points) =>
    applyPoints({ ...roll, ...change }, { ...missed, points });
  await apply({ journal: { ...journal, unnumbered: [event()] } });
  const decision = event({ name: ROWS_CHANGED, type: 'LockholmEvent' });
  for (const [what, change] of Object.entries({
    'another row': { inside: { ...inside, query: async () => [{ key: 'note b' }] } },
    'a pruned feed': { inside: { ...inside, head: { ...inside.head, pruned: '1000' } } },
    'another entry': { journal: { ...journal, size: 2, read: () => [{ index: 1, id: 'another' }] } },
    'a decision without an index': { journal: { ...journal, unnumbered: [decision] } },
  }))
    await assert.rejects(apply(change), DivergedError, what);
  await assert.rejects(apply({ journal: { ...journal, size: 2 } }, []), DivergedError);
  await assert.rejects(apply({}, missed.points.slice(1)), /lacks entries/);
  await assert.rejects(
    apply({ log: { ...log, store: { extend: async () => false } } }),
    /another process is writing/,
  );
});

test('a recovery point is not skipped if the database lacks one of its changes to keys or permissions', async (t) => {
  const { roll, point, source, save } = await fallBehind(t);
  await source.journal.append(event({ name: ROWS_CHANGED, type: 'LockholmEvent' }));
  await save(false);
  const later = { ...roll, newest: await point(4) };
  assert.equal(await canSkipPoints(later, await findMissed(later)), false);
});

test('only one of two databases can claim the repository, and the other cannot skip that claim', async (t) => {
  const { roll, point } = await fallBehind(t);
  assert.equal(await canSkipPoints(roll, await findMissed(roll)), true);
  await claimRepository(roll);
  const claimed = { ...roll, newest: await point(4) };
  await assert.rejects(claimRepository(roll), /written by another process/);
  assert.equal((await point(4)).hash, claimed.newest.hash);
  assert.equal(await canSkipPoints(claimed, await findMissed(claimed)), false);
});

test('a database is not rolled forward to a forged, swapped or foreign recovery point, or if it is a drill', async (t) => {
  const { repository: files, source, newest } = (await fallBehind(t)).roll;
  const parts = { repository: { files } } as ReconcilerParts;
  const rolls = async (state: object, point = newest) =>
    (await rollPartsFor(parts, { source, ...state } as StoredState, point)) !== undefined;
  assert.equal(await rolls({}), true);
  assert.equal(await rolls({ source: { ...source, authenticator } }), false);
  assert.equal(await rolls({}, { ...newest, hash: 'another' }), false);
  assert.equal(await rolls({ restore: { id: 'later', promoted: 'up-to-date' } }), false);
  assert.equal(await rolls({ restore: { id: '', promoted: 'no' } }), false);
  const away = { verify: () => Promise.reject(new StoreError('unavailable', 'outage')) };
  await assert.rejects(rolls({ source: { ...source, authenticator: away } }), /outage/);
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
      const own = { wasServing, history: { log: 'log', commit: { id } } } as NodeReport;
      return (await new Reconciler(emptyDatabase(isOpen), own).attempt()).is;
    };
    assert.equal(await outcome('this', false), 'recovery-mode');
    assert.equal(await outcome('another', true), 'recovery-mode');
    assert.equal(await outcome('another', false), 'open');
  }
});

test('a recovery resumes after an outage, and an impossible one is dropped without a restore', async (t) => {
  const data = await temporaryFolder(t);
  const choice = { id: 'choice', way: 'keep' } as const;
  await writeFile(recoveryChoicePath(data), JSON.stringify(choice));
  const away = { database: { transaction: () => Promise.reject(new Error('outage')) } };
  await assert.rejects(applyRecoveryChoice(choice, data, away as unknown as ReconcilerParts), /outage/);
  assert.ok(existsSync(recoveryChoicePath(data)));
  await assert.rejects(applyRecoveryChoice(choice, data, emptyDatabase(true)), /nothing to recover/);
  assert.ok(!existsSync(recoveryChoicePath(data)) && !existsSync(pendingRestorePath(data)));
});

test('recovery mode survives a power cut, and keeps the time of the state that was found first', async (t) => {
  const { folder, cutPower } = await createVolatileFolder(t);
  for (const time of [1000, 2000]) storeRecoveryMode(folder, time, null);
  assert.ok(isInRecoveryMode(cutPower()));
  await acceptRolledBackData(folder);
  assert.equal((await readPendingRestore(folder))?.time, 1000);
});

test('a server in recovery mode is always refused, and the error names the recovery point to roll to if there is one', async () => {
  await assert.rejects(refuseInRecoveryMode(Promise.resolve()), /was found behind/);
  await assert.rejects(refuseInRecoveryMode(Promise.reject(new Error('outage'))), /was found behind/);
  await assert.rejects(refuseInRecoveryMode(Promise.reject(new BackupError('behind', 'point 3'))), /point 3/);
});

for (const when of ['during', 'after'])
  test(`a power cut ${when} the exchange of the data loses neither state`, async (t) => {
    const { folder, cutPower } = await createVolatileFolder(t);
    // A folder in the place of a file interrupts the exchange when the earlier state has been moved away.
    const obstacle = when === 'during' ? ['obstacle/file', 'recovering/ready/obstacle'] : [];
    for (const name of ['node', 'recovering/ready/node', ...obstacle]) {
      await mkdir(dirname(join(folder, name)), { recursive: true });
      await writeFile(join(folder, name), name);
    }
    await syncTree(folder);
    if (when === 'during') await assert.rejects(replaceData(folder), { code: 'EISDIR' });
    else await replaceData(folder);
    const left = cutPower();
    // With `ready`, the next start would move restored files over the earlier ones.
    assert.deepEqual([existsSync(readyPath(left)), isReplacing(left)], [false, when === 'during']);
    await rm(join(left, 'obstacle'), { recursive: true, force: true });
    await replaceData(left);
    assert.equal(await readFile(join(left, 'node'), 'utf8'), 'recovering/ready/node');
    assert.equal(await readFile(join(left, 'replaced/node'), 'utf8'), 'node');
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
    const nothing = { Count: 0, Rows: [], LostEntries: [], Damage: [] };
    const answer = { code, ...nothing, Problems: [{ Kind: 'CheckpointFailing' }] };
    response.writeHead(url === '/CreateCheckpoint' ? 400 : 200).end(JSON.stringify(answer));
  });
  await using closing = new AsyncDisposableStack();
  closing.defer(await placeOperatorSocket(data, (path) => once(server.listen({ path }), 'listening')));
  closing.use(server);
  assert.match((await lockholm(['recover', '--data', data])).stdout, /This ends the log/);
  code = 'CheckpointDelayedException';
  assert.match((await lockholm(['recover', '--data', data])).stdout, /nothing to recover/);
});
