/**
 * Gives a stopped server many objects, several times as fast as uploads would.
 *
 * Each is a copy of an uploaded object under a new name and generation. It has its own authentic row, and its
 * own bytes in a pack, which match its checksum. So scans, counts and snapshots cost what they would after
 * uploads. But ciphertexts are bound to their names, so a client cannot read a copy.
 */
import { hash, randomUUID } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { databasePath, objectsPath } from '../src/base/files/data-files.ts';
import { assertDefined } from '../src/base/ids.ts';
import { engineAuthenticator } from '../src/platform/database/engine-authenticator.ts';
import { decodeRow, encodeContent } from '../src/platform/database/row-content.ts';
import { connect } from '../src/platform/database/sqlite/database.ts';
import { Reads } from '../src/platform/database/sqlite/reads.ts';
import { Packs } from '../src/s3/content/packs.ts';
import { type ObjectRow, objectTable } from '../src/s3/model/rows.ts';
import { decodeState, domainRow } from '../src/seal-rotation/domain-keys/state-row.ts';
import { startEngines } from '../test/support/engines.ts';

const AT_ONCE = 2000;

/** Returns an object's name of about 90 characters. Consecutive indexes give names that are far apart. */
export const scatteredName = (index: number): string =>
  `exports/customer-${index % 997}/2026/${hash('sha256', String(index)).slice(0, 50)}/part.parquet`;

/**
 * Adds a copy of the small object `source` for each id, all or none. The ledger and the tallies do not count
 * them until the next recount.
 */
export async function addCopies(data: string, source: string, ids: Iterator<string>): Promise<void> {
  await using closing = new AsyncDisposableStack();
  const engines = closing.adopt(await startEngines({ domain: false, seal: join(data, 'seal') }), (open) =>
    open.stop(),
  );
  const db = closing.use(connect(databasePath(data)));
  const reads = new Reads(db);
  const row = reads.get(objectTable.name, source);
  await engines.loadDomain(
    decodeState(assertDefined(reads.get(domainRow.table, domainRow.id), 'domain')).blob,
  );
  const authenticator = engineAuthenticator(engines.engine);
  const packs = closing.adopt(await Packs.open(join(objectsPath(data), 'packs')), (open) => open.close());
  const { value } = decodeRow<ObjectRow>(assertDefined(row, 'source object'));
  const place = assertDefined(value.place, 'place in a pack');
  const sealed = readFileSync(packs.path(place)).subarray(place.at, place.at + place.size);

  db.exec('PRAGMA journal_mode = DELETE; PRAGMA cache_size = -1048576; BEGIN');
  const insert = db.prepare('INSERT INTO row (tbl, id, version, mac, content) VALUES (?, ?, 1, ?, ?)');
  for (let next = ids.next(); !next.done; ) {
    const rows = [];
    const durable = new Set<Promise<void>>();
    for (; !next.done && rows.length < AT_ONCE; next = ids.next()) {
      const packed = packs.add(sealed);
      durable.add(packed.durable);
      const copy = { ...value, generation: randomUUID().replaceAll('-', ''), place: packed.place };
      rows.push({ table: objectTable.name, id: next.value, version: 1, content: encodeContent(copy) });
    }
    const [macs] = await Promise.all([authenticator.authenticate(rows), ...durable]);
    for (const [i, { table, id, content }] of rows.entries())
      insert.run(table, id, assertDefined(macs[i], 'MAC'), content);
  }
  db.exec('COMMIT');
}
