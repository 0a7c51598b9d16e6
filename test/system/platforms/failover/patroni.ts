/** Two members of a Patroni cluster and their etcd, on loopback, with the settings of the guide. */
import assert from 'node:assert/strict';
import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { chownSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { parse } from 'yaml';
import { reservePorts } from '../../../support/free-address.ts';
import { waitFor } from '../../../support/polling.ts';
import { POSTGRES_PASSWORD, sql, unprivileged } from '../../../support/postgres.ts';
import { postgresFolder } from '../../../support/programs.ts';

const guide = readFileSync(
  new URL('../../../../docs/deployment/postgresql-failover.md', import.meta.url),
  'utf8',
);
const recommended = parse(guide.split('```yaml\n')[1]?.split('```')[0] ?? '');
const HEALTH_CHECK_MS = 2000;
const own = (path: string) => chownSync(path, unprivileged.uid ?? -1, unprivileged.gid ?? -1);

export class Member {
  readonly name: string;
  readonly port: number;
  /** The port of Patroni's API. */
  readonly adminPort: number;
  readonly #folder: string;
  #child: ChildProcess | undefined;

  constructor(folder: string, name: string, port: number, etcd: string, certificate: string) {
    [this.name, this.port, this.adminPort] = [name, port, port + 1];
    this.#folder = join(folder, name);
    mkdirSync(this.#folder);
    const pem = join(this.#folder, 'tls.pem');
    writeFileSync(pem, readFileSync(certificate), { mode: 0o600 });
    for (const path of [this.#folder, pem]) own(path);
    const at = (port: number) => ({ listen: `127.0.0.1:${port}`, connect_address: `127.0.0.1:${port}` });
    const user = (username: string) => ({ username, password: POSTGRES_PASSWORD });
    const settings = {
      scope: 'lockholm',
      name,
      restapi: at(this.adminPort),
      etcd3: { host: etcd },
      bootstrap: { ...recommended.bootstrap, initdb: [{ encoding: 'UTF8' }, 'data-checksums', 'no-sync'] },
      postgresql: {
        ...at(port),
        data_dir: join(this.#folder, 'data'),
        bin_dir: postgresFolder(),
        pgpass: join(this.#folder, 'pgpass'),
        authentication: { superuser: user('postgres'), replication: user('replicator') },
        basebackup: { checkpoint: 'fast' },
        pg_hba: ['hostssl all,replication all 127.0.0.1/32 scram-sha-256'],
        parameters: {
          ssl: 'on',
          ssl_cert_file: pem,
          ssl_key_file: pem,
          unix_socket_directories: this.#folder,
        },
      },
    };
    writeFileSync(join(this.#folder, 'patroni.yml'), JSON.stringify(settings));
  }

  start(): void {
    const options = { ...unprivileged, cwd: this.#folder, env: { PATH: '/usr/bin:/bin', LC_ALL: 'C' } };
    this.#child = spawn('/usr/bin/patroni', ['patroni.yml'], { ...options, stdio: 'ignore' });
  }

  /** Ends Patroni and PostgreSQL at once, like a power cut. */
  async kill(): Promise<void> {
    const exited = this.#child?.kill('SIGKILL') && once(this.#child, 'exit');
    this.signalPostgres('SIGKILL');
    await exited;
  }

  /** Stops Patroni and PostgreSQL without closing a connection, so their peers get no answer and no error. */
  freeze(): void {
    this.#child?.kill('SIGSTOP');
    this.signalPostgres('SIGSTOP');
  }

  /** Signals the server's processes, or those whose title has `title`. */
  signalPostgres(signal: NodeJS.Signals, title = ''): void {
    const [server = ''] = readOrEmpty(join(this.#folder, 'data/postmaster.pid')).split('\n');
    if (!readOrEmpty(`/proc/${server}/cmdline`).includes(this.#folder)) return;
    for (const pid of [server, ...readOrEmpty(`/proc/${server}/task/${server}/children`).trim().split(' ')])
      if (pid !== '' && readOrEmpty(`/proc/${pid}/cmdline`).includes(title))
        signalIfRunning(Number(pid), signal);
  }

  /** Whether Patroni answers this health check, such as `primary` or `sync`. */
  is(role: string): Promise<boolean> {
    const signal = AbortSignal.timeout(HEALTH_CHECK_MS);
    return fetch(`http://127.0.0.1:${this.adminPort}/${role}`, { signal }).then(
      (response) => response.ok,
      () => false,
    );
  }

  async call(method: string, path: string, input: object): Promise<void> {
    const body = JSON.stringify(input);
    const response = await fetch(`http://127.0.0.1:${this.adminPort}/${path}`, { method, body });
    assert(response.ok, await response.text());
  }
}

function readOrEmpty(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}

function signalIfRunning(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(pid, signal);
  } catch {
    // It has ended since it was listed.
  }
}

/** Creates the database `lockholm`, whose owner `lockholm` has no other rights. */
export async function startPatroni(started: AsyncDisposableStack, folder: string, certificate: string) {
  const port = await reservePorts();
  const [clients, peers] = [`http://127.0.0.1:${port}`, `http://127.0.0.1:${port + 1}`];
  const flags = {
    'data-dir': join(folder, 'etcd'),
    'listen-client-urls': clients,
    'advertise-client-urls': clients,
    'listen-peer-urls': peers,
  };
  const args = Object.entries(flags).map(([name, value]) => `--${name}=${value}`);
  const etcd = spawn('/usr/bin/etcd', args, { stdio: 'ignore' });
  started.defer(() => void etcd.kill('SIGKILL'));
  const members = [1, 2].map(
    (n) => new Member(folder, `db${n}`, port + 2 * n, `127.0.0.1:${port}`, certificate),
  );
  for (const member of members) started.adopt(member, (open) => open.kill()).start();
  const find = (role: string) =>
    waitFor(`a member is ${role}`, async () => {
      for (const member of members) if (await member.is(role)) return member;
      return undefined;
    });
  const urlOf = (user: string, port: number, database: string) =>
    `postgres://${user}:${POSTGRES_PASSWORD}@127.0.0.1:${port}/${database}?sslmode=verify-full&sslrootcert=${certificate}`;
  await find('sync');
  const admin = urlOf('postgres', (await find('primary')).port, 'postgres').replace('127.0.0.1', 'localhost');
  await sql(admin, `CREATE ROLE lockholm LOGIN PASSWORD '${POSTGRES_PASSWORD}'`);
  await sql(admin, 'CREATE DATABASE lockholm OWNER lockholm');
  return { members, find, urlAt: (port: number) => urlOf('lockholm', port, 'lockholm') };
}
