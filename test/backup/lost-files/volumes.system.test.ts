/** A lost or older folder of volumes, or of their captures. */
import { testRows } from './table.ts';

testRows('volumes');
