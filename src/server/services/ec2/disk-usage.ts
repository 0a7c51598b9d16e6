/**
 * Exchanges disk usage between the volume host and the ledger, which tracks each account's storage. Together
 * they limit an account to one default share of the disk, for its volumes and its other data. See
 * docs/internals/decisions/ledger.md.
 */
import { statSync } from 'node:fs';
import { repeatSerially } from '../../../base/scheduling/repeat.ts';
import { volumesPath } from '../../../keys/volume-host/layout.ts';
import type { Writer } from '../../../keys/volume-host/messages.ts';
import type { Platform } from '../../platform/service/platform.ts';

const EXCHANGE_MS = 5_000;

type Parts = Pick<Platform, 'ledger' | 'volumeHost'> & {
  readonly live: { readonly current: { readonly data: string } };
};

const deviceOf = (path: string) => statSync(path, { throwIfNoEntry: false })?.dev;

/**
 * Whether volumes are on the disk of the data folder. Their folder may be a mount point or a link, or not
 * exist yet.
 */
function isOnDataDisk({ volumeHost, live }: Parts): boolean {
  if (volumeHost.machine !== undefined) return false;
  const device = deviceOf(volumesPath(live.current.data));
  return device === undefined || device === deviceOf(live.current.data);
}

/**
 * Returns the account and its other disk usage, for a volume host request that can add blocks or copy a block
 * map.
 */
export async function writerOf(parts: Parts, account: string): Promise<Writer> {
  const held = await parts.ledger.heldOfShare(account);
  // The account's rows and other content count only if they are on the same disk as the volumes.
  return { account, otherBytes: held === undefined || isOnDataDisk(parts) ? held : 0 };
}

/**
 * Passes the host's block counts to the ledger, and the current usage of accounts with attached volumes to
 * the host.
 */
export async function exchangeUsage(parts: Parts): Promise<void> {
  const { ledger, volumeHost } = parts;
  if (volumeHost.state !== 'connected') return;
  const { written, attached } = await volumeHost.call('listWriters', {});
  ledger.blocks = {
    bytes: new Map(written.map(({ account, bytes }) => [account, bytes])),
    isOnDisk: isOnDataDisk(parts),
  };
  for (const account of attached) await volumeHost.call('updateWriter', await writerOf(parts, account));
}

/** Repeats the exchange until the server stops. An outage of the host or the store is reported elsewhere. */
export function startExchange(platform: Platform): void {
  const { signal } = platform.closing.adopt(new AbortController(), (stop) => stop.abort());
  const report = (error: Error) => platform.log.debug('written blocks could not be counted', { error });
  platform.onReady(
    () => void repeatSerially({ tickMs: EXCHANGE_MS, report }, signal, () => exchangeUsage(platform)),
  );
}
