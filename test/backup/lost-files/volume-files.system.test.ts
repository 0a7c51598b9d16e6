/** Single files of volumes and snapshots that are lost or older. */
import { testRows } from './table.ts';

testRows('volume-files');
