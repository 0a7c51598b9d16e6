/**
 * A seeded random walk through writes, revocations, losses, rollbacks, prunings and kills, with a model of the
 * server's state at each time that the repository must still have.
 */

import assert from 'node:assert/strict';
import { rm } from 'node:fs/promises';
import type { BackupDescription } from '../../src/backup/index.ts';
import { databasePath } from '../../src/base/files/data-files.ts';
import { FIRST_ACCOUNT } from '../../src/base/ids.ts';
import { keyTable } from '../../src/kms/model/key.ts';
import { scanAll } from '../../src/platform/database/scan-all.ts';
import { openUnverifiedRows } from '../../src/platform/database/sqlite/inspect.ts';
import { objectTable } from '../../src/s3/model/rows.ts';
import { succeeded } from '../support/any-service.ts';
import { seeded } from '../support/random.ts';
import type { Site } from './site.ts';

interface State {
  readonly objects: Map<string, string>;
  readonly keys: Map<string, { ciphertext: string; isEnabled: boolean }>;
}

interface Saved {
  readonly time: number;
  readonly state: State;
}

const NAMES = ['a', 'b', 'c', 'd'];
const PLAINTEXT = 'a2VwdA==';

/** Restores the server to a time in its own repository, and resumes its account. */
export async function goBack(site: Site, at?: number): Promise<void> {
  await site.lose();
  assert.deepEqual((await site.restore('data', at)).losses, []);
  await site.use('data');
  await site.operator('PromoteServer', { UpToDate: false });
  await site.operator('ResumeAccount', { AccountId: FIRST_ACCOUNT });
}

export async function walkThroughHistories(site: Site, seed: string, steps: number): Promise<void> {
  const { s3, kms, call } = site;
  const random = seeded(seed);
  let state: State = { objects: new Map(), keys: new Map() };
  /** The states within the retention period, of any history. */
  let retained: Saved[] = [];
  /** The last state of each abandoned history, by the id of its backup. */
  const abandoned = new Map<string, Saved>();
  const taken: string[] = [];

  const save = async (): Promise<Saved> => {
    const saved = { time: await site.saved(), state: structuredClone(state) };
    retained.push(saved);
    return saved;
  };
  const listAbandoned = async () =>
    (await site.operator<{ Backups: BackupDescription[] }>('ListBackups')).Backups.filter(
      ({ Kind, Status }) => Kind === 'abandoned' && Status === 'Complete',
    ).map(({ BackupId }) => BackupId);

  async function checkServer(): Promise<void> {
    for (const name of NAMES) {
      const { status, text } = await s3('GET', `/files/${name}`);
      assert.ok(state.objects.has(name) ? text === state.objects.get(name) : status === 404, name);
    }
    for (const { ciphertext, isEnabled } of state.keys.values())
      assert.match(
        (await call('kms:Decrypt', { CiphertextBlob: ciphertext })).text,
        isEnabled ? new RegExp(PLAINTEXT) : /DisabledException/,
      );
  }

  /** Each write has its own size. A restore without losses has checked the content against its row. */
  async function checkRestore({ time, state: expected }: Saved): Promise<void> {
    assert.deepEqual((await site.restore('check', time)).losses, []);
    {
      using rows = openUnverifiedRows(databasePath(site.path('check')));
      const objects = await Array.fromAsync(scanAll(rows, objectTable, 'files/'));
      assert.deepEqual(
        new Map(objects.map(({ id, value }) => [id, value.size])),
        new Map([...expected.objects].map(([name, body]) => [`files/${name}`, body.length])),
      );
      const keys = (await Array.fromAsync(scanAll(rows, keyTable, ''))).filter(
        ({ value }) => value.description,
      );
      assert.deepEqual(
        new Map(keys.map(({ value }) => [value.description, value.state === 'Enabled'])),
        new Map([...expected.keys].map(([name, { isEnabled }]) => [name, isEnabled])),
      );
    }
    await rm(site.path('check'), { recursive: true });
  }

  const actions: Record<string, () => Promise<void>> = {
    async write() {
      const [name, size] = [random.pick(NAMES), random.pick([10, 10_000]) + taken.length];
      const body = random.bytes(8).toString('hex').repeat(size);
      succeeded(await s3('PUT', `/files/${name}`, { body }));
      state.objects.set(name, body);
    },
    async remove() {
      const name = random.pick(NAMES);
      await s3('DELETE', `/files/${name}`);
      state.objects.delete(name);
    },
    async createKey() {
      const Description = `key${taken.length}`;
      const { KeyId } = (await kms('CreateKey', { Description })).KeyMetadata;
      await kms('CreateAlias', { AliasName: `alias/${Description}`, TargetKeyId: KeyId });
      const { CiphertextBlob } = await kms('Encrypt', { KeyId, Plaintext: PLAINTEXT });
      state.keys.set(Description, { ciphertext: CiphertextBlob, isEnabled: true });
    },
    async revoke() {
      const [name, key] = random.pick([...state.keys]) ?? [];
      if (key === undefined) return;
      const { KeyId } = (await kms('DescribeKey', { KeyId: `alias/${name}` })).KeyMetadata;
      await kms('DisableKey', { KeyId });
      key.isEnabled = false;
    },
    async kill() {
      await site.server().kill();
      await site.use('data');
    },
    lose: () => goBack(site),
    async rollBack() {
      const last = retained.at(-1) ?? assert.fail();
      const target = random.pick([...retained.slice(0, -1), ...abandoned.values()]);
      if (target === undefined || target === last) return;
      const before = await listAbandoned();
      await goBack(site, target.time);
      state = structuredClone(target.state);
      // The restored rows can list a history that was deleted later.
      const added = (await listAbandoned()).filter((id) => !before.includes(id));
      abandoned.set(added.toSorted((a, b) => lastPointOf(a) - lastPointOf(b)).at(-1) ?? assert.fail(), last);
    },
    async prune() {
      await site.operator('PruneBackup');
      retained = [];
    },
    async deleteHistory() {
      const BackupId = random.pick([...abandoned.keys()]);
      if (BackupId === undefined) return;
      await site.operator('DeleteBackup', { BackupId });
      abandoned.delete(BackupId);
    },
  };
  const weighted = [...Object.keys(actions), 'write', 'write', 'createKey', 'rollBack'];

  await save();
  while (taken.length < steps) {
    const name = random.pick(weighted);
    taken.push(name);
    try {
      await actions[name]?.();
      await checkServer();
      await save();
      if (name === 'prune' || name === 'deleteHistory' || taken.length === steps)
        for (const saved of new Set([...abandoned.values(), ...retained])) await checkRestore(saved);
      assert.deepEqual(new Set(abandoned.keys()).difference(new Set(await listAbandoned())), new Set());
    } catch (cause) {
      throw new Error(`seed ${seed} failed after ${taken.join(' ')}`, { cause });
    }
  }
}

const lastPointOf = (id: string): number => Number(id.split('-').at(-1));
