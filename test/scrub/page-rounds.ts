/**
 * Damages a page of a crashed server's database, and checks that no acknowledged key or object is lost.
 *
 * The server is filled and killed once, and each round begins with a copy of that state. A round damages the
 * database, starts the server, which sweeps, and adds an object and a key. It then runs the other jobs that
 * delete data: compaction, a snapshot, and pruning without any retention. After a scrub, either everything
 * is served, or the server has printed the steps that recover it. In both cases,
 * the backup must have everything.
 *
 * A start costs more than the rest of a round. So every restore is compared by its rows and content, but only
 * some are run through the command line, started, and compared through the API.
 */

import assert from 'node:assert/strict';
import { cpSync, lstatSync, rmSync, writeFileSync } from 'node:fs';
import { messageOf } from '../../src/base/errors.ts';
import { databasePath } from '../../src/base/files/data-files.ts';
import { quoteForShell } from '../../src/base/text/printable.ts';
import { callOperator } from '../../src/cli/client/operator-client.ts';
import { registerScrub } from '../../src/cli/commands/admin/scrub.ts';
import { type Site, startSite } from '../backup/site.ts';
import { succeeded } from '../support/any-service.ts';
import { inThisProcess, lockholm } from '../support/command-line.ts';
import type { Random } from '../support/random.ts';
import { Estate, followRecover, openDatabase } from './estate.ts';
import { type Layout, type PageFault, readLayout } from './page-faults.ts';
import { tenantRows } from './rounds.ts';

const TAMPERED = { refusesRows: true };
const FOLDERS = ['data', 'repo'];
const RESTORED = 'data-restored';
/** The objects of the bucket `files`. Long names spread the index over several pages. */
export const OBJECT_PATHS = Array.from({ length: 100 }, (_, i) => `/files/${i}-${'x'.repeat(100)}`);
const RESTORES_PER_START = 5;

/**
 * - `served`: the fault was harmless, or the scrub or `lockholm recover` repaired it.
 * - `restored`: the running server reported the fault, and its restore command recovered everything.
 * - `refused`: the server did not start, and the restore that it advised recovered everything.
 */
export const PAGE_RESULTS = ['served', 'restored', 'refused'] as const;
export type PageResult = (typeof PAGE_RESULTS)[number];

const ignore = (): undefined => undefined;

const copyFolder = (from: string, to: string): void =>
  cpSync(from, to, { recursive: true, filter: (path) => !lstatSync(path).isSocket() });

export class PageRounds implements AsyncDisposable {
  readonly site: Site;
  /** Describes the fault of the current round. */
  damage = '';
  readonly #estate: Estate;
  readonly #copyLayout: () => Layout;
  /** The rows of keys, permissions and objects, with the hashes of their content. */
  readonly #expected: ReadonlySet<string>;

  /** Patterns for the rows that the damaged server has acknowledged in this round. */
  #lateRows: readonly string[] = [];
  #restores = 0;

  private constructor(site: Site, estate: Estate) {
    this.site = site;
    this.#estate = estate;
    this.#copyLayout = readLayout(databasePath(site.path('data')));
    this.#expected = new Set(tenantRows(site.path('data')));
    for (const name of FOLDERS) copyFolder(site.path(name), site.path(`intact-${name}`));
  }

  /** Fills a server. One half of its data is in a snapshot, and the other half in later recovery points. */
  static async prepare(): Promise<PageRounds> {
    const site = await startSite(['--backup-days', '0'], undefined, undefined, TAMPERED);
    const estate = new Estate(site);
    await estate.add('first');
    for (const [i, path] of OBJECT_PATHS.entries()) {
      const body = Buffer.alloc(i % 10 === 0 ? 150_000 : 100, i);
      succeeded(await site.s3('PUT', path, { body }));
    }
    await site.operator('PruneBackup');
    await estate.add('second');
    await site.saved();
    await site.server().kill();
    addFreePages(site.path('data'));
    return new PageRounds(site, estate);
  }

  /**
   * Plays a round, and rejects if anything is lost. `inspect` runs while the damaged server is still up.
   */
  async play(fault: PageFault, random: Random, inspect?: () => Promise<void>): Promise<PageResult> {
    const { site } = this;
    const data = site.path('data');
    await site.server().kill();
    for (const name of [...FOLDERS, RESTORED])
      rmSync(site.path(name), { recursive: true, force: true, maxRetries: 5 });
    for (const name of FOLDERS) copyFolder(site.path(`intact-${name}`), site.path(name));
    const layout = this.#copyLayout();
    this.damage = fault(layout, random);
    writeFileSync(databasePath(data), layout.file);
    this.#lateRows = [];

    const refusal = await site.use('data', undefined, TAMPERED).then(ignore, messageOf);
    if (refusal !== undefined) {
      assert.match(refusal, /lockholm backup restore/);
      await this.#restore();
      return 'refused';
    }
    this.#lateRows = await this.#addLateChanges();
    for (const job of ['PruneBackup', 'EraseStorage']) await site.operator(job).catch(ignore);
    await this.#estate.requireSafe();
    await inspect?.();
    const command = await this.#findRestoreCommand();
    if (command !== undefined) {
      await site.server().stop();
      await this.#restore(command);
      return 'restored';
    }
    await this.#estate.requireWhole();
    await site.server().kill();
    assert.deepEqual((await site.restore(RESTORED)).losses, []);
    for (const name of ['data', RESTORED]) this.#requireRows(name);
    return 'served';
  }

  /** Tries to add an object and a key. Returns patterns for the rows of those that were acknowledged. */
  async #addLateChanges(): Promise<readonly string[]> {
    const { s3, kms } = this.site;
    const { status } = await s3('PUT', '/files/late', { body: 'late' });
    const key = (await kms('CreateKey').catch(ignore))?.KeyMetadata.KeyId;
    return [
      ...(status === 200 ? ['^object files/late '] : []),
      ...(key ? [`^key .*${key}`, `^material .*${key}`] : []),
    ];
  }

  /** Runs the scrub, and follows its advice. If that is a restore, it returns the command's arguments. */
  async #findRestoreCommand(): Promise<string | undefined> {
    const data = this.site.path('data');
    const { code, stderr } = await inThisProcess(registerScrub, ['scrub', '--data', data], {});
    if (code === 0) return undefined;
    const command = /run: lockholm (backup restore .*)/.exec(stderr)?.[1];
    if (command === undefined) {
      assert.match(stderr, /lockholm recover/);
      await followRecover(data);
      await this.site.use('data', undefined, TAMPERED);
      return undefined;
    }
    const { Problems } = await callOperator(data, 'GetStatus', {});
    const problem = Problems.find(({ Kind }) => Kind === 'DatabaseCorrupt');
    assert.deepEqual([problem?.Level, problem?.Detail.endsWith(command)], ['critical', true]);
    return command;
  }

  async #restore(printed?: string): Promise<void> {
    const { site } = this;
    const args = [
      'backup',
      'restore',
      site.path('repo'),
      '--data',
      site.path(RESTORED),
      '--seal',
      site.path('seal'),
    ];
    if (printed !== undefined) assert.equal(printed, args.map(quoteForShell).join(' '));
    if (this.#restores++ % RESTORES_PER_START !== 0) {
      assert.deepEqual((await site.restore(RESTORED)).losses, []);
      return this.#requireRows(RESTORED);
    }
    const { code, stderr } = await lockholm(args);
    assert.equal(code, 0, stderr);
    this.#requireRows(RESTORED);
    await site.use(RESTORED);
    await site.operator('PromoteServer', { UpToDate: true });
    await this.#estate.requireWhole();
  }

  #requireRows(folder: string): void {
    const rows = tenantRows(this.site.path(folder));
    assert.deepEqual([...this.#expected.difference(new Set(rows))], []);
    for (const pattern of this.#lateRows)
      assert.ok(
        rows.some((row) => row.match(pattern)),
        `no row matches ${pattern}`,
      );
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.site[Symbol.asyncDispose]();
  }
}

function addFreePages(data: string): void {
  using database = openDatabase(data);
  database.exec('CREATE TABLE filler AS SELECT zeroblob(40000); DROP TABLE filler');
}
