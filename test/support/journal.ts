/** A journal in a folder, without a server or a leader. */

import { entryTime } from '../../src/audit-verifier/log/entry.ts';
import { type Clock, systemClock } from '../../src/base/clock.ts';
import type { EncodedEvent, ReadFilter } from '../../src/platform/audit/contract.ts';
import { createEncoder } from '../../src/platform/audit/event.ts';
import { BlockJournal } from '../../src/platform/audit/journal/journal.ts';
import { openLocalStore } from '../../src/platform/audit/journal/local/store.ts';
import type { JournalStore } from '../../src/platform/audit/journal/store.ts';
import type { LogAuthenticator } from '../../src/platform/database/rows-contract.ts';
import { HmacAuthenticator } from '../platform/database/hmac-authenticator.ts';

type Database = Parameters<typeof openLocalStore>[1];

export interface TestJournalOptions {
  readonly node: string;
  /** It is needed for `journalCommits` and for cuts. */
  readonly database?: Database;
  readonly segmentBytes?: number;
  readonly clock?: Clock;
  readonly authenticator?: LogAuthenticator;
  /** With this, `append` also applies the retention, up to the index that `needed` returns. */
  readonly retentionDays?: number;
  readonly needed?: () => number;
  /** Numbers events only when they are read, which is faster. Otherwise `append` waits for that. */
  readonly isLazy?: boolean;
}

export const journalAuthenticator = new HmacAuthenticator('journal');

export const noDatabase: Database = {
  batchIds: async () => [],
  batches: async () => ({ batches: [] }),
  dropBatches: async () => undefined,
  readSnapshot: () => Promise.reject(new Error('this journal has no database')),
};

/** It shows its own events without a call of `catchUp`. */
export class TestJournal extends BlockJournal {
  readonly store: JournalStore;
  readonly #options: TestJournalOptions;
  #lastAppended: EncodedEvent | undefined;

  constructor(store: JournalStore, options: TestJournalOptions) {
    const { node, clock = systemClock } = options;
    const home = { account: '000000000000', region: 'us-east-1' };
    super({ store, clock, home, encodeEvent: createEncoder(node) });
    [this.store, this.#options] = [store, options];
  }

  override get lastTime(): number {
    return this.#lastAppended === undefined ? super.lastTime : entryTime(this.#lastAppended);
  }

  override async append(event: EncodedEvent): Promise<void> {
    await super.append(event);
    this.#lastAppended = event;
    const { isLazy, retentionDays, needed } = this.#options;
    if (!isLazy) await this.catchUp();
    if (retentionDays !== undefined) await this.expire(retentionDays, needed?.() ?? Infinity);
  }

  override async *read(index: number, filter?: ReadFilter, onGap?: () => void) {
    if (this.#options.isLazy) await this.catchUp();
    yield* super.read(index, filter, onGap);
  }
}

/** Opens or creates a journal, and numbers what an earlier process has left. */
export async function openJournal(folder: string, options: TestJournalOptions): Promise<TestJournal> {
  const { database = noDatabase, segmentBytes, authenticator = journalAuthenticator, node } = options;
  const journal = new TestJournal(await openLocalStore(folder, database, segmentBytes), options);
  try {
    await journal.open(authenticator, node);
    await journal.catchUp();
    return journal;
  } catch (error) {
    await journal.close();
    throw error;
  }
}
