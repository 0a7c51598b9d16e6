/** A database that is lost, damaged or older than the other files. */
import { testRows } from './table.ts';

testRows('database');
