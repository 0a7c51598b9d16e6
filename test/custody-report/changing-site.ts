/** A self-hosted server whose keys, machines and providers change over time, for tests without a server. */

import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import type { Answers } from '../../src/cli/declarations/answers.ts';
import { Collector } from '../../src/custody-report/collect/collector.ts';
import { findWithHistory } from '../../src/custody-report/collect/subjects/subjects.ts';
import { collectEvidence } from '../../src/custody-report/evaluate/evidence/evidence.ts';
import { findActors } from '../../src/custody-report/evaluate/rate/find-actors.ts';
import { Reporter } from '../../src/custody-report/reporter/reporter.ts';
import { Clusters } from '../../src/custody-report/sources/hsms/clusters.ts';
import type { KnownBackup, Machine } from '../../src/custody-report/sources/sources.ts';
import type { Level } from '../../src/custody-rules/levels.ts';
import { recount } from '../../src/platform/database/recount.ts';
import { bucketTable, objectTable } from '../../src/s3/index.ts';
import { importing } from '../kms/importing.ts';
import { ACCOUNT, REGION, type TestKms } from '../support/kms.ts';
import { overwriteRow } from '../support/rows.ts';
import { backupAt, hsmKey, machine, sourcesOf } from './collected.ts';
import { Operator } from './declaring.ts';

export const [SERVER, HSM_HOST, VOLUME_HOST] = ['this', 'hsms.example', 'volumes.example'];
export const OWN: Answers = { provider: 'nobody' };
export const ACME: Answers = { provider: 'Acme', providerJurisdiction: 'US' };

const MINUTE_MS = 60_000;

const hex = (digits: number): string => randomBytes(digits).toString('hex').slice(0, digits);

/** The site's company is in Germany. Each change takes a minute of the test's clock. */
export class Site {
  backups: readonly KnownBackup[] = [];
  /** When the sessions were last revoked. By default, the operator revokes them after each change. */
  sessionsRevoked: number | undefined;
  readonly #kms: TestKms;
  readonly #imports: ReturnType<typeof importing>;
  readonly #operator = new Operator(0);
  #machine: Machine;
  #cluster: { readonly id: string } | undefined;

  constructor(kms: TestKms) {
    this.#kms = kms;
    this.#imports = importing(() => kms);
    const volumeHost = { id: 'volumes', names: [VOLUME_HOST], admitted: 0, end: null };
    const registered = [{ ...volumeHost, kind: 'volume-host', owner: 'operator' } as const];
    this.#machine = { ...machine, accessKeysInFolder: [], registered };
  }

  #tick(): number {
    this.#kms.clock.time += MINUTE_MS;
    return this.#kms.clock.time;
  }

  declare(host: string, answers: Answers): this {
    this.#operator.at(this.#tick()).declare(answers, host);
    this.#tick();
    return this;
  }

  /** Declares the company, and who provides each machine. */
  declareAll(providers: Readonly<Record<string, Answers>> = {}): this {
    this.declare(SERVER, { selfHosted: ACCOUNT, jurisdiction: 'Germany', ...(providers[SERVER] ?? OWN) });
    for (const host of [HSM_HOST, VOLUME_HOST])
      this.declare(host, { root: 'root', ...(providers[host] ?? OWN) });
    return this;
  }

  /** Moves the seal to a new key host, and rotates it. */
  useKeyHost(host: string, provider: Answers): this {
    const now = this.#tick();
    const { all = [], since = now } = this.#machine.keyHosts ?? {};
    const earlier = all.map((each) => ({ until: now, ...each }));
    const keyHosts = { since, all: [...earlier, { host, isLocal: false, admitted: now }] };
    this.#machine = { ...this.#machine, keyHosts, seal: { ...machine.seal, isOnKeyHost: true } };
    return this.declare(host, provider);
  }

  /** Leaves a quorum as the only way to unseal the server. */
  requireQuorum(): void {
    const slots = ['quorum-1'];
    this.#machine = {
      ...this.#machine,
      seal: { ...machine.seal, slots, heldSlots: slots, needsQuorum: true },
    };
  }

  createBackup(more: Partial<KnownBackup> = {}): void {
    this.backups = [...this.backups, backupAt(this.#tick(), more)];
  }

  deleteBackups(): void {
    const deleted = { time: this.#tick(), how: 'removed', entry: '' } as const;
    this.backups = this.backups.map((backup) => ({ ...backup, deleted: backup.deleted ?? deleted }));
  }

  async call(operation: string, input: object): Promise<void> {
    this.#tick();
    await this.#kms.call(operation, input);
  }

  async createKey(input: object = {}): Promise<string> {
    this.#tick();
    return (await this.#kms.call('CreateKey', input)).KeyMetadata.Arn;
  }

  async replicate(KeyId: string): Promise<string> {
    this.#tick();
    const input = { KeyId, ReplicaRegion: 'eu-west-3' };
    return (await this.#kms.call('ReplicateKey', input)).ReplicaKeyMetadata.Arn;
  }

  /** Imports the material into `key`, or into a new key. Returns the key's ARN. */
  async importKey(material: Uint8Array = randomBytes(32), key?: string, expiry?: object): Promise<string> {
    const arn = key ?? (await this.createKey({ Origin: 'EXTERNAL' }));
    this.#tick();
    await this.#imports.importInto(arn, material, expiry);
    return arn;
  }

  async destroyKey(KeyId: string): Promise<void> {
    await this.call('ScheduleKeyDeletion', { KeyId, PendingWindowInDays: 7 });
    await this.passDays(8);
  }

  async passDays(days: number): Promise<void> {
    await this.#imports.pass(days);
    await this.#imports.runJobs();
  }

  /** Creates a cluster on the HSM host, or on the server. Returns its id. */
  async createCluster(isOnServer = false, more: object = {}): Promise<string> {
    const id = `cluster-${hex(11).replaceAll(/[0189]/g, 'a')}`;
    const created = this.#tick();
    const hsm = { id: `hsm-${hex(11)}`, state: 'ACTIVE', beginning: 'first', created };
    await this.#writeCluster({
      ...{ account: ACCOUNT, region: REGION, id, family: id, state: 'ACTIVE', start: 'manual', created },
      ...{ subnets: {}, tags: [], nextBackup: 0, hsms: [isOnServer ? hsm : { ...hsm, machine: 'hsms' }] },
      ...(!isOnServer && { elsewhere: 'hsms', machines: [{ id: 'hsms', names: [HSM_HOST], since: 0 }] }),
      ...more,
    });
    return id;
  }

  /** Deletes the newest cluster, which has no HSM backups. */
  async deleteCluster(): Promise<void> {
    const deleted = { state: 'DELETED', deleted: this.#tick(), hsms: [], meteredHours: 1 };
    await this.#writeCluster({ ...(this.#cluster ?? assert.fail()), ...deleted });
  }

  /** Records an HSM backup of the newest cluster that has existed until now. */
  async expireHsmBackup(): Promise<void> {
    const [id, clusterId] = [`backup-${hex(11)}`, this.#cluster?.id];
    const row = {
      account: ACCOUNT,
      region: REGION,
      id,
      clusterId,
      family: clusterId,
      start: 'manual',
      tags: [],
    };
    const times = { state: 'DELETED', created: this.#tick(), deletion: this.#tick() };
    await overwriteRow(this.#kms.rows, 'hsm-backup', `${ACCOUNT}/${REGION}/${id}`, { ...row, ...times });
  }

  async #writeCluster<Row extends { readonly id: string }>(row: Row): Promise<void> {
    this.#cluster = row;
    await overwriteRow(this.#kms.rows, 'hsm-cluster', `${ACCOUNT}/${REGION}/${row.id}`, row);
  }

  createKeyInStore(cluster: string): Promise<string> {
    this.#tick();
    return hsmKey(this.#kms, cluster);
  }

  /** Stores an object under a KMS key, SSE-S3 or SSE-C. Returns the object's name. */
  async putObject(key: string): Promise<string> {
    const { rows } = this.#kms;
    const [bucket, created] = [`bucket-${hex(8)}`, this.#tick()];
    if (key === 'SSE-S3') await overwriteRow(rows, 's3-root', ACCOUNT, { id: ACCOUNT, created });
    const wrap =
      { 'SSE-S3': { by: 's3-root' }, 'SSE-C': { by: 'customer' } }[key] ??
      ({ by: 'kms', ...(await this.#dataKey(key)) } as const);
    await overwriteRow(rows, 'bucket', bucket, { account: ACCOUNT, region: REGION, created, key: '' });
    await overwriteRow(rows, 'object', `${bucket}/a`, {
      generation: '',
      modified: created,
      wrap,
      earlier: [],
    });
    await recount({ ...this.#kms, tables: { allTables: [bucketTable, objectTable] } });
    return `s3://${bucket}/a`;
  }

  async #dataKey(keyArn: string) {
    const { KeyMetadata } = await this.#kms.call('DescribeKey', { KeyId: keyArn });
    return { keyArn, materialId: KeyMetadata.CurrentKeyMaterialId ?? '' };
  }

  /** Creates a volume, and returns its id with functions that change it. */
  async createVolume(key: string) {
    const [id, created] = [`vol-${hex(17)}`, this.#tick()];
    const row = { id, pool: id, account: ACCOUNT, region: REGION, created, state: 'ready', earlier: [] };
    const dataKey = await this.#dataKey(key);
    const write = async (table: 'volume' | 'snapshot', name: string, more: object) => {
      const value = { ...row, id: name, dataKey, tags: [], ...more };
      await overwriteRow(this.#kms.rows, table, `${ACCOUNT}/${REGION}/${name}`, value);
      return name;
    };
    const attachment = () => ({ id, state: 'attached', time: this.#tick(), grants: [], keyHolders: [] });
    await write('volume', id, {});
    return {
      id,
      attach: () => write('volume', id, { attachment: attachment() }),
      detach: () => write('volume', id, {}),
      snapshot: () => write('snapshot', `snap-${hex(17)}`, { created: this.#tick(), sharedWith: [] }),
    };
  }

  get sources() {
    const { rows, clock } = this.#kms;
    const hsm = new Clusters({
      rows,
      now: () => clock.now(),
      machine: async () => this.#machine,
      serverBackups: async () => [],
      otherMachine: HSM_HOST,
      isOtherHere: () => false,
      stateOf: () => 'active',
      isAutoUnlock: () => false,
      recordExports: async () => true,
      copied: async () => new Set(),
    });
    const sources = { sessionKeysSince: () => this.sessionsRevoked ?? clock.now() };
    const given = { machine: this.#machine, backups: this.backups, hsm, sources };
    return sourcesOf(this.#kms, this.#operator.given(given));
  }

  ask(who: string, subject: string) {
    return new Reporter(this.sources).ask(who, subject);
  }

  /** Returns the level of each party. Unlike `ask`, it does not search for advice, which is slow. */
  async levels(subject: string, ...parties: readonly string[]): Promise<readonly Level[]> {
    const { sources } = this;
    const collector = await Collector.open(sources);
    assert.deepEqual(collector.warnings, []);
    const found = await findWithHistory(sources, subject);
    const evidence = await collectEvidence(sources, collector, found);
    return parties.map((who) => {
      const { levelRater, actors } = findActors(evidence, found.subject, who);
      return levelRater.placeWorst(actors).standing.level;
    });
  }
}
