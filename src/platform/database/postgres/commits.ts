/**
 * Group commit for PostgreSQL. A node has at most one commit statement in progress, and the changes that
 * arrive meanwhile are sent together in the next statement.
 */
import {
  type CommitResult,
  expectedStates,
  isDatabaseDown,
  type StoreChange,
  StoreError,
} from '../contract.ts';
import { prefixEnd } from '../prefix.ts';

/** A group ends at this many changes or characters, which bounds the time for which other nodes wait. */
const GROUP_CHANGES = 256;
const GROUP_CHARACTERS = 4 * 1024 * 1024;

export type Outcome = CommitResult | { readonly conflict: string };

interface Pending extends PromiseWithResolvers<CommitResult> {
  readonly json: string;
}
interface Group {
  readonly changes: Pending[];
  characters: number;
}

/** Queues changes, and sends them in order, in groups. */
export class CommitQueue {
  readonly #send: (changes: string) => Promise<readonly Outcome[]>;
  #last: Promise<unknown> = Promise.resolve();
  /** The last group in the queue, until it is sent. */
  #open: Group | undefined;
  readonly #unsent = new Set<Group>();

  /** `send` commits a JSON array of changes, and returns an outcome for each. */
  constructor(send: (changes: string) => Promise<readonly Outcome[]>) {
    this.#send = send;
  }

  commit(change: StoreChange): Promise<CommitResult> {
    const pending = { json: encodeChange(change), ...Promise.withResolvers<CommitResult>() };
    const group = this.#open ?? this.#openGroup();
    group.changes.push(pending);
    group.characters += pending.json.length;
    if (group.changes.length >= GROUP_CHANGES || group.characters >= GROUP_CHARACTERS) this.#open = undefined;
    return pending.promise;
  }

  /** Runs `work` after the earlier commits, and before the later ones. */
  between<T>(work: () => Promise<T>): Promise<T> {
    this.#open = undefined;
    const result = this.#last.then(work);
    this.#last = result.catch(() => undefined);
    return result;
  }

  #openGroup(): Group {
    const group: Group = { changes: [], characters: 0 };
    this.between(() => this.#commitGroup(group)).catch((error: unknown) => {
      for (const { reject } of group.changes) reject(error);
    });
    this.#open = group;
    this.#unsent.add(group);
    return group;
  }

  async #commitGroup(group: Group): Promise<void> {
    if (this.#open === group) this.#open = undefined;
    if (!this.#unsent.delete(group)) return;
    const changes = `[${group.changes.map(({ json }) => json).join()}]`;
    const outcomes = await this.#send(changes).catch(this.#failUnsent);
    for (const [i, { resolve, reject }] of group.changes.entries()) {
      const outcome = outcomes[i];
      if (outcome === undefined) reject(new StoreError('unavailable', 'the database returned no outcome'));
      else if ('position' in outcome) resolve(outcome);
      else reject(new StoreError('conflict', `row ${outcome.conflict} was changed by a concurrent commit`));
    }
  }

  /**
   * Fails all queued groups in an outage. Otherwise each would wait for its own full timeout, one after
   * another.
   */
  readonly #failUnsent = (error: unknown): never => {
    if (!isDatabaseDown(error)) throw error;
    for (const { changes } of this.#unsent) for (const { reject } of changes) reject(error);
    this.#unsent.clear();
    this.#open = undefined;
    throw error;
  };
}

const base64 = (bytes: Uint8Array): string =>
  Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength).toString('base64');

/** Encodes a change as the JSON that the SQL functions in migrations/ expect. Version 0 deletes a row. */
function encodeChange(change: StoreChange): string {
  const { put = [], delete: deleted = [], expectEmpty = [], newMacs = [], repairs = [] } = change;
  const putBack = repairs.flatMap(({ table, id, row }) => (row ? [{ ...row, table, id }] : []));
  const removed = repairs.filter(({ row }) => row === undefined);
  return JSON.stringify({
    expect: expectedStates(change).map(({ table, id, version, mac }) => ({ tbl: table, id, version, mac })),
    repairs: change.repairs?.map(({ table, id, foundMac }) => ({
      tbl: table,
      id,
      mac: foundMac && base64(foundMac),
    })),
    empty: expectEmpty.map(({ table, prefix, after = '', before = prefixEnd(prefix) }) => ({
      tbl: table,
      prefix,
      after,
      before,
      deleted: deleted.filter((row) => row.table === table && row.id.startsWith(prefix)).map(({ id }) => id),
    })),
    writes: [
      ...[...put, ...putBack].map(({ table, id, version, content, mac }) => ({
        tbl: table,
        id,
        version,
        content: base64(content),
        mac: base64(mac),
      })),
      ...[...deleted, ...removed].map(({ table, id }) => ({ tbl: table, id, version: 0 })),
    ],
    announce: [...(change.announce ?? []), ...putBack].map(({ table, id }) => ({ tbl: table, id })),
    macs: newMacs.map(({ table, id, mac, replaces }) => ({
      tbl: table,
      id,
      mac: base64(mac),
      replaces: base64(replaces),
    })),
    ledger: change.entries?.map((entry) => ({
      account: entry.account,
      bucket: entry.bucket,
      tbl: entry.table,
      row_count: entry.rowCount,
      row_bytes: entry.rowBytes,
      content_bytes: entry.contentBytes,
      provisioned_bytes: entry.provisionedBytes,
      processes: entry.processes,
    })),
    tallies: change.tallies,
    batch: change.batch && { data: base64(change.batch.data), mac: base64(change.batch.mac) },
  });
}
