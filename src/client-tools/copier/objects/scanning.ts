/**
 * Scans objects for KMS ciphertexts while they are copied, so that those ciphertexts can be adopted (made
 * decryptable at the destination).
 *
 * A version is scanned before its copy commits, because later runs do not download it again. If the adoption
 * fails, the version is still copied, but the destination first gets an `open` record for that version. Later
 * runs scan the copy of each version that has an open record, and report the migration as incomplete until
 * its ciphertexts are adopted.
 */
import { hash } from 'node:crypto';
import { ApiFailure } from '../../../base/aws/api-failure.ts';
import type { Scanner } from '../contract.ts';
import type { OpenJob } from './connection.ts';
import { addressOf } from './details.ts';
import { Download } from './download.ts';
import { metadataOf } from './headers.ts';
import type { KeyPair } from './listing.ts';

/**
 * The number of bytes to scan if an object is too large to be scanned whole. Only a ciphertext in the
 * object's header can then be found.
 */
const START_BYTES = 256 * 1024;
const OPEN = 'open';

/** Scans the objects of one bucket, and tracks the versions that must be scanned again. */
export class CiphertextScan {
  readonly #job: OpenJob;
  readonly #scanner: Scanner;
  /**
   * The value of the field `Source` in this bucket's records. It is unique to the bucket, so that its records
   * can be listed separately.
   */
  readonly #recordSource: string;
  /** The names of the open records. */
  readonly #open = new Set<string>();

  private constructor(job: OpenJob, scanner: Scanner) {
    this.#job = job;
    this.#scanner = scanner;
    this.#recordSource = `unadopted:${job.toBucket}`;
  }

  static async open(job: OpenJob, scanner: Scanner): Promise<CiphertextScan> {
    const scanning = new CiphertextScan(job, scanner);
    let After: string | undefined;
    do {
      const page = await job.lockholm('ListMigrationRecords', { Source: scanning.#recordSource, After });
      for (const { Name, Value } of page.Records) if (Value === OPEN) scanning.#open.add(Name);
      After = page.Next;
    } while (After !== undefined);
    return scanning;
  }

  get hasOpenRecords(): boolean {
    return this.#open.size > 0;
  }

  /** Scans a version that is about to be copied. `name` is its name at the source. */
  async scan(key: string, name: string, download: Download): Promise<void> {
    if (!(await this.#adopt(key, download))) await this.#record(recordName(key, name), OPEN, undefined);
  }

  /** Rescans the copies of a key that have an open record. */
  async rescan({ key, here }: KeyPair): Promise<void> {
    if (this.#open.size === 0) return;
    const { destination } = this.#job;
    for (const version of here) {
      const { sourceName = '', size } = version;
      const record = recordName(key, sourceName);
      if (size === undefined || !this.#open.has(record)) continue;
      const isAdopted = await destination.retry(async () => {
        const download = await Download.open(
          destination,
          addressOf(key, version, version === here[0]),
          size,
          {},
        );
        return this.#adopt(key, download).finally(() => download.close());
      });
      if (isAdopted) await this.#record(record, 'done', OPEN);
    }
  }

  async #adopt(key: string, download: Download): Promise<boolean> {
    const { limit } = this.#scanner;
    const head = await download.peek(download.size <= limit ? limit : Math.min(limit, START_BYTES));
    return this.#scanner.scan(`s3://${this.#job.bucket}/${key}`, head, metadataOf(download.headers));
  }

  async #record(Name: string, Value: string, Expected: string | undefined): Promise<void> {
    try {
      await this.#job.lockholm('PutMigrationRecord', { Source: this.#recordSource, Name, Value, Expected });
    } catch (error) {
      // A conflict means that an earlier attempt or another run has written the same record.
      if (!(error instanceof ApiFailure && error.code === 'ConflictException')) throw error;
    }
  }
}

const recordName = (key: string, name: string): string => hash('sha256', JSON.stringify([key, name]));
