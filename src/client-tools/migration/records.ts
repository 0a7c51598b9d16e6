/**
 * Migration records, which store what earlier runs of `lockholm migrate` have copied. They are kept on the
 * destination server and not on the local disk, so a migration can continue on another machine. The format is
 * described in docs/internals/decisions/migration.md.
 *
 * In this file, *here* means the destination. A *cutover* opens a copied key or bucket to applications.
 */

import { ApiFailure } from '../../base/aws/api-failure.ts';
import { CUTOVER_PREFIX, type CutoverState } from '../../base/aws/migration.ts';
import { developmentDataMessage } from '../../base/development-data.ts';
import { Failure } from '../../base/failure.ts';
import { isObject } from '../../base/text/json.ts';
import { parseJson } from '../../base/text/parse-json.ts';
import type { CallLockholm } from '../copier/contract.ts';
import { ABSENT } from './items.ts';

/**
 * The record of one item (a resource or one of its settings). `source`, `wanted` and `here` are hashes of the
 * item's value.
 */
export interface ItemRecord {
  /**
   * An item is `begun` before its first write, and `done` after its last. A resource is `kept` if it existed
   * here before the migration.
   */
  readonly state: 'begun' | 'done' | 'kept';
  /** The value at the source. */
  readonly source: string;
  /** The source's value after translation for the destination. */
  readonly wanted: string;
  /** The value at the destination: before the write if the state is `begun`, and otherwise after it. */
  readonly here: string;
}

/** The version of an item record's format, which is stored with each such record. */
const RECORD_VERSION = 1;

/**
 * Throws Failure if a value is an item record in another format. A run that misread it could take a bucket
 * that is in use for a mirror, and delete its objects.
 */
function requireKnownVersion(name: string, value: string): void {
  const record = parseJson(value);
  if (!isObject(record) || record.version === RECORD_VERSION) return;
  throw new Failure(
    record.version === undefined
      ? `${developmentDataMessage(`The migration record of ${name}`)}.`
      : `The migration record of ${name} is from a newer version of Lockholm. Upgrade this command.`,
  );
}

/** The migration records of one source account. They are loaded once, and written with compare-and-swap. */
export class Records {
  readonly #lockholm: CallLockholm;
  readonly #source: string;
  /**
   * The prefix of record names, which is the account id. It is needed because all AWS accounts count as one
   * source.
   */
  readonly #prefix: string;
  readonly #values = new Map<string, string>();
  /**
   * The cutover records, by resource ARN. Their names have no account prefix, because the server reads them
   * too.
   */
  readonly #cutovers = new Map<string, string>();
  /** The other accounts of the same source that have a record of a bucket, by the bucket's ARN. */
  readonly #otherAccounts = new Map<string, string>();

  private constructor(lockholm: CallLockholm, source: string, account: string) {
    this.#lockholm = lockholm;
    this.#source = source;
    this.#prefix = `${account} `;
  }

  /** Rejects with Failure if another version of Lockholm wrote one of the account's item records. */
  static async load(lockholm: CallLockholm, source: string, account = 'store'): Promise<Records> {
    const records = new Records(lockholm, source, account);
    let After: string | undefined;
    do {
      const page = await lockholm('ListMigrationRecords', { Source: source, After });
      for (const { Name, Value } of page.Records) {
        if (Name.startsWith(records.#prefix)) records.#values.set(Name.slice(records.#prefix.length), Value);
        if (Name.startsWith(CUTOVER_PREFIX)) records.#cutovers.set(Name.slice(CUTOVER_PREFIX.length), Value);
        const [, owner, bucket] = /^(\d{12}) (arn:aws:s3:::[^#]+)$/.exec(Name) ?? [];
        if (owner && bucket && owner !== account) records.#otherAccounts.set(bucket, owner);
      }
      After = page.Next;
    } while (After !== undefined);
    for (const [name, value] of records.#values) requireKnownVersion(name, value);
    return records;
  }

  has(name: string): boolean {
    return this.#values.has(name);
  }

  /**
   * Returns the names of the copied resources and grants that the source still had when they were last
   * recorded.
   */
  findCopied(): readonly string[] {
    return [...this.#values.keys()].filter((name) => {
      const record = /^arn:[^#]*(?:$|#grant-)/.test(name) ? this.get(name) : undefined;
      return record !== undefined && record.state !== 'kept' && record.wanted !== ABSENT;
    });
  }

  /** Returns another account of the same source from which a bucket with this ARN was copied. */
  findOtherAccount(arn: string): string | undefined {
    return this.#otherAccounts.get(arn);
  }

  hasKeysIn(region: string): boolean {
    return this.#values.keys().some((name) => name.startsWith(`arn:aws:kms:${region}:`));
  }

  get(name: string): ItemRecord | undefined {
    const text = this.#values.get(name);
    if (text === undefined) return undefined;
    const record = parseJson(text);
    const { state, source, wanted: desired, here } = isObject(record) ? record : {};
    if (state !== 'begun' && state !== 'done' && state !== 'kept')
      throw new Failure(`The migration record of ${name} is not valid.`);
    return { state, source: String(source), wanted: String(desired), here: String(here) };
  }

  /** Returns the text of a record that was stored as a string. */
  getText(name: string): string | undefined {
    const value = parseJson(this.#values.get(name) ?? 'null');
    return typeof value === 'string' ? value : undefined;
  }

  /** Returns the rest of each name that begins with the prefix. */
  namesAfter(prefix: string): readonly string[] {
    return [...this.#values.keys()].flatMap((name) =>
      name.startsWith(prefix) ? name.slice(prefix.length) : [],
    );
  }

  get cutovers(): ReadonlyMap<string, string> {
    return this.#cutovers;
  }

  /**
   * Stores a record. Resolves to false if another run has changed the record since it was loaded, or has
   * begun a cutover.
   */
  put(name: string, record: ItemRecord | string | true): Promise<boolean> {
    const value = typeof record === 'object' ? { version: RECORD_VERSION, ...record } : record;
    return this.#put(this.#values, this.#prefix, name, JSON.stringify(value));
  }

  /**
   * Stores a resource's cutover state. Resolves to false if another run has changed the state since it was
   * loaded.
   */
  async setCutover(arn: string, state: CutoverState): Promise<boolean> {
    return this.#cutovers.get(arn) === state || this.#put(this.#cutovers, CUTOVER_PREFIX, arn, state);
  }

  async #put(values: Map<string, string>, prefix: string, name: string, Value: string): Promise<boolean> {
    try {
      await this.#lockholm('PutMigrationRecord', {
        Source: this.#source,
        Name: prefix + name,
        Value,
        Expected: values.get(name),
      });
    } catch (error) {
      if (error instanceof ApiFailure && error.code === 'ConflictException') return false;
      throw error;
    }
    values.set(name, Value);
    return true;
  }
}
