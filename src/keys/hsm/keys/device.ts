/**
 * The keys of a cluster that stands in front of a device (docs/internals/decisions/pkcs11.md). The device
 * generates and uses them. The HSM stores their labels and the PIN, and reaches the device through a broker,
 * which its host starts.
 */
import type { Socket } from 'node:net';
import { setTimeout as wait } from 'node:timers/promises';
import { repeat } from '../../../base/scheduling/repeat.ts';
import type { FieldType } from '../../../base/wire/codec.ts';
import type { DeviceKey } from '../files/objects.ts';
import { toBroker } from '../protocol/broker-messages.ts';
import { HsmError } from '../protocol/errors.ts';
import { HsmLink } from '../protocol/link.ts';
import type { UnlockedHsm } from '../unlocked-hsm.ts';

export interface DeviceHooks {
  /** The device that the host started the HSM for, if any. */
  readonly name: string | undefined;
  /** Asks the host for a socket to the broker. Rejects with HsmError. */
  connect(): Promise<Socket>;
  /** `problem` has changed. */
  changed(): void;
}

type Messages = typeof toBroker;
interface Connection {
  readonly pin: string;
  readonly link: Promise<HsmLink<Messages>>;
  /** Set once the login has succeeded. */
  open?: HsmLink<Messages>;
}

/** Shorter than the deadline of key stores, so that they get the reason instead of trying every HSM. */
const CALL_MS = 3_000;
const LOGIN_MS = 8_000;
const PROBE_MS = 2_000;
/**
 * After a failed connection, calls fail at once for this long, so that a module that crashes is not loaded in
 * a loop.
 */
const RETRY_MS = 500;
/**
 * Precedes plaintext and associated data, because some modules fail on empty ones
 * (docs/internals/formats/hsm-protocol.md).
 */
const HEADER = Buffer.from([0, 0, 0, 1]);
const NO_PIN = 'it has no valid PIN. An administrator enters it with: lockholm hsm device login';

/** All methods that reach the device reject with HsmError `device` if it cannot be used. */
export class DeviceClient {
  readonly #hsm: UnlockedHsm;
  readonly #hooks: DeviceHooks;
  readonly #stopProbing = repeat(PROBE_MS, () => this.#probe());
  #connection: Connection | undefined;
  /** A PIN that the token refused. It is also removed from the store, unless the disk is full. */
  #refused: string | undefined;
  #failure = '';
  #isProbing = false;
  #isClosed = false;

  constructor(hsm: UnlockedHsm, hooks: DeviceHooks) {
    this.#hsm = hsm;
    this.#hooks = hooks;
  }

  /**
   * Undefined if the cluster keeps its keys in software. Once a PIN was stored, the host cannot change that.
   */
  get name(): string | undefined {
    return this.#stored?.name ?? this.#hooks.name;
  }

  /** Why the device cannot be used. Empty if it can, or if the cluster has none. */
  get problem(): string {
    if (this.name === undefined) return '';
    const reason = this.#pin === undefined ? NO_PIN : this.#failure;
    return reason && `The device ${this.name} cannot be used: ${reason}`;
  }

  /**
   * Tries the PIN once, and stores it on all members if the token accepts it. Rejects with `wrong-credential`
   * too.
   */
  async login(pin: string, user: string): Promise<void> {
    const { name } = this;
    const { vault, audit } = this.#hsm;
    if (name === undefined) throw new HsmError('refused', 'this cluster was created without a device');
    if (
      [...vault.entries('key')].some(
        ([, { material }]) => material.type === 'secret' || material.type === 'private',
      )
    )
      throw new HsmError('refused', 'this cluster has keys in software, so it cannot use a device');
    this.#hsm.requireAllMembers();
    const link = await this.#connect(pin, true);
    try {
      audit.write('SET_DEVICE_PIN', { user, details: { device: name } });
      this.#disconnect();
      this.#connection = { pin, link: Promise.resolve(link), open: link };
    } catch (error) {
      link.close();
      throw error;
    }
    this.#refused = undefined;
    this.#failure = '';
    await this.#hsm.commit(() => vault.put('device', 'device', { name, pin }));
  }

  async generate(handle: string): Promise<DeviceKey> {
    const label = `lockholm-${handle}`;
    await this.#call('generateKey', { label });
    return { type: 'device', label };
  }

  async destroy({ label }: DeviceKey): Promise<void> {
    await this.#call('destroyKey', { label });
  }

  /** Resolves with IV || ciphertext || tag. Copies its arguments before it returns. */
  async encrypt({ label }: DeviceKey, text: Uint8Array, aad: Uint8Array): Promise<Uint8Array> {
    const plaintext = withHeader(text);
    try {
      return (await this.#call('encrypt', { label, plaintext, aad: withHeader(aad) })).sealed;
    } finally {
      plaintext.fill(0);
    }
  }

  /**
   * Rejects with `invalid-ciphertext` too. Copies its arguments before it returns. The caller erases the
   * result.
   */
  async decrypt({ label }: DeviceKey, sealed: Uint8Array, aad: Uint8Array): Promise<Uint8Array> {
    const request = { label, sealed: Buffer.from(sealed), aad: withHeader(aad) };
    return (await this.#call('decrypt', request)).plaintext.subarray(HEADER.length);
  }

  async random(length: number): Promise<Uint8Array> {
    return (await this.#call('random', { length })).plaintext;
  }

  /** Called when the HSM drops its keys. */
  close(): void {
    this.#isClosed = true;
    this.#stopProbing();
    this.#disconnect();
  }

  get #stored() {
    return this.#hsm.vault.get('device', 'device');
  }

  get #pin(): string | undefined {
    const pin = this.#stored?.pin;
    return pin === '' || pin === this.#refused ? undefined : pin;
  }

  async #call<N extends keyof Messages>(name: N, request: FieldType<Messages[N]['request']>) {
    const pin = this.#pin;
    try {
      if (pin === undefined) throw new HsmError('device', NO_PIN);
      const connection = this.#connectionWith(pin);
      const link = connection.open ?? (await Promise.race([connection.link, timeOut()]));
      return await link.call(name, request);
    } catch (error) {
      if (!(error instanceof HsmError) || error.code === 'invalid-ciphertext') throw error;
      if (error.code === 'wrong-credential') this.#discard(pin);
      const reason =
        error.code === 'unavailable' ? `its module crashed or hangs (${error.message})` : error.message;
      throw new HsmError('device', `the device ${this.name} cannot be used: ${reason}`, reason);
    }
  }

  #connectionWith(pin: string): Connection {
    if (this.#connection?.pin === pin && !this.#connection.open?.closed) return this.#connection;
    this.#disconnect();
    const connection: Connection = { pin, link: this.#connect(pin, false) };
    const forget = (): void => {
      if (this.#connection === connection) this.#connection = undefined;
    };
    connection.link.then(
      (link) => {
        connection.open = link;
      },
      (error: HsmError) => {
        // No caller may be waiting any more.
        if (error.code === 'wrong-credential') this.#discard(pin);
        setTimeout(forget, RETRY_MS).unref();
      },
    );
    this.#connection = connection;
    return connection;
  }

  async #connect(pin: string, isEntered: boolean): Promise<HsmLink<Messages>> {
    const link = new HsmLink(await this.#hooks.connect(), toBroker, {
      pauseWhenBlocked: false,
      deadlineMs: CALL_MS,
    });
    try {
      if (!this.#isClosed) await link.call('login', { pin, isEntered }, LOGIN_MS);
      if (this.#isClosed) throw new HsmError('state', 'the HSM has dropped its keys');
      return link;
    } catch (error) {
      // An absent token keeps its broker, which remembers refused PINs, until the next attempt has connected.
      const isPassing = !isEntered && !this.#isClosed;
      setTimeout(() => link.close(), isPassing ? 2 * PROBE_MS : 0).unref();
      throw error;
    }
  }

  #disconnect(): void {
    this.#connection?.link.then(
      (link) => link.close(),
      () => undefined,
    );
    this.#connection = undefined;
  }

  /**
   * Devices lock or erase themselves after a few wrong PINs, so no member and no restart may try this one
   * again.
   */
  #discard(pin: string | undefined): void {
    const stored = this.#stored;
    if (this.#isClosed || stored === undefined || pin !== this.#pin) return;
    this.#refused = pin;
    this.#hsm.audit.note('DISCARD_DEVICE_PIN', { details: { device: stored.name } });
    // If the disk is full, `#refused` protects the token until the next start.
    this.#hsm
      .commit(() => this.#hsm.vault.put('device', 'device', { ...stored, pin: '' }))
      .catch(() => undefined);
    this.#hooks.changed();
  }

  /** Finds a failed device even if no key is used. */
  async #probe(): Promise<void> {
    if (this.#pin === undefined) this.#disconnect();
    if (this.#pin === undefined || this.#isProbing) return;
    this.#isProbing = true;
    const failure = await this.#call('probe', {}).then(
      () => '',
      (error: Error) => String(error.cause ?? error.message),
    );
    this.#isProbing = false;
    if (failure === this.#failure || this.#isClosed) return;
    this.#failure = failure;
    this.#hooks.changed();
  }
}

const withHeader = (data: Uint8Array): Buffer => Buffer.concat([HEADER, data]);

async function timeOut(): Promise<never> {
  await wait(CALL_MS, undefined, { ref: false });
  throw new HsmError('unavailable', 'no answer in time');
}
