/**
 * The seal on a key host. Several servers may share it, and any of them may be compromised, so this file
 * limits what each client can do with the seal.
 */

import { systemClock } from '@lockholm/base/clock';
import { TokenBucket } from '@lockholm/base/scheduling/token-bucket';
import type { UseEntry } from '@lockholm/keys/engine/protocol/ipc';
import { listUsers, recordSealUser, usersNotePath } from '@lockholm/keys/seal/owner';
import { nextSealPath, type ServerSeal } from '@lockholm/keys/seal/server-seal';
import type { SealChange, SealState } from '@lockholm/keys/seal/state';
import { LocalKeys } from '../supervisor/local-keys.ts';
import { KeyHostError, type Role } from './messages.ts';
import type { UseRecord } from './use-record.ts';

export interface Client {
  readonly server: string;
  readonly role: Role;
}

/**
 * The rate limit for checks of the seal's slots, which are its ways to unseal. A server checks hourly. Each
 * check runs the program of every slot, and logs in to its PKCS#11 token.
 */
const CHECKS = { burst: 10, perSecond: 1 / 30 };
/** The maximum number of servers that are recorded as users of the seal. */
const MAX_USERS = 256;

export const refused = (message: string): KeyHostError => new KeyHostError('refused', message);

/** Wraps a `ServerSeal` with the checks and rate limits for untrusted clients. */
export class HostedSeal {
  readonly keys: LocalKeys;
  readonly #seal: ServerSeal;
  readonly #path: string;
  readonly #checks = new TokenBucket(CHECKS);
  #servesNodes = false;

  constructor(seal: ServerSeal, path: string, record: UseRecord) {
    this.keys = new LocalKeys(seal, (entries) =>
      record.append(entries.map((entry) => ({ ...entry, isConfined: isConfined(entry, seal) }))),
    );
    this.#seal = seal;
    this.#path = path;
  }

  describe(): SealState {
    return this.#seal.describe();
  }

  /** Throws KeyHostError if the client may not use the seal. */
  admit({ role }: Client): void {
    const [user] = role === 'new' ? listUsers(this.#path) : [];
    if (user !== undefined)
      throw refused(
        `This server has no data, but the seal belongs to a server, which ran in ${user}. Check --data, and that its disk ` +
          'is mounted; if the data is lost, restore a backup. A new server needs a key host of its own; or remove ' +
          `${usersNotePath(this.#path)} on the key host, if no data or backup needs its seal.`,
      );
    if (role !== 'node') return;
    // In a high-availability cluster, write a changed seal to the file `next-seal` instead of in place,
    // because the key hosts of the other nodes need the same seal.
    this.#servesNodes = true;
    this.#seal.writeChangesTo(nextSealPath(this.#path));
  }

  /**
   * Forgets that clients have claimed to be nodes. Otherwise an attacker could divert the operator's changes
   * to `next-seal` even after the attacker's access was revoked. Real nodes declare their role again when
   * they reconnect.
   */
  forgetClients(): void {
    this.#servesNodes = false;
    this.#seal.writeChangesTo(undefined);
  }

  recordUse({ server }: Client): void {
    if (listUsers(this.#path).length < MAX_USERS) recordSealUser(this.#path, server);
  }

  async check(): Promise<void> {
    if (!this.#checks.take(systemClock.now()))
      throw refused('The key host has checked its slots too often. Try again in a minute.');
    await this.keys.call({ call: 'check' });
  }

  /**
   * Throws KeyHostError if the change is a rotation of the seal that could affect another server. After a
   * rotation, that server could not start. During a rotation, it could finish the rotation before `client`
   * has moved its data to the new key.
   */
  requireAlone({ change }: SealChange, client: Client, others: readonly Client[]): void {
    if (change !== 'rotate' || this.#servesNodes) return;
    const [connected] = others;
    if (connected !== undefined)
      throw refused(
        `${connected.server} is connected to the key host too, perhaps for a drill. Rotate when it has stopped.`,
      );
    const [other, ...more] = listUsers(this.#path).filter((user) => user !== client.server);
    // Name only one server, because an attacker may have added any number of names.
    const rest = more.length > 0 ? ` The same goes for every other line but ${client.server}.` : '';
    if (other !== undefined)
      throw refused(
        `${other} has used the same seal, and could not start after a rotation. If that server is gone, remove its ` +
          `line from ${usersNotePath(this.#path)} on the key host.${rest}`,
      );
  }
}

/**
 * Whether the material of a newly recorded key is certain never to have been on a server. If the seal was
 * moved from a server, that is certain only for a key that is generated under a later root key, and that can
 * have no earlier material because it cannot be rotated.
 */
export function isConfined(
  { kind, key }: UseEntry,
  { keyHostSince, isRotating }: Pick<ServerSeal, 'keyHostSince' | 'isRotating'>,
): boolean {
  // `keyHostSince` is the seal's first generation on a key host, so 1 means that no server has had the seal.
  if (keyHostSince === 1) return true;
  const isOnlyMaterial =
    kind === 'created' && key.origin === 'AWS_KMS' && key.keySpec !== 'SYMMETRIC_DEFAULT';
  return keyHostSince !== undefined && !isRotating && isOnlyMaterial;
}
