/** Rewrites the table of processes in docs/internals/processes.md. */
import { readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { withProcessTable } from '../processes/table.ts';

const page = join(import.meta.dirname, '../../docs/internals/processes.md');
writeFileSync(page, withProcessTable(readFileSync(page, 'utf8')));
