/**
 * Two nodes that `lockholm init` has made, with PostgreSQL, a volume host, and a certificate of 90 days from
 * the operator's CA. Another Lockholm has their buckets.
 */
import { execFileSync } from 'node:child_process';
import { copyFileSync, cpSync, mkdirSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join, resolve } from 'node:path';
import { type S3Call, s3Caller } from '../../s3/s3-raw.ts';
import { element, succeeded } from '../../support/any-service.ts';
import { machinesFlag } from '../../support/machines-setting.ts';
import { POSTGRES_PASSWORD, sql, startPostgres } from '../../support/postgres.ts';
import { eventually } from './clock.ts';
import { Machine } from './machine.ts';
import { bytesIn, totalOf } from './resources.ts';
import { addressOf, dataOf, Site, sealOf } from './site.ts';
import { postgresAt, prefixAt, type Sizes, type Storage } from './storage.ts';

const NEW_KEY = '-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes';
/**
 * The size of each table's files, including its indexes, dead rows and free space. The partitions of a table
 * are added together, and so are the system catalogs.
 */
const RELATION_SIZES = `
  SELECT
    CASE WHEN relnamespace::regnamespace::text = 'lockholm' THEN regexp_replace(relname, '_[0-9]+$', '')
      ELSE 'catalogs' END AS name,
    sum(pg_total_relation_size(oid)) AS bytes
  FROM pg_class WHERE relkind = 'r' AND NOT relisshared GROUP BY name`;
const FEED_TABLES = ['change', 'commit_mark'];

const nextSealOf = (node: Machine): string => join(dirname(sealOf(node)), 'next-seal');

export class Nodes extends Site {
  readonly servers = [new Machine('first'), new Machine('second')] as const;
  readonly #volumes = new Machine('volumes');
  readonly machines = [...this.servers, this.#volumes];
  readonly volumeHost = addressOf(3);
  override readonly ca = resolve('ca.pem');
  readonly #buckets = new Machine('buckets');
  /** The files that the settings name. Both nodes have them at the same path. */
  readonly #keys = resolve('keys');
  #database = '';

  get storage(): Storage {
    const prefixIn = (bucket: string) => prefixAt(this.#store, bucket, 'year/');
    return { ...postgresAt(this.#database), content: prefixIn('objects'), backup: prefixIn('backup') };
  }

  async setUp(): Promise<void> {
    const key = (name: string) => join(this.#keys, name);
    mkdirSync(this.#keys);
    this.#openssl(`req -x509 ${NEW_KEY} -subj /CN=operator -days 3650 -keyout ../ca.key -out ../ca.pem`);
    this.#issueCertificate();
    this.#database = (await startPostgres({}, { folder: resolve('postgres') })).url;
    writeFileSync(key('password'), POSTGRES_PASSWORD, { mode: 0o600 });
    await this.#volumes.start(
      `serve --as volume-host --data data --listen ${addressOf(3)}:4570`,
      / keeps volumes at /,
    );
    copyFileSync(this.#volumes.path('data', 'volume-host-key'), key('volumes'));
    await this.#buckets.start(`serve --listen ${addressOf(4)}:4566 --console-listen off`, / serves http:/);
    copyFileSync(this.#buckets.path('data', 'credentials'), key('buckets'));
    const buckets = ['objects', 'backup'];
    for (const name of buckets) await eventually('a bucket', () => this.#callStore('PUT', `/${name}`));

    await this.init(
      [
        `--store ${this.#database.replace(`:${POSTGRES_PASSWORD}`, '')} --store-size 100GiB`,
        `--store-password-file ${key('password')} --tls-cert ${key('tls.pem')} --tls-key ${key('tls.key')}`,
        ...machinesFlag({ kind: 'volume-host', address: `${addressOf(3)}:4570`, key: key('volumes') }),
        ...buckets.map(
          (name) =>
            `--${name} s3://${name}/year --${name}-endpoint http://${addressOf(4)}:4566 ` +
            `--${name}-credentials ${key('buckets')}`,
        ),
      ].join(' '),
    );
    const [first, second] = this.servers;
    cpSync(dirname(sealOf(first)), dirname(sealOf(second)), { recursive: true });
    this.#copySettings();
    await second.run('init --another-node --folder server');
    await this.start(second);
  }

  override async shareSettings(): Promise<void> {
    this.#copySettings();
    await this.servers[1].run('admin reload');
  }

  #copySettings(): void {
    const [first, second] = this.servers;
    const settings = readFileSync(first.path('server', 'lockholm.yaml'), 'utf8')
      .replaceAll(first.folder, second.folder)
      .replaceAll(`listen: ${addressOf(1)}`, `listen: ${addressOf(2)}`);
    writeFileSync(second.path('server', 'lockholm.yaml'), settings);
  }

  override async renewCertificate(): Promise<void> {
    this.#issueCertificate();
    for (const node of this.servers) await node.run('admin reload');
  }

  /** Follows "Change the seal" in docs/deployment/high-availability.md. */
  async rotateSeal(): Promise<void> {
    const install = (): void => {
      renameSync(nextSealOf(this.operator), join(this.recovery, 'seal'));
      for (const node of this.servers) copyFileSync(join(this.recovery, 'seal'), sealOf(node));
    };
    await this.runApproved('seal rotate --yes');
    install();
    await this.stopAll();
    await this.startAll();
    await eventually('the nodes write the next seal', install);
    // See docs/deployment/external-object-storage.md, "Make deleted backups unreadable".
    this.backupsKeptFrom = Date.now();
    // A node reads its seal when it starts.
    for (const node of this.servers) {
      await node.stop();
      await this.start(node);
    }
  }

  async replaceServer(): Promise<void> {
    await this.operator.destroy();
    await this.operator.run(`init --folder server --restore ${this.recovery}`);
    await this.start(this.operator);
  }

  async findOldestBackup(): Promise<number> {
    const page = await this.#callStore('GET', '/backup?prefix=year/points/&max-keys=1');
    return Date.parse(element(page, 'LastModified'));
  }

  async measureDisks() {
    const relations = await sql(this.#database, RELATION_SIZES);
    const { feed = [], others = [] } = Object.groupBy(
      relations.map(({ name, bytes }) => [String(name), Number(bytes)] as const),
      ([name]) => (FEED_TABLES.includes(name) ? 'feed' : 'others'),
    );
    const data: Sizes = [
      ...others.map(([name, bytes]) => [`PostgreSQL ${name}`, bytes] as const),
      ['data directories of the nodes', bytesIn(...this.servers.map(dataOf))],
      ['volume host', bytesIn(this.#volumes.path('data'))],
      ['object bucket', totalOf(await this.storage.content.list())],
    ];
    return { data, changeFeed: totalOf(feed), backup: totalOf(await this.storage.backup.list()) };
  }

  async #callStore(method: string, path: string): Promise<string> {
    return succeeded(await this.#store(method, path));
  }

  /** Each caller has new connections, because a skip of the clock ends those that are idle. */
  get #store(): S3Call {
    return s3Caller({
      endpoint: `http://${addressOf(4)}:4566`,
      credentialsFile: join(this.#keys, 'buckets'),
    });
  }

  #issueCertificate(): void {
    this.#openssl(
      `req -x509 ${NEW_KEY} -subj /CN=nodes -days 90 -CA ../ca.pem -CAkey ../ca.key -keyout tls.key ` +
        `-out tls.pem -addext subjectAltName=IP:${addressOf(1)},IP:${addressOf(2)} ` +
        '-addext basicConstraints=CA:FALSE',
    );
  }

  #openssl(line: string): void {
    execFileSync('openssl', line.split(' '), { cwd: this.#keys, stdio: 'pipe' });
  }
}
