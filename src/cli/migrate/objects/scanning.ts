/**
 * Passes content to the scanner, and remembers the versions whose blobs it could not adopt.
 *
 * A version is scanned before its copy commits, because no later run reads it again. If the scan fails, the
 * version is copied all the same, but a migration record is written first. Later runs scan the copy of each
 * version that has an open record, and so stay incomplete until its blobs are adopted.
 */
import { hash } from 'node:crypto';
import { ApiFailure } from '../../api-client.ts';
import type { Scanner } from '../contract.ts';
import type { OpenJob } from './connection.ts';
import { addressOf } from './details.ts';
import { Download } from './download.ts';
import { metadataOf } from './headers.ts';
import type { KeyPair } from './listing.ts';

/** If an object is too large to be scanned whole, only a header at its start can be found. */
const START_BYTES = 256 * 1024;
const OPEN = 'open';

export class Scanning {
  readonly #job: OpenJob;
  readonly #scanner: Scanner;
  /** The records of a bucket have a source of their own, so that they can be listed without the others. */
  readonly #recordSource: string;
  readonly #open = new Set<string>();

  private constructor(job: OpenJob, scanner: Scanner) {
    this.#job = job;
    this.#scanner = scanner;
    this.#recordSource = `unadopted:${job.toBucket}`;
  }

  static async open(job: OpenJob, scanner: Scanner): Promise<Scanning> {
    const scanning = new Scanning(job, scanner);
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

  /** Scans those copies of a key again that have an open record. */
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
      // An earlier attempt or another run has written the same.
      if (!(error instanceof ApiFailure && error.code === 'ConflictException')) throw error;
    }
  }
}

const recordName = (key: string, name: string): string => hash('sha256', JSON.stringify([key, name]));
