/**
 * Lets the ledger and the volume host apply one default share to an account:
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

/** Describes the owner of an image, for a request that can add blocks to it or copy a map. */
export async function writerOf(parts: Parts, account: string): Promise<Writer> {
  const held = await parts.ledger.heldOfShare(account);
  // Another disk has neither rows nor content.
  return { account, otherBytes: held === undefined || isOnDataDisk(parts) ? held : 0 };
}

/**
 * Gives the ledger the host's counts, and the host the present standing of accounts with attached volumes.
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
