/** Lets the ledger and the volume host apply one default share to an account: docs/decisions/ledger.md. */
import { repeatSerially } from '../../core/repeat.ts';
import type { Platform } from '../../platform/service/platform.ts';
import type { Writer } from '../../volume-host/messages.ts';

const EXCHANGE_MS = 5_000;

type Parts = Pick<Platform, 'ledger' | 'volumeHost'>;

/** Describes the owner of an image, for a request that can add blocks to it. */
export async function writerOf({ ledger, volumeHost }: Parts, account: string): Promise<Writer> {
  const held = await ledger.heldOfShare(account);
  // The disk of another machine has neither rows nor content.
  return { account, otherBytes: held !== undefined && volumeHost.machine !== undefined ? 0 : held };
}

/** Gives the ledger the host's counts, and the host the present standing of accounts with attached volumes. */
export async function exchangeUsage(parts: Parts): Promise<void> {
  const { ledger, volumeHost } = parts;
  if (volumeHost.state !== 'connected') return;
  const { written, attached } = await volumeHost.call('listWriters', {});
  ledger.blocks = {
    bytes: new Map(written.map(({ account, bytes }) => [account, bytes])),
    isOnDisk: volumeHost.machine === undefined,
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
