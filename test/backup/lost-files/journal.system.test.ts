/** A lost or older journal, and a lost `node` file. */
import { testRows } from './table.ts';

testRows('journal');
