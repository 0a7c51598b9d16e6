/** Tells a data folder from its copies, which have the same files and rows. */
import { hash } from 'node:crypto';
import { stat } from 'node:fs/promises';
import { hostname } from 'node:os';
import { readFileIfExists } from '../../../../platform/files/durable-file.ts';

/** Linux chooses it at random at each boot. Containers see their host's. */
const BOOT_ID = '/proc/sys/kernel/random/boot_id';

/**
 * Returns a value that survives a restart of the server, but no copying of the folder. A cloned disk has the same
 * inodes and may have the same host name, so the value does not survive a reboot either.
 */
export async function siteOf(folder: string, bootIdFile = BOOT_ID): Promise<string> {
  const { dev, ino } = await stat(folder, { bigint: true });
  const boot = (await readFileIfExists(bootIdFile)) ?? hostname();
  return hash('sha256', [boot, dev, ino].join());
}
