/** A server with a backup, something of everything that it stores, and a way to compare all of that later. */

import assert from 'node:assert/strict';
import { hash } from 'node:crypto';
import { join } from 'node:path';
import { DatabaseSync } from 'node:sqlite';
import { registerScrub } from '../../src/cli/commands/admin/scrub.ts';
import { registerRecover } from '../../src/cli/commands/recover/index.ts';
import type { Row } from '../../src/platform/database/contract.ts';
import type { ScrubDescription } from '../../src/scrub/operations.ts';
import type { Site } from '../backup/site.ts';
import { credentialsIn, element, policyOf, succeeded } from '../support/any-service.ts';
import { inThisProcess } from '../support/command-line.ts';
import { seeded } from '../support/random.ts';

type Client = Pick<Site, 'call' | 's3' | 'kms'>;

const KMS = { 'x-amz-server-side-encryption': 'aws:kms' };
const VERSIONING = '<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>';

/** Runs `lockholm admin scrub`, and returns its exit code and what it reports. */
export async function scrub(data: string, ...flags: readonly string[]) {
  const args = ['scrub', '--json', '--data', data, ...flags];
  const { code, stdout, stderr } = await inThisProcess(registerScrub, args, {});
  assert.notEqual(stdout, '', stderr);
  return { code, stderr, ...(JSON.parse(stdout) as ScrubDescription) };
}

const notNeeded = () => assert.fail('only a held server needs the settings of its backup');
const noSettings = {
  flags: [],
  seal: notNeeded,
  hasKeyHost: notNeeded,
  requireSealOpens: notNeeded,
  store: notNeeded,
  bucket: notNeeded,
  proxies: notNeeded,
  key: notNeeded,
};

export const recover = (data: string, ...flags: readonly string[]) =>
  inThisProcess(
    (program) => registerRecover(program, noSettings, () => assert.fail('no drill is due')),
    ['recover', '--data', data, ...flags],
    {},
  );

/** Runs the command that `lockholm recover` prints for refused and damaged rows. */
export async function followRecover(data: string): Promise<void> {
  const { stdout } = await recover(data);
  const [, digest = ''] = /lockholm recover --rows (\w+) --yes/.exec(stdout) ?? assert.fail(stdout);
  const { code, stderr } = await recover(data, '--rows', digest, '--yes');
  assert.equal(code, /Restart the server|For the/.test(stderr) ? 3 : 0, stderr);
}

/** Opens the database of a data folder, as an attacker would. */
export const openDatabase = (data: string) =>
  new DatabaseSync(join(data, 'lockholm.db'), { timeout: 30_000 });

export function rowsIn(data: string): Row[] {
  using database = openDatabase(data);
  const all =
    'SELECT tbl AS "table", id, CAST(version AS REAL) AS version, content, mac FROM row ORDER BY 1, 2';
  return database
    .prepare(all)
    .all()
    .map(({ table, id, version, content, mac }) => ({
      table: String(table),
      id: String(id),
      version: Number(version),
      content: content as Uint8Array,
      mac: mac as Uint8Array,
    }));
}

export function updateRow(database: DatabaseSync, { table, id, version, content, mac }: Row): void {
  const sql = 'UPDATE row SET version = ?, content = ?, mac = ? WHERE tbl = ? AND id = ?';
  const { changes } = database.prepare(sql).run(version, content, mac, table, id);
  assert.equal(changes, 1, `${table} has no row ${id}`);
}

export function writeRow(data: string, row: Row): void {
  using database = openDatabase(data);
  updateRow(database, row);
}

/** Returns a copy of the bytes in which one bit differs. */
export function flipped(bytes: Uint8Array, bit: number): Buffer {
  const copy = Buffer.from(bytes);
  copy.writeUInt8(copy.readUInt8(bit >> 3) ^ (1 << (bit & 7)), bit >> 3);
  return copy;
}

export class Estate {
  readonly #client: Client;
  readonly #objects = new Map<string, Buffer>();
  readonly #ciphertexts: string[] = [];
  /** Each asserts that a right which was revoked does not work. */
  readonly #revocations: (() => Promise<void>)[] = [];

  constructor(client: Client) {
    this.#client = client;
  }

  /** Adds small, large, versioned and multipart objects, a key that is in use, and four revocations. */
  async add(name: string): Promise<void> {
    const { s3, kms } = this.#client;
    const { bytes } = seeded(name);
    const bucket = `/bucket-${name}`;
    succeeded(await s3('PUT', bucket));
    succeeded(
      await s3('PUT', `${bucket}?versioning`, {
        body: VERSIONING,
        headers: { 'Content-MD5': hash('md5', VERSIONING, 'base64') },
      }),
    );
    const put = async (key: string, size: number, headers = {}) => {
      const body = Buffer.alloc(size, bytes(61));
      const reply = await s3('PUT', `${bucket}/${key}`, { body, headers });
      succeeded(reply);
      this.#objects.set(`${bucket}/${key}`, body);
      this.#objects.set(`${bucket}/${key}?versionId=${reply.headers['x-amz-version-id']}`, body);
    };
    for (const size of [300, 5000]) await put('small', size);
    await put('small-kms', 2000, KMS);
    await put('large', 150_000, KMS);
    const joined = `${bucket}/joined`;
    const upload = `uploadId=${element(succeeded(await s3('POST', `${joined}?uploads`)), 'UploadId')}`;
    const body = Buffer.alloc(70_000, bytes(61));
    const { etag } = (await s3('PUT', `${joined}?partNumber=1&${upload}`, { body })).headers;
    const parts = `<CompleteMultipartUpload><Part><PartNumber>1</PartNumber><ETag>${etag}</ETag></Part></CompleteMultipartUpload>`;
    succeeded(await s3('POST', `${joined}?${upload}`, { body: parts }));
    this.#objects.set(joined, body);
    const { KeyId } = (await kms('CreateKey')).KeyMetadata;
    await kms('CreateAlias', { AliasName: `alias/${name}`, TargetKeyId: KeyId });
    this.#ciphertexts.push((await kms('Encrypt', { KeyId, Plaintext: 'a2VwdA==' })).CiphertextBlob);
    await this.#grantAndRevoke(name, bucket);
  }

  /** Asserts that no read gives wrong bytes, and that nothing revoked works. Reads may fail. */
  async requireSafe(): Promise<void> {
    await this.#compare(false);
  }

  /** Like `requireSafe`, and every read must succeed. */
  async requireWhole(): Promise<void> {
    await this.#compare(true);
  }

  async #compare(isWhole: boolean): Promise<void> {
    const { s3, call } = this.#client;
    for (const [path, body] of this.#objects) {
      // A download that has begun is cut off.
      const reply = await s3('GET', path).catch(() => undefined);
      if (isWhole || reply?.status === 200) assert.ok(reply?.bytes.equals(body), `${path}: ${reply?.code}`);
    }
    for (const CiphertextBlob of this.#ciphertexts) {
      const { status, text } = await call('kms:Decrypt', { CiphertextBlob });
      if (isWhole || status === 200) assert.equal(JSON.parse(text).Plaintext, 'a2VwdA==', text);
    }
    for (const requireRevoked of this.#revocations) await requireRevoked();
  }

  /**
   * The backup has each permission before it is revoked, because every such call waits for a recovery point.
   */
  async #grantAndRevoke(UserName: string, bucket: string): Promise<void> {
    const { call, s3, kms } = this.#client;
    const iam = async (name: string, input = {}) =>
      succeeded(await call(`iam:${name}`, { UserName, ...input }));
    const allow = (PolicyName: string, Action: string) =>
      iam('PutUserPolicy', {
        PolicyName,
        PolicyDocument: policyOf({ Effect: 'Allow', Action, Resource: '*' }),
      });
    await iam('CreateUser');
    await allow('kept', 'kms:ListAliases');
    await allow('revoked', 'kms:ListKeys');
    const active = credentialsIn(await iam('CreateAccessKey'));
    const inactive = credentialsIn(await iam('CreateAccessKey'));
    const { KeyId } = (await kms('CreateKey')).KeyMetadata;
    succeeded(await s3('PUT', `${bucket}/deleted`, { body: 'deleted' }));
    await iam('DeleteUserPolicy', { PolicyName: 'revoked' });
    await iam('UpdateAccessKey', { AccessKeyId: inactive.accessKeyId, Status: 'Inactive' });
    await kms('DisableKey', { KeyId });
    succeeded(await s3('DELETE', `${bucket}/deleted`));
    this.#revocations.push(async () => {
      const replies = [
        await call('kms:ListKeys', {}, { credentials: active }),
        await call('kms:ListAliases', {}, { credentials: inactive }),
        await call('kms:Encrypt', { KeyId, Plaintext: 'a2VwdA==' }),
        await s3('GET', `${bucket}/deleted`),
      ];
      for (const { status, text } of replies) assert.notEqual(status, 200, text);
    });
  }
}
