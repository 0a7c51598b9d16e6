/**
 * Writes an empty migration for each new `sinceSchema` of a table, so that an older Lockholm refuses the
 * database.
 */

import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { allTables } from '../../src/operator/subsystems.ts';
import { newestSchema } from '../../src/platform/database/sqlite/migrate.ts';

const folder = join(import.meta.dirname, '../../src/platform/database/sqlite/migrations');
const newest = Math.max(...allTables.map(({ sinceSchema }) => sinceSchema));
for (let schema = newestSchema() + 1; schema <= newest; schema++) {
  const names = allTables.filter(({ sinceSchema }) => sinceSchema === schema).map(({ name }) => name);
  if (names.length === 0) throw new Error(`the next sinceSchema is ${schema}, not ${newest}`);
  writeFileSync(
    join(folder, `${String(schema).padStart(4, '0')}-${names[0]}.sql`),
    `-- No column changes. An older Lockholm would ignore these tables: ${names.join(', ')}.\nSELECT 1;\n`,
  );
}
