/**
 * Maintains the Network Block Device (NBD) connections of `lockholm volume connect`, which are authenticated
 * with a pre-shared key.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { AwsCredentials } from '@lockholm/base/aws/credentials';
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
import type { Profile, ProfileOptions } from '../../client/api-profile.ts';
import { Failure } from '../../terminal/failure.ts';
import { printNotice } from '../../terminal/output.ts';
import { expiryOf, FOLLOW_MS, FollowedProfile, isExpiring, pauseText } from './followed-profile.ts';

export interface LinkOptions extends ProfileOptions {
  readonly address?: Pick<NbdTarget, 'host' | 'port'>;
}

/** A volume's address and connection key, with the credentials that obtained them. */
interface Target extends NbdTarget {
  readonly credentials: AwsCredentials;
}

interface LinkParts {
  readonly volumeId: string;
  /** The account that has the volume. */
  readonly account: string;
  readonly profile: FollowedProfile;
  readonly options: LinkOptions;
}

const pauseAfter = exponentialBackoff(100, 3000);
/** A call that a network outage has swallowed is given up after this time. */
const CALL_MS = 15_000;

/**
 * The connections to one attachment of a volume. It reconnects after server restarts and suspensions, follows
 * the profile to new credentials, and detects a detachment or a revocation.
 */
export class Link {
  readonly #parts: LinkParts;
  #target: Target;
  /** An idle connection, which closes when the key stops working or the server stops. */
  #sentinel: Channel;
  #lastNotice: string | undefined;

  private constructor(parts: LinkParts, target: Target, sentinel: Channel) {
    this.#parts = parts;
    this.#target = target;
    this.#sentinel = sentinel;
  }

  /**
   * Connects. Rejects with a Failure if the volume is not attached, the caller may not use it, or it is
   * unreachable.
   */
  static async open(volumeId: string, first: Profile, options: LinkOptions): Promise<Link> {
    const profile = new FollowedProfile(first, options);
    const api = new ApiClient(profile.with(first.credentials));
    const { target } = await findTarget(api, volumeId, options);
    const account = await api.fetchAccountId();
    const sentinel = await dial(target, [nbdGoOption()]).catch((error: unknown) => {
      throw new Failure(
        `${volumeId} cannot be reached at port ${target.port} of ${target.host}: ${reasonOf(error)}. Open that port, or name another address with --address.`,
        undefined,
        error,
      );
    });
    const { credentials } = first;
    return new Link({ volumeId, account, profile, options }, { ...target, credentials }, sentinel);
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
      const { accessKeyId } = this.#target.credentials;
      void this.#sentinel.until(() => false).catch(() => closed.abort());
      await this.#followProfile(closed.signal);
      this.#sentinel.socket.destroy();
      if (!(await this.#reconnect(signal, accessKeyId))) break;
    }
    this.#sentinel.socket.destroy();
  }

  /**
   * Waits until the profile has another access key or session, and switches to a connection key of that
   * before the old one is suspended. Returns earlier if the connection closes.
   */
  async #followProfile(closed: AbortSignal): Promise<void> {
    const held = this.#target.credentials;
    for (;;) {
      let notice: string | undefined;
      try {
        await sleep(FOLLOW_MS, undefined, { signal: closed });
        const profile = await unlessAborted(this.#parts.profile.reload(), closed);
        const isNew = profile.credentials.accessKeyId !== held.accessKeyId;
        if (isNew && this.#use(await unlessAborted(this.#findSuccessor(profile), closed))) return;
      } catch (error) {
        if (closed.aborted) return;
        notice = `stays connected with ${held.accessKeyId}. ${reasonOf(error)}`;
      }
      if (isExpiring(held)) notice = `${pauseText(expiryOf(held))}${notice ? ` It ${notice}` : ''}`;
      if (notice) this.#notify(notice);
    }
  }

  /**
   * Opens a new sentinel. Returns false if the key or the attachment has ended, or the signal aborts.
   * `former` is the id of the access key or session of the last sentinel.
   */
  async #reconnect(signal: AbortSignal, former: string): Promise<boolean> {
    for await (const _ of attempts(signal)) {
      try {
        // Try the known pre-shared key first, because that needs neither the API nor the KMS key.
        const sentinel = await dial(this.#target, [nbdGoOption()]).catch(async () =>
          (await this.#refresh()) ? dial(this.#target, [nbdGoOption()]) : undefined,
        );
        if (sentinel === undefined) return false;
        this.#sentinel = sentinel;
        this.#lastNotice = undefined;
        const { accessKeyId } = this.#target.credentials;
        this.#notify(accessKeyId === former ? 'is connected again.' : `now uses ${accessKeyId}.`);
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
    return this.#use(await this.#findSuccessor(await this.#parts.profile.reload()));
  }

  /**
   * Returns the target for the profile's credentials, or undefined if the present key has ended. The link
   * never continues after that, because another machine or a restore may have changed the volume in between.
   */
  #findSuccessor(profile: Profile): Promise<Target | undefined> {
    const { volumeId, account, options } = this.#parts;
    const { identity } = this.#target;
    const { credentials } = profile;
    const api = new ApiClient(profile);
    const finding = findTarget(api, volumeId, options, identity).then(
      ({ target, replaces }) =>
        target.identity === identity || replaces === identity ? { ...target, credentials } : undefined,
      async (error: unknown) => {
        if (!(error instanceof ApiFailure) || error.status >= 500) throw error;
        const { code } = error;
        this.#parts.profile.noteRefusal();
        if (code === 'IncorrectState') return undefined;
        if (code !== 'InvalidVolume.NotFound') throw error;
        // No other account finds the volume, so only its own account can show that it was deleted.
        const other = await api.fetchAccountId();
        if (other === account) return undefined;
        throw new Failure(`The profile is now for account ${other}, but the volume is in ${account}.`);
      },
    );
    return unlessAborted(finding, AbortSignal.timeout(CALL_MS)).finally(() => api.close());
  }

  /** Makes new connections use this target, if there is one. Open connections last as long as their key. */
  #use(target: Target | undefined): boolean {
    this.#target = target ?? this.#target;
    return target !== undefined;
  }

  /** Prints a notice about the volume, unless it repeats the last one. */
  #notify(text: string): void {
    if (text !== this.#lastNotice) printNotice(`${this.#parts.volumeId} ${text}`);
    this.#lastNotice = text;
  }
}

/** Fetches the volume's address and connection key. `replaces` is what the server has checked. */
async function findTarget(
  api: ApiClient,
  VolumeId: string,
  options: LinkOptions,
  Replaces?: string,
): Promise<{ readonly target: NbdTarget; readonly replaces: string | undefined }> {
  const reply = await api.call(lockholm, 'GetVolumeConnection', { VolumeId, Replaces });
  const target = {
    host: reply.Host ?? withoutBrackets(api.endpoint.hostname),
    port: reply.Port,
    ...options.address,
    identity: reply.Identity,
    psk: Buffer.from(reply.PreSharedKey, 'hex'),
  };
  return { target, replaces: reply.Replaces };
}

export const withoutBrackets = (host: string): string => (host.startsWith('[') ? host.slice(1, -1) : host);

/** The later lines of a signature error differ at every attempt, so the notice would be repeated. */
const reasonOf = (error: unknown): string => messageOf(error).split('\n')[0] || 'the connection was closed';

/** Yields at once, and then after growing pauses, until the signal aborts. */
async function* attempts(signal: AbortSignal): AsyncGenerator<void> {
  for (let failures = 1; !signal.aborted; failures += 1) {
    yield;
    await sleep(pauseAfter(failures), undefined, { signal }).catch(() => undefined);
  }
}
