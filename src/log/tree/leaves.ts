/** Supplies the leaf hashes of the journal to the tree. */
import { HASH_SIZE } from '../../core/tlog/merkle.ts';
import { isDigested } from '../../platform/audit/account-digest.ts';
import type { EncodedEvent, EventFacts, Journal } from '../../platform/audit/contract.ts';
import { entryAccount, leafText } from '../../platform/audit/entry.ts';

/** Consecutive entries. */
export interface LeafRun {
  readonly first: number;
  readonly hashes: Buffer;
  /** For each entry, the account whose digest covers it, or the empty string. */
  readonly accounts: string[];
}

/** Hashing this many leaves holds up the event loop for less than a millisecond. */
const RUN = 512;
const RECENT_RUNS = 256;

const newRun = (first: number): LeafRun => ({
  first,
  hashes: Buffer.alloc(RUN * HASH_SIZE),
  accounts: [],
});

function digestAccount(event: EncodedEvent & { readonly facts?: EventFacts }): string {
  if (event.facts?.type === 'AwsApiCall' && event.facts.errorCode === undefined) return event.facts.account;
  return isDigested(event) ? entryAccount(event) : '';
}

/** Journal files hash each entry as they write it. Keeping those hashes costs far less than reading the entries back. */
export class Leaves {
  readonly #journal: Pick<Journal, 'read'>;
  readonly #recent: LeafRun[] = [];

  constructor(journal: Pick<Journal, 'read'>) {
    this.#journal = journal;
  }

  /** Keeps the leaves of a durable write. Once called, it MUST be called for every write. */
  readonly add = (first: number, events: readonly EncodedEvent[], hashes: Buffer): void => {
    for (let at = 0; at < events.length; ) {
      let run = this.#recent.at(-1);
      if (run === undefined || run.accounts.length === RUN) {
        run = newRun(first + at);
        if (this.#recent.push(run) > RECENT_RUNS) this.#recent.shift();
      }
      const part = events.slice(at, at + RUN - run.accounts.length);
      hashes.copy(
        run.hashes,
        run.accounts.length * HASH_SIZE,
        at * HASH_SIZE,
        (at + part.length) * HASH_SIZE,
      );
      for (const event of part) run.accounts.push(digestAccount(event));
      at += part.length;
    }
  };

  /** Yields the entries before `to`. It ends early if the journal lacks one. */
  async *read(from: number, to: number): AsyncGenerator<LeafRun> {
    for (let next = from; next < to; ) {
      const recent = this.#recent.findLast(({ first }) => first <= next);
      const runs = recent ? [recent] : this.#readBack(next, Math.min(to, this.#recent[0]?.first ?? to));
      const before = next;
      for await (const run of runs) {
        const [start, end] = [next - run.first, Math.min(to - run.first, run.accounts.length)];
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
      if (entry.index !== run.first + run.accounts.length || entry.index >= to) break;
      run.hashes.write(leafText(entry.envelope), run.accounts.length * HASH_SIZE, 'latin1');
      if (run.accounts.push(digestAccount(entry)) < RUN) continue;
      yield run;
      run = newRun(entry.index + 1);
    }
    if (run.accounts.length > 0) yield run;
  }
}
