/**
 * Sign-in links of the console, and the sessions that they open (docs/decisions/console.md). Each stands in for the
 * credential that asked for it: its caller is that credential's caller, looked up again for every request. They are kept
 * in memory only, so a restart or a restore cannot make a used link valid again.
 */
import type { Caller } from '../../core/call.ts';
import type { Clock } from '../../core/clock.ts';
import { takeRandom } from '../../core/random-pool.ts';
import type { Rows } from '../database/rows-contract.ts';
import { accessKeyTable, newAccessKeyId } from './access-keys.ts';
import { isSessionLive, type SessionKeys } from './session.ts';
import { findKeySigner, findSessionSigner } from './signer.ts';

type Kind = 'link' | 'session';

const LIFETIME_MS: Readonly<Record<Kind, number>> = { link: 5 * 60_000, session: 12 * 3_600_000 };
/** Beyond this, a credential's oldest link or session ends. */
const MAX_PER_CREDENTIAL = 16;
/** Beyond this, the user or role that has the most loses its oldest. A refusal would let one of them keep out the rest. */
const MAX_PER_ACCOUNT = 1000;
const SECRET_BYTES = 30;

/** An access key that only the console's listener accepts. */
export interface ConsoleKey {
  readonly kind: Kind;
  readonly id: string;
  readonly secret: string;
  /** Milliseconds since the epoch. */
  readonly expires: number;
  readonly caller: Caller;
  /** The key is revoked together with the STS sessions that were issued at the same time. */
  readonly sessionKey: number | undefined;
}

export interface ConsoleSessionParts {
  readonly rows: Rows;
  readonly clock: Clock;
  readonly sessionKeys: () => SessionKeys;
  /** With `--dev`, an access key needs no row. */
  readonly isDev: boolean;
}

export class ConsoleSessions {
  /** The console's address. It is undefined while the console is not served. */
  url: string | undefined;
  readonly #parts: ConsoleSessionParts;
  /** The key is the id, and the oldest comes first. */
  readonly #keys = new Map<string, ConsoleKey>();

  constructor(parts: ConsoleSessionParts) {
    this.#parts = parts;
  }

  /** The caller MUST have been authorised. */
  create(kind: Kind, caller: Caller): ConsoleKey {
    const now = this.#parts.clock.now();
    this.#evictFor(caller, now);
    const key = {
      kind,
      id: newAccessKeyId('ASIA'),
      secret: takeRandom(SECRET_BYTES).toString('base64url'),
      expires: Math.min(now + LIFETIME_MS[kind], (caller.session?.expires ?? Infinity) * 1000),
      caller,
      sessionKey: this.#parts.sessionKeys()[0]?.id,
    };
    this.#keys.set(key.id, key);
    return key;
  }

  /** Ends the link or session that signed a call. Returns true for only one of any concurrent calls. */
  end(kind: Kind, { consoleKey = '' }: Caller): boolean {
    return this.#keys.get(consoleKey)?.kind === kind && this.#keys.delete(consoleKey);
  }

  /** Returns a key with its current caller, or undefined if the key or the credential behind it has ended. */
  async find(id: string): Promise<ConsoleKey | undefined> {
    const { clock, sessionKeys } = this.#parts;
    const key = this.#keys.get(id);
    if (key === undefined || clock.now() >= key.expires) return undefined;
    if (!sessionKeys().some((each) => each.id === key.sessionKey)) return undefined;
    const caller = await this.#reload(key.caller);
    return caller && { ...key, caller: { ...caller, consoleKey: id } };
  }

  /** Applies the checks that a request with the original credential would get. */
  async #reload(caller: Caller): Promise<Caller | undefined> {
    const { rows, clock, sessionKeys, isDev } = this.#parts;
    const { session, accessKeyId = '' } = caller;
    if (session !== undefined) {
      if (!isSessionLive(session, sessionKeys(), clock.now())) return undefined;
      return (await findSessionSigner(accessKeyId, session, rows))?.caller;
    }
    const row = accessKeyId === '' ? undefined : await rows.get(accessKeyTable, accessKeyId);
    if (row === undefined) return isDev && caller.type === 'Root' ? caller : undefined;
    const current = (await findKeySigner(row, rows))?.caller;
    // An init file can create a key with the id of a deleted one.
    return current?.principalId === caller.principalId ? current : undefined;
  }

  #evictFor({ account, accessKeyId }: Caller, now: number): void {
    for (const { id, expires } of this.#keys.values()) if (now >= expires) this.#keys.delete(id);
    const ofAccount = [...this.#keys.values()].filter(({ caller }) => caller.account === account);
    const ofCredential = ofAccount.filter(({ caller }) => caller.accessKeyId === accessKeyId);
    const isFull = ofAccount.length >= MAX_PER_ACCOUNT;
    const [oldest] =
      ofCredential.length >= MAX_PER_CREDENTIAL ? ofCredential : isFull ? largestShare(ofAccount) : [];
    if (oldest !== undefined) this.#keys.delete(oldest.id);
  }
}

const largestShare = (keys: readonly ConsoleKey[]): readonly ConsoleKey[] =>
  Map.groupBy(keys, ({ caller }) => caller.session?.source ?? caller.principalId)
    .values()
    .reduce((most, share) => (share.length > most.length ? share : most));
