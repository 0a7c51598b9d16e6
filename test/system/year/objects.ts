/**
 * A tenant's two buckets. In `papers`, a few names are overwritten all year, and a lifecycle rule
 * expires their older versions. In `records`, each object is locked for a time, and is under a key in the
 * tenant's HSMs. So the live data stays level after the first weeks.
 */
import assert from 'node:assert/strict';
import { hash, randomBytes } from 'node:crypto';
import { DAY_MS } from '../../../src/base/clock.ts';
import { element, succeeded } from '../../support/any-service.ts';
import { HOUR_MS } from './clock.ts';
import type { Keys } from './keys.ts';
import type { Holdings, Selection, Tenant } from './tenant.ts';

interface Version {
  readonly path: string;
  readonly url: string;
  readonly size: number;
  readonly digest: string;
  /** When its lock ends, or when the lifecycle rule may expire it. */
  due: number;
}

const NAMES = 8;
const NONCURRENT_DAYS = 20;
const LOCK_DAYS = 30;
const ABANDONED_UPLOAD_DAYS = 7;
/** The smaller ones are kept in rows, and the larger ones in files. */
const SIZES = [100, 4000, 70_000, 300_000];

export class Objects implements Holdings {
  readonly papers: string;
  readonly #records: string;
  readonly #tenant: Tenant;
  readonly #keys: Keys;
  #papersKey = '';
  #versions: Version[] = [];
  #locked: Version[] = [];
  readonly #removed: Version[] = [];

  constructor(tenant: Tenant, keys: Keys) {
    this.#tenant = tenant;
    this.#keys = keys;
    this.papers = `${tenant.name}-papers`;
    this.#records = `${tenant.name}-records`;
  }

  get liveBytes(): number {
    return [...this.#versions, ...this.#locked].reduce((sum, { size }) => sum + size, 0);
  }

  /** The SHA-256 digests of the current versions in `papers`. */
  get currentDigests(): readonly string[] {
    return this.#versions.filter(({ due }) => due === Infinity).map(({ digest }) => digest);
  }

  async create(): Promise<void> {
    const { papers } = this;
    await this.#put(`/${papers}`, '');
    await this.#put(
      `/${papers}?versioning`,
      '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>',
    );
    await this.#put(
      `/${papers}?lifecycle`,
      '<LifecycleConfiguration><Rule><Filter/><Status>Enabled</Status><NoncurrentVersionExpiration>' +
        `<NoncurrentDays>${NONCURRENT_DAYS}</NoncurrentDays>` +
        '</NoncurrentVersionExpiration></Rule></LifecycleConfiguration>',
    );
    this.#papersKey = await this.#encryptWith(papers, await this.#keys.createKey());
    await this.#put(`/${this.#records}`, '', { 'x-amz-bucket-object-lock-enabled': 'true' });
    await this.#encryptWith(this.#records, await this.#keys.createKey(true));
  }

  /** Moves `papers` to a new key, and deletes the old one. */
  async rekey(): Promise<void> {
    const old = this.#papersKey;
    this.#papersKey = await this.#encryptWith(this.papers, await this.#keys.createKey());
    await this.#tenant.run(`key rekey ${this.papers} --key ${this.#papersKey} --yes`);
    await this.#keys.deleteKey(old);
  }

  async work(day: number): Promise<void> {
    const tenant = this.#tenant;
    const paper = await this.#write(`/${this.papers}/paper-${tenant.random.below(NAMES)}`, Infinity);
    // S3 rounds the time of an expiry up to midnight.
    const expiry = Math.ceil((Date.now() - 60_000) / DAY_MS + NONCURRENT_DAYS) * DAY_MS;
    for (const older of this.#versions)
      if (older.path === paper.path) older.due = Math.min(older.due, expiry);
    this.#versions.push(paper);

    const until = Date.now() + LOCK_DAYS * DAY_MS;
    const lock = {
      'x-amz-object-lock-mode': 'COMPLIANCE',
      'x-amz-object-lock-retain-until-date': new Date(until).toISOString(),
    };
    this.#locked.push(await this.#write(`/${this.#records}/record-${day}`, until, lock));
    await this.#removeUnlocked();
    if (tenant.random.below(10) === 0) await this.#abandonUpload();
  }

  async check(some: Selection): Promise<void> {
    const tenant = this.#tenant;
    const isExpired = ({ due }: Version) => tenant.site.isOverdue(due + DAY_MS);
    const expired = this.#versions.filter(isExpired);
    this.#versions = this.#versions.filter((version) => !expired.includes(version));
    for (const { url } of [...expired, ...some(this.#removed.slice(-50))])
      assert.equal((await tenant.s3('GET', url)).status, 404, `${url} should be gone`);
    this.#removed.push(...expired);

    const kept = this.#versions.filter(({ due }) => Date.now() + HOUR_MS < due);
    for (const { url, digest } of [...some(kept), ...some(this.#locked)]) {
      const { status, bytes, text } = await tenant.s3('GET', url);
      assert.equal(status, 200, status === 200 ? '' : `${url} cannot be read: ${text}`);
      assert.equal(hash('sha256', bytes), digest, `${url} has other content`);
    }
    for (const { url } of some(this.#locked.filter(({ due }) => Date.now() + HOUR_MS < due)))
      assert.equal((await tenant.s3('DELETE', url)).status, 403, `${url} was deleted in spite of its lock`);

    const oldest = element(succeeded(await tenant.s3('GET', `/${this.papers}?uploads`)), 'Initiated');
    const due = Date.parse(oldest) + ABANDONED_UPLOAD_DAYS * DAY_MS;
    assert.ok(oldest === '' || !tenant.site.isOverdue(due), `the upload of ${oldest} was not removed`);
  }

  /** After the server was off, locks end late by as much as its status says. */
  async #removeUnlocked(): Promise<void> {
    const tenant = this.#tenant;
    for (const version of this.#locked.filter(({ due }) => due < Date.now())) {
      const { status, text } = await tenant.s3('DELETE', version.url);
      if (status === 204) {
        this.#locked = this.#locked.filter((other) => other !== version);
        this.#removed.push(version);
        continue;
      }
      const delay = ((await tenant.site.status()).Jobs.LockDelayHours ?? 0) * HOUR_MS;
      assert.ok(
        !tenant.site.isOverdue(version.due + delay),
        `the lock of ${version.url} does not end: ${text}`,
      );
    }
  }

  async #abandonUpload(): Promise<void> {
    const path = `/${this.papers}/upload`;
    const id = element(succeeded(await this.#tenant.s3('POST', `${path}?uploads`)), 'UploadId');
    await this.#put(`${path}?partNumber=1&uploadId=${id}`, randomBytes(100_000));
  }

  async #write(path: string, due: number, headers = {}): Promise<Version> {
    const body = randomBytes(this.#tenant.random.pick(SIZES));
    const url = `${path}?versionId=${(await this.#put(path, body, headers)).headers['x-amz-version-id']}`;
    return { path, url, size: body.length, digest: hash('sha256', body), due };
  }

  async #encryptWith(bucket: string, key: string): Promise<string> {
    await this.#put(
      `/${bucket}?encryption`,
      '<ServerSideEncryptionConfiguration><Rule><ApplyServerSideEncryptionByDefault>' +
        `<SSEAlgorithm>aws:kms</SSEAlgorithm><KMSMasterKeyID>${key}</KMSMasterKeyID>` +
        '</ApplyServerSideEncryptionByDefault></Rule></ServerSideEncryptionConfiguration>',
    );
    return key;
  }

  async #put(path: string, body: string | Buffer, more = {}) {
    const headers = { 'Content-MD5': hash('md5', body, 'base64'), ...more };
    const reply = await this.#tenant.s3('PUT', path, { body, headers });
    assert.equal(reply.status, 200, `PUT ${path} failed: ${reply.text}`);
    return reply;
  }
}
