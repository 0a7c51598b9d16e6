/**
 * Replaces the pre-shared key of a key host, to revoke the access of every server that has the earlier key.
 */

import { rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { syncFolder } from '@lockholm/base/files/durable-file';
import { revokeCodes } from '@lockholm/keys/hosts/enrollment';
import { createPresharedKey, KEY_HOST } from '@lockholm/keys/hosts/preshared-key';

/**
 * Replaces the key file. The unused enrollment codes in the data folder `data` are revoked first, because a
 * server could fetch the new key with such a code. The earlier key is removed next, so it is void even if a
 * full disk refuses the new one.
 */
export async function replaceKeyHostKey(path: string, data: string): Promise<void> {
  await revokeCodes(data);
  await rm(path, { force: true });
  await syncFolder(dirname(path));
  await createPresharedKey(path, KEY_HOST);
}
