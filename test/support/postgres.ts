/** Runs a real PostgreSQL for a test file. The file must first call `await requirePrograms('postgres')`. */
import { type ChildProcess, execFile, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import pg from 'pg';
import { reservePorts } from './free-address.ts';
import { waitFor } from './polling.ts';
import { postgresFolder } from './programs.ts';

export const POSTGRES_PASSWORD = 'secret-of-the-database';

const NOBODY = 65_534;
/** PostgreSQL and PgBouncer refuse to run as root. These are options for `spawn`. */
export const unprivileged: { uid?: number; gid?: number } =
  process.getuid?.() === 0 ? { uid: NOBODY, gid: NOBODY } : {};

export interface TestPostgres {
  readonly port: number;
  /** The URL of the database `postgres`, with the password. */
  readonly url: string;
  /** The data directory. */
  readonly data: string;
  /** Creates an empty database, and returns its URL with the password. */
  createDatabase(): Promise<string>;
  /** Writes a file that the server can read, and returns its path. */
  writeFile(name: string, content: string): string;
  /** Stops the server and keeps its data. `immediate` is like a crash. */
  stop(mode?: 'fast' | 'immediate'): Promise<void>;
  /** Starts the stopped server on the same port, with further settings. */
  start(settings?: Readonly<Record<string, string>>): Promise<void>;
  /**
   * Makes a standby a primary. `SELECT pg_promote()` would not do: its snapshot can block the replay that it
   * waits for.
   */
  promote(): Promise<void>;
  /** Stops the server and removes its data. */
  destroy(): Promise<void>;
}

/** What differs from a new server in a temporary folder. */
export interface PostgresPlace {
  /** It is created if needed, and the data of an earlier server in it is used. */
  readonly folder?: string;
  /** The data directory, if it is not in the folder. */
  readonly data?: string;
  /** The folder of PostgreSQL's programs. */
  readonly programs?: string;
  readonly password?: string;
  /** The URL of a primary to replicate. */
  readonly standbyOf?: string;
}

/** Runs one statement on a connection of its own. */
export async function sql<T = Record<string, unknown>>(
  url: string,
  text: string,
  values: unknown[] = [],
): Promise<T[]> {
  const client = new pg.Client(url).on('error', () => undefined);
  await client.connect();
  try {
    return (await client.query(text, values)).rows;
  } finally {
    await client.end();
  }
}

/** Waits until the server that `child` runs accepts statements. */
export async function waitForDatabase(url: string, child: ChildProcess): Promise<void> {
  let output = '';
  child.stderr?.on('data', (chunk) => {
    output = `${output}${chunk}`.slice(-2000);
  });
  const acceptsStatements = () => {
    if (child.exitCode !== null) throw new Error(`The database did not start: ${output}`);
    return sql(url, 'SELECT 1').catch(() => false);
  };
  await waitFor('the database to start', acceptsStatements, { pauseMs: 50, describe: () => output });
}

/**
 * Starts a server that does not sync to disk. Share it among the tests of a file, with a database for each.
 */
export async function startPostgres(
  settings: Readonly<Record<string, string>> = {},
  place: PostgresPlace = {},
): Promise<TestPostgres> {
  const { folder = mkdtempSync(join(tmpdir(), 'lockholm-postgres-')), data = join(folder, 'data') } = place;
  const { programs = postgresFolder(), password = POSTGRES_PASSWORD, standbyOf } = place;
  mkdirSync(folder, { recursive: true, mode: 0o700 });
  const own = (path: string) => chownSync(path, unprivileged.uid ?? -1, unprivileged.gid ?? -1);
  own(folder);
  const port = await reservePorts();
  const options = { ...unprivileged, cwd: folder, env: { LC_ALL: 'C' } };
  const urlOf = (database: string) => `postgres://lockholm:${password}@127.0.0.1:${port}/${database}`;
  let child: ChildProcess | undefined;
  const kill = () => child?.kill('SIGQUIT');
  process.on('exit', kill);

  const postgres: TestPostgres = {
    port,
    url: urlOf('postgres'),
    data,
    async createDatabase() {
      return createDatabase(urlOf('postgres'));
    },
    writeFile(name, content) {
      const path = join(folder, name);
      writeFileSync(path, content, { mode: 0o600 });
      own(path);
      return path;
    },
    async stop(mode = 'fast') {
      if (child?.kill(mode === 'fast' ? 'SIGINT' : 'SIGQUIT')) await once(child, 'exit');
      child = undefined;
    },
    start(more = {}) {
      const base = {
        port,
        listen_addresses: '127.0.0.1',
        unix_socket_directories: '',
        fsync: 'off',
        shared_buffers: '32MB',
      };
      const args = Object.entries({ ...base, ...settings, ...more }).map(
        ([name, value]) => `--${name}=${value}`,
      );
      child = spawn(join(programs, 'postgres'), ['-D', data, ...args], {
        ...options,
        stdio: ['ignore', 'ignore', 'pipe'],
      });
      return waitForDatabase(urlOf('postgres'), child);
    },
    async promote() {
      await promisify(execFile)(join(programs, 'pg_ctl'), ['promote', '-D', data, '--wait'], options);
    },
    async destroy() {
      await postgres.stop('immediate');
      process.off('exit', kill);
      for (const path of [data, folder]) rmSync(path, { recursive: true, force: true });
    },
  };
  const run = (program: string, ...args: string[]) =>
    promisify(execFile)(
      join(programs, program),
      ['-D', data, ...args, ...(settings.fsync === 'on' ? [] : ['--no-sync'])],
      options,
    );
  if (standbyOf !== undefined) {
    // Without a replication slot, a checkpoint can remove WAL that the standby has not received yet. The
    // standby could then never connect again.
    const slot = `--slot=standby_${crypto.randomUUID().replaceAll('-', '')}`;
    await run('pg_basebackup', '-d', standbyOf, '-R', '-c', 'fast', '--create-slot', slot);
  } else if (!existsSync(data)) {
    const file = postgres.writeFile('password', password);
    await run('initdb', '-U', 'lockholm', '--pwfile', file, '-A', 'scram-sha-256', '-E', 'UTF8');
  }
  await postgres.start();
  return postgres;
}

/** Creates an empty database on the server of `url`, and returns its URL. */
export async function createDatabase(url: string): Promise<string> {
  const name = `test_${crypto.randomUUID().replaceAll('-', '')}`;
  await sql(url, `CREATE DATABASE ${name}`);
  return new URL(`/${name}`, url).href;
}
