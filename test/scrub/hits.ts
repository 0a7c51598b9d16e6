/** The kinds of damage that the seeded test does, each to one side of a server with a backup. */

import assert from 'node:assert/strict';
import { readdirSync, readFileSync, rmSync, truncateSync, writeFileSync } from 'node:fs';
import { join, relative } from 'node:path';
import { allTables } from '../../src/operator/subsystems.ts';
import { stateOf } from '../../src/platform/audit/fresh-rows/state-map.ts';
import type { Row } from '../../src/platform/database/contract.ts';
import type { Suspect } from '../../src/scrub/contract.ts';
import type { Random } from '../support/random.ts';
import { flipped, openDatabase, rowsIn, updateRow } from './estate.ts';

interface Target {
  readonly data: string;
  readonly repository: string;
  /** The rows of a restore. A row that is newer has only one copy, so a hit would take both. */
  readonly backedUp: readonly Row[];
  readonly random: Random;
  /** The damage of this round so far. */
  readonly done: readonly Damage[];
}

export interface Damage {
  readonly description: string;
  /** The beginning of `KIND: NAME,` of its repair. */
  readonly repair: string;
  /** The file that was hit, relative to its folder. */
  readonly file?: string;
}

export interface Hit {
  readonly kind: string;
  /** How often it is chosen, relative to the others. */
  readonly weight: number;
  /** `scrub`: it needs no operator. Otherwise the damage must be named, with this way out. */
  readonly remedy: 'scrub' | 'recover' | 'restore';
  /** The hits of one group can share a scrub, because none destroys what the repair of another needs. */
  readonly group?: 'rows' | 'files' | 'backup';
  /** A round has only one hit with this subject, so that each repair belongs to one hit. */
  readonly subject?: string;
  apply(target: Target): Damage;
}

const nameOf = ({ table, id }: Row): string => `${table} ${id}`;
const repairOf = (row: Row): string => `row: row ${nameOf(row)},`;
export const tableOf = (row: Row) => allTables.find(({ name }) => name === row.table);

/** Picks the table first, so that rare ones are hit as often as the others. */
function pickRow({ data, backedUp, random, done }: Target, isWanted: (row: Row) => boolean): Row {
  const states = new Map(backedUp.map((row) => [nameOf(row), stateOf(row)]));
  const rows = rowsIn(data)
    .filter((row) => isWanted(row) && states.get(nameOf(row)) === stateOf(row))
    .filter((row) => !done.some(({ repair }) => repair === repairOf(row)));
  return random.pick(random.pick([...Map.groupBy(rows, ({ table }) => table).values()]));
}

function flipRow(target: Target, isWanted: (row: Row) => boolean, columns: readonly (keyof Row)[]): Damage {
  const { below, pick } = target.random;
  using database = openDatabase(target.data);
  // Even an idle server replaces and deletes rows of the table `derived`. The write lock keeps it from doing
  // so between the choice of a row and the damage.
  database.exec('BEGIN IMMEDIATE');
  const row = pickRow(target, isWanted);
  const column = pick(columns);
  const bytes = column === 'mac' ? row.mac : row.content;
  const value =
    column === 'version' ? row.version ^ (1 << below(32)) : flipped(bytes, below(8 * bytes.length));
  updateRow(database, { ...row, [column]: value });
  database.exec('COMMIT');
  return { description: `flipped a bit of the ${column} of ${nameOf(row)}`, repair: repairOf(row) };
}

const WAYS = ['flipped', 'truncated', 'deleted'] as const;

/** Returns the relative paths of the files that match, in order. There must be one. */
export function filesIn(folder: string, name: RegExp): readonly string[] {
  const files = readdirSync(folder, { recursive: true, withFileTypes: true })
    .filter((entry) => entry.isFile())
    .map((entry) => relative(folder, join(entry.parentPath, entry.name)))
    .filter((path) => name.test(path));
  assert.notEqual(files.length, 0, `no file matches ${name}`);
  return files.sort();
}

function damageFile(folder: string, name: RegExp, random: Random, repair?: string): Damage {
  const file = random.pick(filesIn(folder, name));
  const path = join(folder, file);
  // The marker of the newest point is empty, and a running server may have replaced it since the listing.
  const bytes = file.startsWith('end/') ? Buffer.alloc(0) : readFileSync(path);
  const way = bytes.length === 0 ? 'deleted' : random.pick(WAYS);
  if (way === 'flipped') writeFileSync(path, flipped(bytes, random.below(8 * bytes.length)), { flag: 'r+' });
  else if (way === 'truncated') truncateSync(path, random.below(bytes.length));
  else rmSync(path, { force: true });
  return { description: `${way} ${file}`, repair: repair ?? `backup: file ${file},`, file };
}

const onServer = (kind: string, weight: number, name: RegExp, subject: Suspect['kind']): Hit => ({
  kind,
  weight,
  remedy: 'scrub',
  group: 'files',
  subject,
  apply: ({ data, random }) => damageFile(data, name, random, `${subject}:`),
});

const inRepository = (kind: string, weight: number, name: RegExp): Hit => ({
  kind: `backup: ${kind}`,
  weight,
  remedy: 'scrub',
  group: 'backup',
  subject: kind,
  apply: ({ repository, random }) => damageFile(repository, name, random),
});

export const hits: readonly Hit[] = [
  {
    kind: 'row',
    weight: 48,
    remedy: 'scrub',
    group: 'rows',
    apply: (target) =>
      flipRow(target, (row) => row.table !== 'domain', ['content', 'content', 'mac', 'version']),
  },
  onServer('object file', 12, /^objects\/[0-9a-f]{2}\//, 'content'),
  onServer('pack', 12, /^objects\/packs\//, 'content'),
  onServer('log segment', 16, /^journal\/\d+\.blocks$/, 'log'),
  onServer('log index', 4, /^journal\/\d+\.index$/, 'log'),
  onServer('tiles', 8, /^tiles\//, 'tiles'),
  inRepository('repository.json', 4, /^repository\.json$/),
  inRepository('point', 12, /^points\//),
  inRepository('snapshot', 8, /^snapshots\//),
  inRepository('content index', 8, /^content\//),
  inRepository('small objects', 8, /^ranges\//),
  inRepository('object file', 8, /^files\/..\/objects\+/),
  inRepository('log file', 8, /^files\/..\/journal\+/),
  inRepository('tiles', 4, /^files\/..\/tiles\+/),
  inRepository('marker', 4, /^(?:end|start|thinned)\//),
  {
    kind: 'deleted deciding row',
    weight: 2,
    remedy: 'recover',
    apply(target) {
      const row = pickRow(target, (each) => tableOf(each)?.isDeciding === true);
      using database = openDatabase(target.data);
      database.prepare('DELETE FROM row WHERE tbl = ? AND id = ?').run(row.table, row.id);
      return { description: `deleted ${nameOf(row)}`, repair: repairOf(row) };
    },
  },
  {
    kind: 'domain state',
    weight: 1,
    remedy: 'restore',
    apply: (target) => flipRow(target, (row) => row.table === 'domain', ['content']),
  },
  {
    kind: 'log head',
    weight: 1,
    remedy: 'restore',
    apply: ({ data, random }) => damageFile(data, /^journal\/head$/, random),
  },
];
