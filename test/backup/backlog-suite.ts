/**
 * The acceptance suite of `Backlog`: what callers see of a backup, on every store. The tracker, the store and
 * the writer are real. The repository is in memory, and the journal is empty.
 */

import assert from 'node:assert/strict';
import { type TestContext, test } from 'node:test';
import { backupSubsystem } from '../../src/backup/index.ts';
import type { UnguardedAccess } from '../../src/backup/repository/removals.ts';
import type { Backlog } from '../../src/backup/write/backlog.ts';
import { CommitTracker } from '../../src/backup/write/commit-tracker.ts';
import { JsonLog } from '../../src/base/log.ts';
import { CallProcess } from '../../src/base/processes/call-process.ts';
import type { PipelineCall } from '../../src/platform/api/call.ts';
import type { Store } from '../../src/platform/database/contract.ts';
import { Leadership } from '../../src/platform/database/leader.ts';
import { openRows } from '../../src/platform/database/rows.ts';
import type { RowAuthenticator } from '../../src/platform/database/rows-contract.ts';
import { type Table, untypedTable } from '../../src/platform/database/table.ts';
import { temporaryFolder } from '../platform/audit/sample.ts';
import type { OpenStore } from '../platform/database/fixtures.ts';
import { HmacAuthenticator } from '../platform/database/hmac-authenticator.ts';
import { waitFor } from '../support/polling.ts';
import { decryptArchive } from './clear-text.ts';
import { cipher, memoryServer } from './in-memory.ts';

const materials = { ...untypedTable('material'), backup: 'sync' } as const;
const grants = { ...untypedTable('grant'), backup: 'sync' } as const;
const allTables = [materials, grants, ...backupSubsystem.tables] as readonly Table<object>[];
const tables = {
  allTables,
  tableNamed: (name: string) => allTables.find((table) => table.name === name) ?? untypedTable(name),
};
const hmac = new HmacAuthenticator();
/** A recovery point needs a MAC of 33 bytes, as an engine makes it. */
const authenticator: RowAuthenticator = {
  authenticate: async (rows) => (await hmac.authenticate(rows)).map((mac) => Buffer.of(1, ...mac)),
  verify: (rows) => hmac.verify(rows.map((row) => ({ ...row, mac: row.mac.subarray(1) }))),
};
const REFUSED = /New key material is refused/;

export function backlogSuite(
  name: string,
  open: () => Promise<OpenStore>,
  openBacklog: (store: Store, data: string) => Backlog,
): void {
  async function setUp(t: TestContext) {
    const closing = new AsyncDisposableStack();
    t.after(() => closing.disposeAsync());
    const { store } = closing.adopt(await open(), ({ destroy }) => destroy());
    const data = await temporaryFolder(t);
    const lines: string[] = [];
    const log = new JsonLog('error', (line) => void lines.push(line));
    const { unguarded, files, source, parts } = memoryServer();
    /** `failing` names the calls to the repository that fail. */
    const state = { failing: [] as string[], refusesInOutage: true };
    t.mock.method(
      CallProcess.prototype,
      'call',
      async (call: Exclude<keyof UnguardedAccess, 'cipher'>, args: unknown[]) => {
        if (state.failing.includes(call)) throw new Error('the disk is gone');
        return Reflect.apply(unguarded[call], undefined, args);
      },
    );

    /** Starts an API process that has no repository until `startBackup`. */
    async function startApiProcess() {
      const commits = new CommitTracker(openBacklog(store, data), tables, () => state.refusesInOutage);
      const rows = await openRows(commits.store, authenticator);
      return {
        commits,
        rows,
        async startBackup() {
          const readSnapshot = async () => ({
            ...(await source.readSnapshot()),
            readSnapshot: await store.readSnapshot(),
          });
          const backup = await commits.createBackup({
            ...parts,
            source: { ...source, ...tables, store, authenticator, readSnapshot },
            rows,
            log,
            leader: Leadership.sole(),
            behind: assert.fail,
            isDiskNearlyFull: () => false,
            isClosed: () => false,
            captureEveryMs: () => 300_000,
          });
          closing.defer(() => backup.stop());
          await backup.start();
          await backup.save();
          return backup;
        },
        /** Commits a row, and waits as the pipeline does before it answers. */
        async create(table: Table<object>, id: string) {
          const change = table.insert(`a/r/k/${id}`, {});
          await rows.commit(change);
          await commits.beforeAnswer({ change, record: { uses: [] } } as unknown as PipelineCall);
        },
        /** Waits like a call that commits nothing. */
        use: (materialId: string, readOnly = true) =>
          commits.beforeAnswer({
            bound: { operation: { readOnly } },
            record: { uses: [{ keyArn: 'arn:aws:kms:r:a:key/k', materialId }] },
          } as unknown as PipelineCall),
      };
    }
    const isInRepository = (id: string) =>
      [...files].some(
        ([file, bytes]) =>
          /^(?:points|snapshots)\//.test(file) && decryptArchive(cipher, file, bytes).includes(`a/r/k/${id}`),
      );
    return { ...(await startApiProcess()), startApiProcess, store, state, lines, isInRepository };
  }

  test(`${name}: a key or a right is acknowledged only once the repository has it`, async (t) => {
    const { create, use, startBackup, commits, isInRepository } = await setUp(t);
    // Without a repository there is nothing to wait for.
    await create(materials, 'earlier');
    await startBackup();
    for (const table of [materials, grants]) {
      await create(table, table.name);
      assert.ok(isInRepository(table.name));
    }
    assert.equal(commits.withheldMaterial(), undefined);
    assert.equal(use('material'), undefined);
  });

  test(`${name}: in an outage no key is stored unless that is allowed, and rights still change`, async (t) => {
    const { create, use, startBackup, store, state } = await setUp(t);
    await startBackup();
    state.failing = ['append', 'probe'];
    await create(grants, 'right');
    await assert.rejects(create(materials, 'refused'), REFUSED);
    assert.equal(await store.count(materials.name, ''), 0);
    state.refusesInOutage = false;
    await create(materials, 'allowed');
    await use('allowed');
  });

  test(`${name}: the quietest log names a change without a backup, and a call that only confirms it`, async (t) => {
    const { create, use, startBackup, state, lines } = await setUp(t);
    const logged = () => lines.filter((line) => line.includes('acknowledged without a backup')).length;
    await startBackup();
    await create(grants, 'saved');
    state.failing = ['append', 'probe'];
    await create(grants, 'unsaved');
    assert.equal(logged(), 1);
    await use('any');
    await use('any', false);
    assert.equal(logged(), 2);
  });

  test(`${name}: a key that missed the repository is unusable until a recovery point has it, even after a restart`, async (t) => {
    const { create, startBackup, startApiProcess, state, isInRepository } = await setUp(t);
    const backup = await startBackup();
    await create(materials, 'old');
    state.failing = ['append'];
    await assert.rejects(create(materials, 'new'), REFUSED);
    await backup.stop();

    const next = await startApiProcess();
    await next.startBackup();
    await next.use('old');
    await assert.rejects(async () => next.use('new'), REFUSED);
    assert.ok(next.commits.withheldMaterial()?.has('a/r/k/new'));
    state.failing = [];
    await waitFor(
      'the withheld material to be released',
      async () => next.commits.withheldMaterial() === undefined,
    );
    assert.ok(isInRepository('new'));
    await next.use('new');
  });
}
