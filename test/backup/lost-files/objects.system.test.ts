/** A lost or older folder of objects. */
import { testRows } from './table.ts';

testRows('objects');
