/**
 * Maintains the Network Block Device (NBD) connections of `lockholm volume connect`, which are authenticated
 * with a pre-shared key.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import * as lockholm from '@lockholm/base/aws/shapes/lockholm';
import { messageOf } from '@lockholm/base/errors';
import { exponentialBackoff } from '@lockholm/base/scheduling/retry';
import type { Channel } from '@lockholm/keys/volume-host/nbd/channel';
import { dial, type NbdTarget, nbdGoOption, type OptionRequest } from '@lockholm/keys/volume-host/nbd/dial';
import { ApiClient, ApiFailure } from '../../client/api-client.ts';
import type { ProfileOptions } from '../../client/api-profile.ts';
import { Failure } from '../../terminal/failure.ts';
import { printNotice } from '../../terminal/output.ts';

export interface LinkOptions extends ProfileOptions {
  readonly address?: Pick<NbdTarget, 'host' | 'port'>;
}

const pauseAfter = exponentialBackoff(100, 3000);
const DETACHED = new Set(['IncorrectState', 'InvalidVolume.NotFound']);

/**
 * The connections to one attachment of a volume. It reconnects after server restarts, and detects a
 * detachment.
 */
export class Link {
  readonly #volumeId: string;
  readonly #options: LinkOptions;
  #target: NbdTarget;
  /** An idle connection, which closes when the volume is detached or the server stops. */
  #sentinel: Channel;

  private constructor(volumeId: string, options: LinkOptions, target: NbdTarget, sentinel: Channel) {
    this.#volumeId = volumeId;
    this.#options = options;
    this.#target = target;
    this.#sentinel = sentinel;
  }

  /**
   * Connects. Rejects with a Failure if the volume is not attached, the caller may not use it, or it is
   * unreachable.
   */
  static async open(volumeId: string, options: LinkOptions): Promise<Link> {
    const target = await findTarget(volumeId, options);
    const sentinel = await dial(target, [nbdGoOption()]).catch((error: unknown) => {
      throw new Failure(
        `${volumeId} cannot be reached at port ${target.port} of ${target.host}: ${reasonOf(error)}. Open that port, or name another address with --address.`,
        undefined,
        error,
      );
    });
    return new Link(volumeId, options, target, sentinel);
  }

  /**
   * Connects to the latest known address with the NBD options `chosen`, and retries until the signal aborts.
   */
  readonly redial = async (chosen: readonly OptionRequest[], signal: AbortSignal): Promise<Channel> => {
    for await (const _ of attempts(signal)) {
      const channel = await dial(this.#target, chosen).catch(() => undefined);
      if (channel) return channel;
    }
    throw signal.reason;
  };

  /** Reconnects whenever the server restarts. Resolves when the attachment has ended or the signal aborts. */
  async watch(signal: AbortSignal): Promise<void> {
    signal.addEventListener('abort', () => this.#sentinel.socket.destroy());
    while (!signal.aborted) {
      // Wait until the connection closes.
      await this.#sentinel.until(() => false).catch(() => undefined);
      if (!(await this.#reconnect(signal))) break;
    }
    this.#sentinel.socket.destroy();
  }

  async #reconnect(signal: AbortSignal): Promise<boolean> {
    let shown: string | undefined;
    for await (const _ of attempts(signal)) {
      try {
        // Try the known pre-shared key first, because it stays valid after the caller's credentials expire.
        const sentinel = await dial(this.#target, [nbdGoOption()]).catch(async () =>
          (await this.#refresh()) ? dial(this.#target, [nbdGoOption()]) : undefined,
        );
        if (sentinel === undefined) return false;
        this.#sentinel = sentinel;
        printNotice(`${this.#volumeId} is connected again.`);
        return true;
      } catch (error) {
        const reason = reasonOf(error);
        if (reason !== shown) printNotice(`${this.#volumeId} is not connected, so requests wait. ${reason}`);
        shown = reason;
      }
    }
    return false;
  }

  /**
   * Updates the address, and returns whether the pre-shared key is still valid. The link never switches to a
   * new key or attachment, because another machine or a restore may have changed the volume in between.
   */
  async #refresh(): Promise<boolean> {
    const target = await findTarget(this.#volumeId, this.#options).catch((error: unknown) => {
      if (!(error instanceof ApiFailure && DETACHED.has(error.code))) throw error;
    });
    if (!target || target.identity !== this.#target.identity) return false;
    this.#target = target;
    return true;
  }
}

/**
 * Fetches the volume's address and pre-shared key. The profile is reloaded each time, to use renewed
 * credentials.
 */
async function findTarget(VolumeId: string, options: LinkOptions): Promise<NbdTarget> {
  const api = await ApiClient.open(options);
  const { Host, Port, Identity, PreSharedKey } = await api.call(lockholm, 'GetVolumeConnection', {
    VolumeId,
  });
  return {
    host: Host ?? withoutBrackets(api.endpoint.hostname),
    port: Port,
    ...options.address,
    identity: Identity,
    psk: Buffer.from(PreSharedKey, 'hex'),
  };
}

export const withoutBrackets = (host: string): string => (host.startsWith('[') ? host.slice(1, -1) : host);

const reasonOf = (error: unknown): string => messageOf(error) || 'the connection was closed';

/** Yields at once, and then after growing pauses, until the signal aborts. */
async function* attempts(signal: AbortSignal): AsyncGenerator<void> {
  for (let failures = 1; !signal.aborted; failures += 1) {
    yield;
    await sleep(pauseAfter(failures), undefined, { signal }).catch(() => undefined);
  }
}
