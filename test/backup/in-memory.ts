/**
 * A server and a repository without input or output. All their work has ended, or is stuck, after one
 * `setImmediate`.
 */

import assert from 'node:assert/strict';
import { setImmediate } from 'node:timers/promises';
import { singleServerBackup } from '../../src/backup/deployment-kinds.ts';
import { RepositoryCipher } from '../../src/backup/repository/cipher.ts';
import { writeCopy } from '../../src/backup/repository/copies.ts';
import { IDENTITY_FILE, identityText } from '../../src/backup/repository/identity.ts';
import { guardRemovals, type UnguardedAccess } from '../../src/backup/repository/removals.ts';
import type { SessionParts } from '../../src/backup/write/rollback-check.ts';
import type { BackupSource, Instant } from '../../src/backup/write/source.ts';
import type { Row, TableName } from '../../src/platform/database/contract.ts';
import type { ApiProcessRows, RowsChange, Stored } from '../../src/platform/database/rows-contract.ts';
import { type FileRef, type Table, untypedTable } from '../../src/platform/database/table.ts';

export const ignore = async (): Promise<undefined> => undefined;
export const failWith = (error: Error) => (): Promise<never> => Promise.reject(error);
export const hang = (): Promise<never> => new Promise(() => undefined);
export const orWaiting = <T>(work: Promise<T>) => Promise.race([work, setImmediate('waiting')]);

export const BACKUP_KEY = { generation: 1, key: Buffer.alloc(32, 7).toString('base64') };
export const cipher = new RepositoryCipher(BACKUP_KEY);

export const VALID_MAC = Buffer.alloc(33, 1);
export const authenticator = {
  authenticate: async () => [VALID_MAC],
  verify: async (rows: readonly Pick<Row, 'mac'>[]) => rows.map(({ mac }) => VALID_MAC.equals(mac)),
};

export function memoryRepository() {
  const files = new Map<string, Buffer>([[IDENTITY_FILE, Buffer.from(identityText('repo'))]]);
  const get = (name: string) => files.get(name) ?? assert.fail(`${name} does not exist`);
  const unguarded: UnguardedAccess = {
    cipher,
    list: async (folder) =>
      [...new Set([...files.keys()].flatMap((name) => name.match(`^${folder}/[^/]+`) ?? []))].sort(),
    size: async (name) => files.get(name)?.length,
    read: async (name, at, size) => get(name).subarray(at, at + size),
    append: async ({ id }, at, bytes) => void files.set(id, Buffer.concat(at ? [get(id), bytes] : [bytes])),
    async publish({ id, name, replaces = false }) {
      const isNew = replaces || !files.has(name);
      if (isNew) files.set(name, get(id));
      files.delete(id);
      return isNew;
    },
    remove: async (name) => void files.delete(name),
    copy: (name, source, replaces) => writeCopy(unguarded, name, source, ignore, replaces),
    moveMarker: async () => false,
    outline: ignore,
    probe: ignore,
    spaceForContent: async () => Number.MAX_SAFE_INTEGER,
    keepsVersions: async () => false,
    removeEarlierCopies: ignore,
  };
  return { files, unguarded, repository: guardRemovals(unguarded) };
}

/** Its commits never conflict. */
export function memoryRows(): ApiProcessRows {
  const stored = new Map<string, Stored<object>>();
  const get = async ({ name }: Table<object>, id: string) => stored.get(`${name} ${id}`);
  return {
    get,
    getTogether: (refs: [Table<object>, string][]) => Promise.all(refs.map((ref) => get(...ref))),
    scan: async ({ name }: Table<object>, prefix: string, { after = '' } = {}) =>
      [...stored]
        .flatMap(([key, row]) => (key.startsWith(`${name} ${prefix}`) && row.id > after ? row : []))
        .sort((a, b) => (a.id < b.id ? -1 : 1)),
    scanPastDamage(this: ApiProcessRows, ...range: Parameters<ApiProcessRows['scan']>) {
      return this.scan(...range);
    },
    async commit({ put = [], delete: deleted = [] }: RowsChange) {
      for (const { table, id, value, read } of put)
        stored.set(`${table} ${id}`, { id, value, version: (read?.version ?? 0) + 1 } as Stored<object>);
      for (const { table, id } of deleted) stored.delete(`${table} ${id}`);
    },
    watch: () => undefined,
  } as unknown as ApiProcessRows;
}

export const rowOf = (table: TableName, value: object, id = 'a'): Row => ({
  table,
  id,
  version: 1,
  content: Buffer.from(JSON.stringify(value)),
  mac: VALID_MAC,
});

/** The value of a row of the table `note` is a reference to a file. Rows of `heartbeat` are in no backup. */
const tableNamed = (name: TableName) => ({
  ...untypedTable(name),
  ...(name === 'note' && { files: { of: (ref: Partial<FileRef>) => [{ range: 'whole', ...ref }] } }),
  ...(name === 'heartbeat' && { backup: 'never' }),
});

/** Recovery points have the rows that a test adds to `commits`. The journal is empty. */
export function memoryServer() {
  const commits: Row[] = [];
  const state = { time: 0, timeline: '', sealGeneration: 1 };
  async function readSnapshot() {
    const all = [...commits];
    const position = String(commits.length);
    const changes = [...all];
    const next = async (since?: string) =>
      since === undefined ? all.splice(0) : changes.splice(Number(since));
    return {
      readSnapshot: { schema: 16, position, feedStart: '0', next, ledger: async () => [], close: ignore },
      unnumbered: [],
      extent: { first: 0, size: 0, lastEvent: '' },
      segments: new Set(),
      frames: () => [],
    } as unknown as Instant;
  }
  const nothingTaken = async () => ({ obsolete: [], failed: [], captured: [] });
  const source = {
    data: '/nonexistent',
    node: 'node',
    writer: 'node',
    lockholm: '0',
    readSnapshot,
    tableNamed,
    authenticator,
    rows: memoryRows(),
    store: {
      verify: ignore,
      damage: () => undefined,
      position: async () => String(commits.length),
      changes: async (since: string) => commits.slice(Number(since)),
    },
    journal: { first: 0, catchUp: ignore, append: ignore },
    clock: { now: () => state.time },
    domain: {
      get inForce() {
        return { keys: [], sealGeneration: state.sealGeneration };
      },
    },
    clusters: { take: async () => ({ images: [], stale: [] }), takeRemote: async () => [] },
    captures: {
      list: async () => [],
      take: nothingTaken,
      takeMissing: nothingTaken,
      drop: ignore,
      idle: ignore,
    },
    deployment: singleServerBackup,
    passwordChanges: () => 0,
    timeline: () => state.timeline,
    hasRefusedRows: () => false,
    isRotationUnsaved: async () => false,
    compareRows: async () => undefined,
    report: ignore,
  } as unknown as { -readonly [Name in keyof BackupSource]: BackupSource[Name] };
  const parts: SessionParts = {
    source,
    path: '/backup',
    key: BACKUP_KEY,
    days: () => 7,
    guard: { check: ignore },
    continues: () => undefined,
  };
  return { ...memoryRepository(), commits, state, source, parts };
}
