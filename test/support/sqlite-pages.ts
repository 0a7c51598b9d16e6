/** Damages the pages of a SQLite file, as a disk would. The layout is in sqlite.org/fileformat2.html. */
import assert from 'node:assert/strict';
import { execFileSync } from 'node:child_process';
import { DatabaseSync } from 'node:sqlite';
import { PAGE_SIZE } from '../../src/platform/database/sqlite/padding.ts';

export const ROW_INDEX = 'sqlite_autoindex_row_1';

export interface Page {
  /** The table or index that the page belongs to. */
  readonly owner: string;
  /** `internal`, `leaf` or `overflow`. */
  readonly type: string;
  /** The page's offset in the file. */
  readonly offset: number;
  readonly bytes: Buffer;
}

/**
 * Runs a script that accesses the file. Closing a descriptor in this process would release the POSIX locks
 * of a store that is open here.
 */
const inOtherProcess = (script: string, ...args: readonly string[]): Buffer =>
  execFileSync(process.execPath, ['-e', script, ...args], { maxBuffer: 2 ** 30 });

/** Returns the pages that are in use. It first copies the WAL into the file. */
export function readPages(path: string): readonly Page[] {
  using db = new DatabaseSync(path, { timeout: 30_000 });
  assert.equal(db.prepare('PRAGMA wal_checkpoint(TRUNCATE)').get()?.busy, 0);
  const file = inOtherProcess('process.stdout.write(fs.readFileSync(process.argv[1]))', path);
  return db
    .prepare('SELECT name, pagetype, pageno FROM dbstat')
    .all()
    .map(({ name, pagetype, pageno }) => {
      const offset = (Number(pageno) - 1) * PAGE_SIZE;
      const bytes = file.subarray(offset, offset + PAGE_SIZE);
      return { owner: String(name), type: String(pagetype), offset, bytes };
    });
}

/** Replaces the bytes at an offset of the file. */
export function overwrite(path: string, offset: number, bytes: Buffer): void {
  const script = `const [, path, offset, hex] = process.argv;
    fs.writeSync(fs.openSync(path, 'r+'), hex, Number(offset), 'hex')`;
  inOtherProcess(script, path, String(offset), bytes.toString('hex'));
}

/** Returns the first page of a table or index that contains the text. */
export const findPage = (path: string, owner: string, text: string): Page =>
  readPages(path).find((page) => page.owner === owner && page.bytes.includes(text)) ??
  assert.fail(`${owner} does not contain ${text}`);

/** Flips one bit in the last character of `text`, which is the beginning of a row's table name and id. */
export function damageIndexEntry(path: string, text: string): void {
  const { offset, bytes } = findPage(path, ROW_INDEX, text);
  const at = bytes.indexOf(text) + text.length - 1;
  overwrite(path, offset + at, Buffer.of(bytes.readUInt8(at) ^ 1));
}
