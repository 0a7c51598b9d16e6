/**
 * The supervisor's client for a key host: a separate machine that holds the seal and runs the engines, so
 * that the server never has the root key.
 *
 * Either machine may reboot or vanish at any time. So the client keeps reconnecting for as long as it runs,
 * and asks for the key host's status every second. It never repeats a call whose answer was lost. The next
 * status shows whether a rotation of the seal has begun or ended meanwhile, and the supervisor acts on that
 * alone.
 */
import { EventEmitter, once } from 'node:events';
import { hostname } from 'node:os';
import { setTimeout as delay } from 'node:timers/promises';
import { assertDefined } from '@lockholm/base/ids';
import { KEY_HOST, readPresharedKey } from '@lockholm/keys/hosts/preshared-key';
import { requireFamilies } from '@lockholm/keys/seal/families';
import {
  type SealReply,
  type SealRequest,
  type SealState,
  SHARES_TO_KEY_HOST,
} from '@lockholm/keys/seal/state';
import type { ListenAddress, Settings } from '@lockholm/settings/settings';
import { hostAndPort } from '../startup/endpoint.ts';
import type {
  EngineOptions,
  KeyBackend,
  Obstacle,
  OpenKeyBackend,
  RunningEngines,
} from '../supervisor/key-backend.ts';
import { roleOf } from '../supervisor/preflight.ts';
import { type Connection, connect } from './connection.ts';
import { KeyHostError, type Role, roles, type Status } from './messages.ts';
import { connecting, refusing, sealed, unreachable, unreadableKey, withoutEngines } from './obstacles.ts';
import { RemoteEngines } from './remote-engines.ts';

export interface KeyHostOptions {
  readonly address: ListenAddress;
  /** The data folder, which is part of the server's name. */
  readonly data: string;
  /**
   * This function and `role` are called for each connection, so a replaced pre-shared key needs no restart.
   */
  readKey(): Promise<Buffer>;
  role(): Role;
}

type KeyHostState = NonNullable<SealState['KeyHost']>;

const HEARTBEAT_MS = 1000;
/**
 * How long the key host has to respond. Together with the heartbeat interval, this stays below the ten
 * seconds that a call waits for an engine.
 */
const ANSWER_MS = 7000;
const RECONNECT_MS = 500;

/** Implements `KeyBackend` through a connection to a key host. */
export class KeyHostClient implements KeyBackend {
  readonly #options: KeyHostOptions;
  readonly #address: string;
  readonly #closing = new AbortController();
  readonly #events = new EventEmitter<{ change: [] }>().setMaxListeners(0);
  readonly #engines = new Set<RemoteEngines>();
  #lastEnginesId = 0;
  /**
   * The connection, once the key host has accepted its first message, or else the reason why there is no
   * connection.
   */
  #link: Connection | Obstacle;
  /** The last status. It outlasts the connection, so that the seal can be described during an outage. */
  #known: { readonly seal: SealReply; readonly keysId: string } | undefined;
  /** Describes the last connection whose pre-shared key the key host has accepted. */
  #accepted: KeyHostState;

  /** Starts to connect. */
  constructor(options: KeyHostOptions) {
    this.#options = options;
    this.#address = hostAndPort(options.address);
    this.#accepted = { Address: this.#address, KeyId: '', IsLocal: false };
    this.#link = connecting(this.#address);
    void this.#stayConnected();
  }

  /** The reason why keys cannot be used now, if there is one. */
  get obstacle(): Obstacle | undefined {
    if ('problem' in this.#link) return this.#link;
    if (this.#known?.seal.Sealed) return sealed(this.#known.seal);
    const problem = [...this.#engines].find((engines) => engines.problem !== undefined)?.problem;
    return problem === undefined ? undefined : withoutEngines(this.#address, problem);
  }

  get keysId(): string {
    return this.#known?.keysId ?? '';
  }

  watch(listener: () => void): () => void {
    this.#events.on('change', listener);
    return () => void this.#events.off('change', listener);
  }

  async open(signal: AbortSignal, onWaiting?: (obstacle: Obstacle) => void): Promise<void> {
    while (this.obstacle !== undefined && !signal.aborted) {
      await once(this.#events, 'change', { signal }).catch(() => undefined);
      if (this.obstacle !== undefined && !signal.aborted) onWaiting?.(this.obstacle);
    }
  }

  /** Resolves after the next attempt to connect. Rejects with KeyHostError if that fails. */
  async connected(): Promise<void> {
    if ('problem' in this.#link) await once(this.#events, 'change');
    this.#requireConnection();
  }

  async call(request: SealRequest): Promise<SealReply> {
    if (request.call === 'share') throw new KeyHostError('refused', SHARES_TO_KEY_HOST);
    if (request.call === 'backup-key') {
      const BackupKey = await this.#ask((link) => link.call('backupKey', {}));
      return { ...this.#describe(), BackupKey };
    }
    if (request.call !== 'describe') await this.#ask((link) => this.#adopt(changeSeal(link, request)));
    return this.#describe();
  }

  async hostSecret(family: string): Promise<Buffer> {
    const { plaintext } = await this.#ask((link) => link.call('hostSecret', { family }));
    return Buffer.from(plaintext.buffer, plaintext.byteOffset, plaintext.length);
  }

  async opensDomainState(blob: Uint8Array): Promise<boolean> {
    return (await this.#ask((link) => link.call('opensDomainState', { blob }))).opens;
  }

  startEngines(options: EngineOptions): RunningEngines {
    this.#lastEnginesId += 1;
    const engines: RemoteEngines = new RemoteEngines(options, {
      id: this.#lastEnginesId,
      connection: () => ('problem' in this.#link || this.#known?.seal.Sealed ? undefined : this.#link),
      onProblem: () => this.#events.emit('change'),
      onStop: () => this.#engines.delete(engines),
    });
    this.#engines.add(engines);
    return engines;
  }

  /** Records this server as a user of the seal. If that fails, the next start retries. */
  recordUse(): void {
    this.#ask((link) => link.call('recordUse', {})).catch(() => undefined);
  }

  close(): void {
    this.#closing.abort();
  }

  #describe(): SealReply {
    if (this.#known === undefined) this.#requireConnection();
    const { seal } = assertDefined(this.#known, 'status of the key host');
    const Problem = this.obstacle?.message;
    return { ...seal, KeyHost: { ...this.#accepted, ...(Problem !== undefined && { Problem }) } };
  }

  #requireConnection(): Connection {
    if ('problem' in this.#link) throw new KeyHostError('unavailable', this.#link.message);
    return this.#link;
  }

  async #ask<T>(send: (link: Connection) => Promise<T>): Promise<T> {
    return send(this.#requireConnection()).catch((error: unknown) => {
      if (!(error instanceof KeyHostError && error.code === 'unavailable')) throw error;
      const advice = 'When it is back, `lockholm seal show` says whether a change took effect.';
      throw new KeyHostError('unavailable', `The key host ${this.#address} did not answer. ${advice}`);
    });
  }

  /**
   * Stores the status in a reply. Every such reply passes through here, so that statuses are stored in order
   * of arrival.
   */
  async #adopt(reply: Promise<Status>): Promise<void> {
    const { seal, keysId, silent } = await reply;
    const state = onKeyHost(JSON.parse(seal), this.#options.address.host, this.#accepted);
    // Keep the previous id of the keys while the key host is sealed. It cannot read its keys yet, and they
    // may turn out to be the same.
    this.#known = { seal: state, keysId: state.Sealed ? this.keysId : keysId };
    for (const engines of this.#engines) engines.noteSilent(silent);
  }

  async #stayConnected(): Promise<void> {
    const { signal } = this.#closing;
    while (!signal.aborted) {
      const obstacle = await this.#connectUntilLost();
      this.#link = obstacle;
      if (signal.aborted) return;
      this.#events.emit('change');
      await delay(RECONNECT_MS, undefined, { signal }).catch(() => undefined);
    }
  }

  async #connectUntilLost(): Promise<Obstacle> {
    const { address, readKey, data, role } = this.#options;
    const key = await readKey().catch(unreadableKey);
    if ('problem' in key) return key;
    try {
      using closing = new DisposableStack();
      const link = closing.adopt(await connect(address, key, this.#closing.signal), (open) => open.close());
      const hello = { server: serverName(data), role: roles.indexOf(role()) };
      this.#accepted = { Address: this.#address, KeyId: link.keyId, IsLocal: link.isLocal };
      await this.#adopt(link.call('hello', hello, ANSWER_MS));
      this.#link = link;
      // The supervisor must see the obstacle before it sees any call fail because of it.
      link.ended.addEventListener('abort', () => this.#lost());
      for (;;) {
        this.#events.emit('change');
        await delay(HEARTBEAT_MS, undefined, { signal: link.ended }).catch(() => undefined);
        await this.#adopt(link.call('status', {}, ANSWER_MS));
      }
    } catch (error) {
      const isRefusal = error instanceof KeyHostError && error.code !== 'unavailable';
      return isRefusal ? refusing(this.#address, error.message) : unreachable(this.#address, error);
    }
  }

  #lost(): void {
    this.#link = unreachable(this.#address, 'the connection is closed');
    if (!this.#closing.signal.aborted) this.#events.emit('change');
  }
}

function changeSeal(link: Connection, request: SealRequest): Promise<Status> {
  switch (request.call) {
    case 'check':
      return link.call('check', {});
    case 'prepare': {
      const { call: _, ...change } = request;
      return link.call('prepare', { change: JSON.stringify(change) });
    }
    case 'apply':
      return link.call('apply', {});
    case 'finish-rotation':
      requireFamilies(request.families);
      return link.call('finishRotation', request);
    default:
      throw new KeyHostError('refused', 'The seal has no such call.');
  }
}

/**
 * Puts the host's name before each path in the seal's state, so that no path is mistaken for a file of this
 * machine.
 */
function onKeyHost(state: SealState, host: string, KeyHost: KeyHostState): SealState {
  const remote = <File extends { readonly Path: string }>(file: File): File => ({
    ...file,
    Path: `${host}:${file.Path}`,
  });
  return {
    ...remote(state),
    ...(state.FileProblem !== undefined && { FileProblem: `on the key host ${host}: ${state.FileProblem}` }),
    Retired: state.Retired.map(remote),
    ...(state.Copies && { Copies: state.Copies.map(remote) }),
    ...(state.Next && { Next: remote(state.Next) }),
    KeyHost,
  };
}

const serverName = (data: string): string =>
  `${hostname().replace(/[^\w.-]/g, '_') || 'unnamed'}:${data.replace(/\p{C}/gu, '_')}`;

/** Returns the backend of a server, which connects in the background. */
export const openKeyHost: OpenKeyBackend = async (settings) =>
  new KeyHostClient({
    address: assertDefined(settings.keyHost ?? undefined, 'key host'),
    data: settings.data,
    readKey: () => readPresharedKey(settings.keyHostKey, KEY_HOST),
    role: () => roleOf(settings),
  });

/**
 * Connects for a CLI command, which in the default role cannot change the seal. It reads the pre-shared key
 * only once, so it may drop its privileges afterwards. The key host may be sealed. Rejects with advice for
 * the operator.
 */
export async function connectKeyHost(
  { keyHost, keyHostKey, data }: Pick<Settings, 'keyHost' | 'keyHostKey' | 'data'>,
  role: Role = 'command',
): Promise<KeyBackend> {
  const key = await readPresharedKey(keyHostKey, KEY_HOST);
  const address = assertDefined(keyHost ?? undefined, 'key host');
  const client = new KeyHostClient({ address, data, readKey: async () => key, role: () => role });
  await client.connected().catch((error: unknown) => {
    client.close();
    throw error;
  });
  return client;
}
