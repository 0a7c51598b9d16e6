/**
 * Helpers that determine whether this machine is a server or one of its key, HSM or volume hosts. Servers and
 * hosts keep their configuration file in the same place.
 */
import { lookup } from 'node:dns/promises';
import { existsSync } from 'node:fs';
import { networkInterfaces } from 'node:os';
import { isLoopback } from '@lockholm/base/net/loopback';
import { type KindName, kindNames } from '@lockholm/platform/machines/names';
import { peekSettings } from '@lockholm/settings/sources';

/** The caveat that ends every message about the protection that a key host provides. */
export const LIMIT_OF_KEY_HOST =
  'A key host protects keys, not data: an attacker with root on the server can read data until you revoke the server’s access, and keeps what was read.';

/** Returns the kind of host that a configuration file is for, or undefined for a server or a missing file. */
export function kindOfFile(file: string | undefined): KindName | undefined {
  if (file === undefined || !existsSync(file)) return undefined;
  const { as } = peekSettings(file);
  return kindNames.find((kind) => kind === as);
}

/** Whether a name or address leads to this machine. A name that cannot be resolved does not. */
export async function isThisMachine(host: string): Promise<boolean> {
  const own = Object.values(networkInterfaces()).flatMap((all = []) => all.map(({ address }) => address));
  const found = await lookup(host, { all: true }).catch(() => []);
  return found.some(({ address }) => isLoopback(address) || own.includes(address));
}
