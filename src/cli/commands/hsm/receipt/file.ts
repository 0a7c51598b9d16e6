/** Writes the receipts that an HSM signs when it exports or deletes a key. */

import { type WriteOnce, writeNewFile } from '../../../terminal/file-arguments.ts';

/** Returns the path of the receipt that accompanies a wrapped key. */
export const receiptPathFor = (path: string): string => `${path}.receipt`;

/** Like `writeNewFile`, but discards the receipt if `file` is undefined. */
export const writeReceipt = <T>(
  file: string | undefined,
  work: (write: WriteOnce) => Promise<T>,
): Promise<T> => (file === undefined ? work(async () => undefined) : writeNewFile(file, work));
