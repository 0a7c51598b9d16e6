/**
 * Appends to the journal in argv[2] until it is killed, 16 at a time, and every fourth in a commit; prints
 * each id once it is durable.
 */
import { join } from 'node:path';
import { openSqliteStore } from '../../../../src/platform/database/sqlite/store.ts';
import { openJournal } from '../../../support/journal.ts';
import { row } from '../../database/fixtures.ts';
import { event, NODE } from '../sample.ts';

const data = process.argv[2] ?? '';
const database = await openSqliteStore(join(data, 'lockholm.db'));
const options = { node: NODE, database, segmentBytes: 20_000, isLazy: true };
const journal = await openJournal(join(data, 'journal'), options);
setInterval(journal.catchUp, 1);
await Promise.all(
  Array.from({ length: 16 }, async () => {
    for (let n = 0; ; n++) {
      const next = event();
      if (n % 4 === 3) await journal.journalCommits(database).commit({ put: [row(next.id)], event: next });
      await journal.append(next);
      process.stdout.write(`${next.id}\n`);
    }
  }),
);
