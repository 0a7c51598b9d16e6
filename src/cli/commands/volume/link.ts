/**
 * Maintains the Network Block Device (NBD) connections of `lockholm volume connect`, which are authenticated
 * with a pre-shared key.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import * as lockholm from '@lockholm/base/aws/shapes/lockholm';
import { messageOf } from '@lockholm/base/errors';
import { exponentialBackoff } from '@lockholm/base/scheduling/retry';
import { unlessAborted } from '@lockholm/base/scheduling/unless-aborted';
import type { Channel } from '@lockholm/keys/volume-host/nbd/channel';
import {
  dial,
  hasEnded,
  type NbdTarget,
  nbdGoOption,
  type OptionRequest,
} from '@lockholm/keys/volume-host/nbd/dial';
import { ApiClient, ApiFailure } from '../../client/api-client.ts';
import { loadProfile, type Profile, type ProfileOptions } from '../../client/api-profile.ts';
import { Failure } from '../../terminal/failure.ts';
import { printNotice } from '../../terminal/output.ts';

export interface LinkOptions extends ProfileOptions {
  readonly address?: Pick<NbdTarget, 'host' | 'port'>;
}

/** A volume's address and connection key, with the id of the access key or session that obtained them. */
interface Target extends NbdTarget {
  readonly accessKeyId: string;
  /** Whether that is a long-term access key from a file or the environment. */
  readonly isStoredKey: boolean;
}

const pauseAfter = exponentialBackoff(100, 3000);
/**
 * The pause before the profile is read again. The first MUST be well below the five seconds for which a
 * connection key outlives its access key (ebs/lifecycle/holder-checks.ts).
 */
const profilePauseAfter = exponentialBackoff(1500, 30_000);
/**
 * The shortest pause for other credentials. Each reading may run a `credential_process`, or yield a new
 * session that takes up one of the attachment's connection keys.
 */
const RENEWAL_PAUSE_MS = 20_000;
const ENDED = new Set(['IncorrectState', 'InvalidVolume.NotFound']);

/**
 * The connections to one attachment of a volume. It reconnects after server restarts and suspensions, follows
 * the profile to a new access key, and detects a detachment or a revocation.
 */
export class Link {
  readonly #volumeId: string;
  readonly #options: LinkOptions;
  #target: Target;
  /** An idle connection, which closes when the key stops working or the server stops. */
  #sentinel: Channel;
  #lastNotice: string | undefined;

  private constructor(volumeId: string, options: LinkOptions, target: Target, sentinel: Channel) {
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
    const { target } = await findTarget(await loadProfile(options), volumeId, options);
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
   * Connects with the latest address and key and the NBD options `chosen`, and retries until the signal
   * aborts.
   */
  readonly redial = async (chosen: readonly OptionRequest[], signal: AbortSignal): Promise<Channel> => {
    for await (const _ of attempts(signal)) {
      const channel = await dial(this.#target, chosen).catch(() => undefined);
      if (channel) return channel;
    }
    throw signal.reason;
  };

  /** Keeps the link connected. Resolves when its key or attachment has ended, or the signal aborts. */
  async watch(signal: AbortSignal): Promise<void> {
    signal.addEventListener('abort', () => this.#sentinel.socket.destroy());
    while (!signal.aborted) {
      const closed = new AbortController();
      void this.#sentinel.until(() => false).catch(() => closed.abort());
      const hasSwitched = await this.#followProfile(closed.signal);
      this.#sentinel.socket.destroy();
      if (!(await this.#reconnect(signal, hasSwitched))) break;
    }
    this.#sentinel.socket.destroy();
  }

  /**
   * Waits until the profile has another access key or session, and switches to a connection key of that. The
   * old key would end with the old access key. Returns false if the connection closes first.
   */
  async #followProfile(closed: AbortSignal): Promise<boolean> {
    for (let refusals = 0; ; ) {
      const pause = Math.max(
        profilePauseAfter(refusals + 1),
        this.#target.isStoredKey ? 0 : RENEWAL_PAUSE_MS,
      );
      await sleep(pause, undefined, { signal: closed }).catch(() => undefined);
      if (closed.aborted) return false;
      let profile: Profile | undefined;
      try {
        profile = await unlessAborted(reloadProfile(this.#options), closed);
        const isNew = profile.credentials.accessKeyId !== this.#target.accessKeyId;
        if (isNew && this.#use(await unlessAborted(this.#findSuccessor(profile), closed))) return true;
        refusals = isNew ? refusals + 1 : 0;
      } catch (error) {
        if (closed.aborted) return false;
        // Retry quickly during an outage, because the old access key may be deleted right after it.
        if (profile === undefined || (error instanceof ApiFailure && error.status < 500)) refusals += 1;
        this.#notify(`stays connected with ${this.#target.accessKeyId}. ${reasonOf(error)}`);
      }
    }
  }

  /** Opens a new sentinel. Returns false if the key or the attachment has ended, or the signal aborts. */
  async #reconnect(signal: AbortSignal, hasSwitched: boolean): Promise<boolean> {
    for await (const _ of attempts(signal)) {
      try {
        // Try the known pre-shared key first, because it stays valid after the caller's session expires.
        const sentinel = await dial(this.#target, [nbdGoOption()]).catch(async () =>
          (await this.#refresh()) ? dial(this.#target, [nbdGoOption()]) : undefined,
        );
        if (sentinel === undefined) return false;
        this.#sentinel = sentinel;
        this.#lastNotice = undefined;
        this.#notify(hasSwitched ? `now uses ${this.#target.accessKeyId}.` : 'is connected again.');
        return true;
      } catch (error) {
        this.#notify(`is not connected, so requests wait. ${reasonOf(error)}`);
      }
    }
    return false;
  }

  /** Updates the address and the key after a refused connection. Returns false if the key has ended. */
  async #refresh(): Promise<boolean> {
    if (await hasEnded(this.#target)) return false;
    return this.#use(await this.#findSuccessor(await reloadProfile(this.#options)));
  }

  /**
   * Returns the target for the profile's credentials, or undefined if the present key has ended. The link
   * never continues after that, because another machine or a restore may have changed the volume in between.
   */
  async #findSuccessor(profile: Profile): Promise<Target | undefined> {
    const { identity } = this.#target;
    try {
      const { target, replaces } = await findTarget(profile, this.#volumeId, this.#options, identity);
      return target.identity === identity || replaces === identity ? target : undefined;
    } catch (error) {
      if (error instanceof ApiFailure && ENDED.has(error.code)) return undefined;
      throw error;
    }
  }

  /** Makes new connections use this target, if there is one. Open connections last as long as their key. */
  #use(target: Target | undefined): boolean {
    this.#target = target ?? this.#target;
    return target !== undefined;
  }

  /** Prints a notice about the volume, unless it repeats the last one. */
  #notify(text: string): void {
    if (text !== this.#lastNotice) printNotice(`${this.#volumeId} ${text}`);
    this.#lastNotice = text;
  }
}

/**
 * Loads the profile again, and runs a `credential_process` again if it has printed a long-term access key.
 */
async function reloadProfile(options: LinkOptions): Promise<Profile> {
  const profile = await loadProfile(options);
  const isCachedForever = profile.renew !== undefined && profile.credentials.sessionToken === undefined;
  // Credentials are cached for each environment, so a copy of it has none.
  return isCachedForever ? loadProfile(options, { ...process.env }) : profile;
}

/** Fetches the volume's address and connection key. `replaces` is what the server has checked. */
async function findTarget(
  profile: Profile,
  VolumeId: string,
  options: LinkOptions,
  Replaces?: string,
): Promise<{ readonly target: Target; readonly replaces: string | undefined }> {
  const api = new ApiClient(profile, options);
  const reply = await api.call(lockholm, 'GetVolumeConnection', { VolumeId, Replaces });
  const target = {
    host: reply.Host ?? withoutBrackets(api.endpoint.hostname),
    port: reply.Port,
    ...options.address,
    identity: reply.Identity,
    psk: Buffer.from(reply.PreSharedKey, 'hex'),
    accessKeyId: api.accessKeyId,
    isStoredKey: profile.renew === undefined && profile.credentials.sessionToken === undefined,
  };
  return { target, replaces: reply.Replaces };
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
