/** The two losses of HSMs that CI recovers from. */
import { requirePrograms } from '../../support/programs.ts';
import { QUICK_ROWS, testLosses } from './table.ts';

await requirePrograms('bash');

testLosses(QUICK_ROWS);
