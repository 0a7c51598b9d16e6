/** Computes the leaf hashes of the audit log's Merkle tree, one for each entry. */

import { isDigested } from '@lockholm/audit-verifier/log/account-digest';
import { entryAccount, leafText } from '@lockholm/audit-verifier/log/entry';
import { HASH_SIZE } from '@lockholm/base/tlog/merkle';
import type { EncodedEvent, Journal, JournalEntry } from '@lockholm/platform/audit/contract';
import type { EntryFacts } from '@lockholm/platform/audit/entry-facts';

/** The leaf hashes of consecutive entries, beginning at the index `first`. */
export interface LeafRun {
  readonly first: number;
  readonly hashes: Buffer;
  /**
   * For each entry, the account whose digest (the periodic hash of that account's events) covers it, or the
   * empty string.
   */
  readonly accounts: string[];
}

/**
 * The maximum length of a run. Hashing this many leaves holds up the event loop for less than a millisecond.
 */
const RUN = 512;
const RECENT_RUNS = 256;

const newRun = (first: number): LeafRun => ({
  first,
  hashes: Buffer.alloc(RUN * HASH_SIZE),
  accounts: [],
});

function digestAccount(event: EncodedEvent, facts?: EntryFacts): string {
  if (facts?.type === 'AwsApiCall' && facts.errorCode === undefined) return facts.account;
  return isDigested(event) ? entryAccount(event) : '';
}

const endOf = ({ first, accounts }: LeafRun): number => first + accounts.length;

function addLeaf(run: LeafRun, entry: JournalEntry, facts?: EntryFacts): void {
  run.hashes.write(leafText(entry.envelope), run.accounts.length * HASH_SIZE, 'latin1');
  run.accounts.push(digestAccount(entry, facts));
}

/**
 * Caches the leaf hashes of recent entries, and computes older ones from the stored audit log. Hashing a new
 * entry while it is still in memory costs far less than reading it again.
 */
export class Leaves {
  readonly #journal: Pick<Journal, 'read'>;
  readonly #recent: LeafRun[] = [];

  constructor(journal: Pick<Journal, 'read'>) {
    this.#journal = journal;
  }

  /** Keeps the leaf of an entry. After a skipped entry, the earlier leaves are dropped. */
  readonly add = (entry: JournalEntry, facts?: EntryFacts): void => {
    let run = this.#recent.at(-1);
    const next = run ? endOf(run) : entry.index;
    if (entry.index < next) return;
    if (entry.index > next) this.#recent.length = 0;
    if (run === undefined || entry.index > next || run.accounts.length === RUN) {
      run = newRun(entry.index);
      if (this.#recent.push(run) > RECENT_RUNS) this.#recent.shift();
    }
    addLeaf(run, entry, facts);
  };

  /**
   * Yields the leaves from `from` up to but excluding `to`. It ends early if the audit log lacks an entry.
   */
  async *read(from: number, to: number): AsyncGenerator<LeafRun> {
    for (let next = from; next < to; ) {
      const recent = this.#recent.find((run) => run.first <= next && next < endOf(run));
      const oldest = this.#recent[0]?.first ?? 0;
      const runs = recent ? [recent] : this.#readBack(next, next < oldest ? Math.min(to, oldest) : to);
      const before = next;
      for await (const run of runs) {
        const start = next - run.first;
        const end = Math.min(to - run.first, run.accounts.length);
        if (start >= end) return;
        const hashes = run.hashes.subarray(start * HASH_SIZE, end * HASH_SIZE);
        yield { first: next, hashes, accounts: run.accounts.slice(start, end) };
        next = run.first + end;
      }
      if (next === before) return;
    }
  }

  async *#readBack(from: number, to: number): AsyncGenerator<LeafRun> {
    let run = newRun(from);
    for await (const entry of this.#journal.read(from)) {
      if (entry.index !== endOf(run) || entry.index >= to) break;
      addLeaf(run, entry);
      if (run.accounts.length < RUN) continue;
      yield run;
      run = newRun(entry.index + 1);
    }
    if (run.accounts.length > 0) yield run;
  }
}
