/** The remaining rows of the table of HSM losses. */
import { requirePrograms } from '../../support/programs.ts';
import { OTHER_ROWS, testLosses } from './table.ts';

await requirePrograms('bash');

testLosses(OTHER_ROWS);
