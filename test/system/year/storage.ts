/** Direct access to what an installation stores, to measure it and to damage it. */
import assert from 'node:assert/strict';
import { readdirSync, readFileSync, statSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import type { S3Call } from '../../s3/s3-raw.ts';
import { openDatabase } from '../../scrub/estate.ts';
import { succeeded } from '../../support/any-service.ts';
import { sql } from '../../support/postgres.ts';

/** Names, each with a size in bytes. */
export type Sizes = readonly (readonly [name: string, bytes: number])[];

/** A folder, or a prefix in a bucket. Names are relative to it. */
export interface Place {
  list(): Promise<Sizes>;
  read(name: string): Promise<Buffer>;
  write(name: string, bytes: Buffer): Promise<void>;
}

interface Database {
  /** Returns the bytes of the ids and contents in each table. */
  measureTables(): Promise<Sizes>;
  /** Replaces the content of the one row whose id is LIKE `pattern`. */
  changeRow(table: string, pattern: string, change: (content: Uint8Array) => Buffer): Promise<void>;
}

export interface Storage extends Database {
  /** The content of objects. */
  readonly content: Place;
  readonly backup: Place;
}

export const folderAt = (folder: string): Place => ({
  // A file may vanish while it is listed.
  list: async () =>
    readdirSync(folder, { recursive: true, withFileTypes: true })
      .filter((entry) => entry.isFile())
      .map((entry) => join(entry.parentPath, entry.name))
      .map((path) => [relative(folder, path), statSync(path, { throwIfNoEntry: false })?.size ?? 0]),
  read: async (name) => readFileSync(join(folder, name)),
  write: async (name, bytes) => writeFileSync(join(folder, name), bytes, { flag: 'r+' }),
});

export function prefixAt(call: S3Call, bucket: string, prefix: string): Place {
  async function listAfter(marker: string): Promise<Sizes> {
    const page = succeeded(await call('GET', `/${bucket}?marker=${encodeURIComponent(marker)}`));
    const objects = [...page.matchAll(/<Key>([^<]*)<\/Key>.*?<Size>(\d+)</g)];
    const rest = page.includes('<IsTruncated>false<') ? [] : await listAfter(objects.at(-1)?.[1] ?? '');
    return [
      ...objects.map(([, key = '', size]) => [key.slice(prefix.length), Number(size)] as const),
      ...rest,
    ];
  }
  return {
    list: () => listAfter(''),
    read: async (name) => (await call('GET', `/${bucket}/${prefix}${name}`)).bytes,
    write: async (name, body) => void succeeded(await call('PUT', `/${bucket}/${prefix}${name}`, { body })),
  };
}

type Query = (text: string, ...values: (string | Buffer)[]) => Promise<readonly Record<string, unknown>[]>;

const databaseOf = (query: Query, rows: string): Database => ({
  async measureTables() {
    const sum = 'sum(length(id) + length(content))';
    const tables = await query(`SELECT tbl, ${sum} AS bytes FROM ${rows} GROUP BY tbl`);
    return tables.map(({ tbl, bytes }) => [String(tbl), Number(bytes)]);
  },
  async changeRow(table, pattern, change) {
    const where = 'WHERE tbl = $1 AND id LIKE $2';
    const [row, ...others] = await query(`SELECT content FROM ${rows} ${where}`, table, pattern);
    assert.ok(row?.content instanceof Uint8Array && others.length === 0, `no single ${table} is ${pattern}`);
    await query(`UPDATE ${rows} SET content = $3 ${where}`, table, pattern, change(row.content));
  },
});

export const sqliteIn = (data: string): Database =>
  databaseOf(async (text, ...values) => {
    using database = openDatabase(data);
    return database.prepare(text.replaceAll('$', '?')).all(...values);
  }, 'row');

export const postgresAt = (url: string): Database =>
  databaseOf((text, ...values) => sql(url, text, values), 'lockholm.stored_row');
