/** The remaining rows of the table of HSM losses, for HSMs on the operator’s host. */
import { requirePrograms } from '../../support/programs.ts';
import { testOtherRows } from './table.ts';

await requirePrograms('bash');

testOtherRows('the operator’s host');
