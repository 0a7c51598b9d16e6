/**
 * Runs a key host: a separate machine that has the seal and performs key operations for a server. See
 * docs/deployment/key-host.md.
 */
import type { ServedKeys } from '@lockholm/server/key-host/serve';
import type { Flags } from '../../program/program.ts';
import { print } from '../../terminal/output.ts';
import { howToEnroll } from '../serve.ts';

/**
 * The server functions that this command needs, which main.ts supplies. Errors of `start` are shown to the
 * user.
 */
export interface KeyHostParts {
  start(flags: Flags): Promise<ServedKeys>;
}

/** Runs a key host until it is stopped. */
export async function runKeyHost({ start }: KeyHostParts, flags: Flags): Promise<void> {
  const { version, address, data, allowed, stopped } = await start(flags);
  print(
    `Lockholm ${version} keeps keys at ${address} (data: ${data}), for servers at ${allowed.join(', ')}.\n\n` +
      `${howToEnroll(data)}\nWith its data, an enrolled server can use every key, but cannot extract it.`,
  );
  await stopped;
}
