/** The decisions at the gate, on a real PostgreSQL but without a server. */
import assert from 'node:assert/strict';
import { writeFile } from 'node:fs/promises';
import { after, type TestContext, test } from 'node:test';
import type { History } from '../../src/audit-tree/history/history.ts';
import type { PendingRestore } from '../../src/backup/restore/pending-restore.ts';
import { recoveryChoicePath } from '../../src/base/files/data-files.ts';
import { EngineError } from '../../src/keys/engine/protocol/messages.ts';
import { PostgresJournalStore } from '../../src/platform/audit/journal/postgres-store.ts';
import { RESTORE_ROW, restoreTable } from '../../src/platform/auth/suspension/restore-record.ts';
import type { Row } from '../../src/platform/database/contract.ts';
import { nodeTable } from '../../src/platform/database/nodes.ts';
import { parsePostgresUrl } from '../../src/platform/database/postgres/address.ts';
import { closeGate, enterGate, readGateHead } from '../../src/platform/database/postgres/gate.ts';
import { recordRestore, replaceRows } from '../../src/platform/database/postgres/loader.ts';
import { openPostgresStore } from '../../src/platform/database/postgres/store.ts';
import { encodeContent } from '../../src/platform/database/row-content.ts';
import { applyRecoveryChoice, openForRestore } from '../../src/recovery/apply-choice.ts';
import { findNewest, type ReconcilerParts } from '../../src/recovery/newest-point.ts';
import {
  FOREIGN_POINT,
  type NodeReport,
  Reconciler,
  recoveryModeForRepository,
} from '../../src/recovery/reconciler.ts';
import { encodeState } from '../../src/seal-rotation/domain-keys/state-row.ts';
import { folderByHand } from '../backup/made-by-hand.ts';
import { NODE } from '../platform/audit/sample.ts';
import { pauseAt, withFaults } from '../support/faults.ts';
import { journalAuthenticator, TestJournal } from '../support/journal.ts';
import { startPostgres } from '../support/postgres.ts';
import { requirePrograms } from '../support/programs.ts';

await requirePrograms('postgres');
const server = await startPostgres();
const postgres = await openPostgresStore(parsePostgresUrl(server.url));
const database = postgres.gate.connect();
after(() => Promise.all([database.close(), postgres.close()]).finally(server.destroy));
const journal = new TestJournal(new PostgresJournalStore(postgres), { node: NODE });
await journal.open(journalAuthenticator, NODE);
await journal.close();

const MAC = Buffer.alloc(33);
const FORGED = Buffer.from('forged');
const LOST_EVENT = { logged: { size: 100, event: 'lost' } };
const LOST_DECISION = { decided: { from: 0, event: 'lost' } } as Partial<History>;

const openGate = (): Promise<void> => enterGate(database, async () => undefined);
const put = (table: string, id: string, value: object, mac = MAC) =>
  replaceRows(database, [{ table, id, version: 1, content: encodeContent(value), mac }]);

/**
 * Returns a node that was serving, at an open gate. The database has the only recovery point of its
 * repository.
 */
async function atGate(t: TestContext) {
  await openGate();
  for (const table of ['report', 'restore', 'stored_row'])
    await database.query(`DELETE FROM lockholm.${table}`);
  await database.query('UPDATE lockholm.head SET gap = NULL');
  await replaceRows(database, [encodeState({ epoch: 1, blob: MAC }, 1)]);
  const head = await readGateHead(database);
  const { repository: files, point, folder } = await folderByHand(t);
  await point(1, { position: head.position });
  const engine = {
    loadDomain: async () => ({}),
    describeDomain: async () => ({ sealGeneration: 1 }),
    authenticateRows: async (rows: readonly Row[]) => ({ macs: rows.map(() => MAC) }),
    verifyRows: async (rows: readonly Row[]) => ({ valid: rows.map(({ mac }) => !FORGED.equals(mac)) }),
  };
  const warn = t.mock.fn();
  const parts = {
    postgres,
    database,
    engine: { call: (name: keyof typeof engine, { rows = [] }) => engine[name](rows) },
    tables: { allTables: [] },
    clock: { now: () => 0 },
    log: { warn },
    repository: { path: 'repo', files },
  } as unknown as ReconcilerParts;
  const seen = {
    log: 'log',
    earlier: [],
    gaps: 0,
    time: 0,
    commit: head,
    logged: { size: 0, event: '' },
    answered: { writer: NODE, batches: 0 },
  };
  return {
    head,
    parts,
    files,
    engine,
    warn,
    /** Adds a recovery point of this node that the database lacks, and closes the gate. */
    async fallBehind(changes = {}) {
      await point(2, {
        position: String(BigInt(head.position) + 1n),
        schema: head.schema,
        writer: NODE,
        ...changes,
      });
      await closeGate(database);
    },
    attempt({ lost = {}, own = {} as Partial<NodeReport>, repository = files, through = database } = {}) {
      const testimony = {
        node: NODE,
        nodes: [NODE],
        wasServing: true,
        history: { ...seen, ...lost },
        ...own,
      };
      return new Reconciler(
        { ...parts, database: through, repository: { path: 'repo', files: repository } },
        testimony,
      ).attempt();
    },
    async choose(way: 'keep' | 'forward') {
      await writeFile(recoveryChoicePath(folder), '');
      await applyRecoveryChoice({ id: 'choice', way }, folder, { ...parts, repository: undefined });
    },
  };
}

async function assertRecoveryMode(attempt: ReturnType<Reconciler['attempt']>, reason: RegExp): Promise<void> {
  const outcome = await attempt;
  assert.match(outcome.is === 'recovery-mode' ? outcome.recoveryMode.reason : outcome.is, reason);
  assert.equal((await readGateHead(database)).isOpen, false);
}

test('a node passes an open gate, unless another has yet to complete a restore', async (t) => {
  const { attempt, head } = await atGate(t);
  assert.deepEqual(await attempt(), { is: 'open', head, gap: null, isIntact: false });
  await recordRestore(database, 'restore');
  assert.deepEqual(await attempt(), { is: 'waiting' });
});

test('a late node closes the gate again if the database has lost a change to a key or a right', async (t) => {
  await assertRecoveryMode(
    (await atGate(t)).attempt({ lost: LOST_DECISION }),
    /lost changes to keys or permissions/,
  );
});

for (const wasServing of [true, false])
  test(`a late node records a gap if the database has lost events, and ${wasServing ? 'accepts the loss if it was serving' : 'does not accept the loss if it may be a copy'}`, async (t) => {
    const { attempt, head } = await atGate(t);
    const added = wasServing ? 1 : 0;
    assert.partialDeepStrictEqual(await attempt({ lost: LOST_EVENT, own: { wasServing } }), {
      is: 'open',
      head: { accepted: head.accepted + added, opening: head.opening + added },
      gap: { number: 1 },
    });
  });

test('if nothing is lost, the gate opens without a gap, and if all nodes confirm that, the repository is not read', async (t) => {
  const { attempt, files } = await atGate(t);
  const size = t.mock.method(files, 'size');
  await closeGate(database);
  assert.partialDeepStrictEqual(await attempt({ own: { isContinuedBy: async () => true } }), {
    is: 'open',
    isIntact: true,
  });
  assert.equal(size.mock.callCount(), 0);
  await closeGate(database);
  assert.partialDeepStrictEqual(await attempt(), { is: 'open', gap: null, isIntact: false });
});

test('a node retries if the gate opens before its report, even if events seem lost while others write', async (t) => {
  const { attempt } = await atGate(t);
  await closeGate(database);
  const { paused, reached, resume } = pauseAt(database, 'transaction');
  const attempted = attempt({ through: paused, lost: LOST_EVENT });
  const [outcome] = await Promise.all([attempted, reached.then(openGate).then(resume)]);
  assert.deepEqual(outcome, { is: 'waiting' });
});

for (const [what, interfere] of Object.entries({
  'the gate opens': openGate,
  'the database is emptied': async (): Promise<void> =>
    void (await database.query('DELETE FROM lockholm.stored_row')),
}))
  test(`a node retries if ${what} while it reads the repository`, async (t) => {
    const { attempt, files } = await atGate(t);
    await closeGate(database);
    const repository = withFaults(files, { list: (folder) => interfere().then(() => files.list(folder)) });
    assert.deepEqual(await attempt({ repository }), { is: 'waiting' });
  });

test('a recovery point that another node has found puts a node into recovery mode if its repository lacks the point', async (t) => {
  const { attempt } = await atGate(t);
  await recoveryModeForRepository(database, 2);
  await assertRecoveryMode(attempt(), /that this node cannot read/);
  await recoveryModeForRepository(database, FOREIGN_POINT);
  await assertRecoveryMode(attempt(), /a recovery point of another server/);
});

test('a database is rolled forward only by a node that was serving, and that can claim the repository', async (t) => {
  const { attempt, fallBehind, files } = await atGate(t);
  await fallBehind();
  for (const own of [{ wasServing: false }, { nodes: [] }])
    await assertRecoveryMode(attempt({ own }), /or is a copy/);
  await assertRecoveryMode(
    attempt({ repository: withFaults(files, { publish: async () => false }) }),
    /cannot be claimed/,
  );
  assert.partialDeepStrictEqual(await attempt(), { is: 'open', gap: { isRolledForward: true } });
});

test('a recovery point that cannot be applied is not skipped', async (t) => {
  const { attempt, fallBehind } = await atGate(t);
  await fallBehind({ journal: { size: 100 } });
  await assertRecoveryMode(attempt(), /cannot be rolled forward: .* lacks entries/);
});

test('a wrong seal, a failed engine or a forged row stops a node, but a later domain state in its engines does not', async (t) => {
  const { attempt, engine } = await atGate(t);
  engine.loadDomain = () => Promise.reject(new EngineError('wrong-token', 'refused'));
  await assert.rejects(attempt(), { code: 'wrong-seal' });
  engine.loadDomain = () => Promise.reject(new Error('it has exited'));
  await assert.rejects(attempt(), /it has exited/);
  engine.loadDomain = () => Promise.reject(new EngineError('stale-domain', 'older'));
  assert.equal((await attempt()).is, 'open');
  await put(restoreTable.name, RESTORE_ROW, { promoted: 'no' }, FORGED);
  await assert.rejects(attempt(), /is not authentic/);
});

test('a node without a repository does not warn that it cannot be read', async (t) => {
  const { parts, warn } = await atGate(t);
  assert.equal(await findNewest({ ...parts, repository: undefined }, false), undefined);
  assert.equal(warn.mock.callCount(), 0);
});

test('a recovery is refused if there is no point to roll to, if nodes are running, or if it was run before', async (t) => {
  const { choose } = await atGate(t);
  await assert.rejects(choose('forward'), /has no recovery point of this server/);
  await put(nodeTable.name, NODE, { seen: 0 });
  await assert.rejects(choose('keep'), /has running nodes/);
  await put(restoreTable.name, RESTORE_ROW, { id: 'choice' });
  await assert.rejects(choose('keep'), /carried out before/);
});

test('a pending restore opens the gate only until it is promoted', async (t) => {
  const { parts } = await atGate(t);
  for (const promoted of ['no', 'rolled-back']) {
    await put(restoreTable.name, RESTORE_ROW, { id: 'restore', promoted });
    await closeGate(database);
    await openForRestore({ id: 'restore' } as PendingRestore, parts);
    assert.equal((await readGateHead(database)).isOpen, promoted === 'no');
  }
});
