/**
 * The HSM's audit log file. Its hash chain is verified at startup, and each entry is durable before the
 * request is answered. Signatures are left to external readers, because verifying them here would take
 * minutes. The chain suffices: an attacker who edits the file cannot make it end in the hash recorded in the
 * store.
 *
 * The *store* is the set of files with the HSM's users and keys. It consists of a *key file* and a header,
 * the *superblock*.
 */
import { createHash, hash } from 'node:crypto';
import { TokenBucket } from '@lockholm/base/scheduling/token-bucket';
import {
  type AuditEntry,
  auditLine,
  FIRST_PREVIOUS,
  needsNoKey,
  type Opcode,
  readAuditLine,
} from '../protocol/audit.ts';
import { DISK_FULL, HsmError } from '../protocol/errors.ts';
import { StoreFile } from './file.ts';
import type { AuditHead } from './store.ts';

export type AuditFacts = Pick<AuditEntry, 'user' | 'key' | 'details'> & { readonly result?: string };

const NEWLINE = 0x0a;
const CHUNK = 1024 * 1024;
const MAX_LINES = 500;
const MAX_READ = 512 * 1024;
/** The offset of every 64th line is kept in memory as a sparse index. */
const STEP = 64;
/**
 * The rate limit of each `Purpose` while the disk is nearly full or the account is at its storage limit: the
 * HSM's files may grow by 1 MiB a day.
 */
const RATE_LIMIT = { burst: 2 ** 20, perSecond: 2 ** 20 / 86_400 };
/**
 * The most that one growth of the key file is charged to a purpose, so that a rewrite of the store does not
 * block other changes.
 */
const MAX_GROWTH = RATE_LIMIT.burst / 4;
/**
 * The operations that rewrite the store, which appends all keys to the key file again. Confirming an unlock
 * code does so too, but is not listed: it happens only once for each code, and revokes the former code.
 */
const REWRITING: readonly Opcode[] = [
  'REPLACE_UNLOCK_CODE',
  'REPLACE_CLUSTER_KEY',
  'RENEW_CERTIFICATE',
  'SET_MODE',
];

/**
 * The categories of entries. Each has its own rate limit, so that a flood of new keys or wrong passwords
 * cannot block logins, revocations or backups.
 */
type Purpose = 'change' | 'revocation' | 'login' | 'count' | 'backup' | 'failure';
/** The purpose of each opcode. An opcode that is not listed counts as `change`. */
const PURPOSES: Partial<Record<Opcode, Purpose>> = {
  DELETE_USER: 'revocation',
  CHANGE_PASSWORD: 'revocation',
  DISCARD_PASSWORD: 'revocation',
  REMOVE_MEMBER: 'revocation',
  CONFIRM_UNLOCK_CODE: 'revocation',
  DELETE_KEY: 'revocation',
  UNSHARE_KEY: 'revocation',
  LOGIN: 'login',
  LOGOUT: 'login',
  KEY_USES: 'count',
  BACKUP: 'backup',
};

const rateLimitSpent = (): HsmError =>
  new HsmError(
    'full',
    `${DISK_FULL}: the account is at its storage limit, or only the reserve is left. Free some space`,
  );

/** Appends and reads entries, which are numbered from 1. All I/O is synchronous. */
export class AuditLog {
  readonly file: StoreFile;
  /** SHA-256 of the whole file. */
  readonly #digest = createHash('sha256');
  readonly #offsets: number[] = [];
  /** The recorded number of uses of each key, by handle. */
  readonly #uses = new Map<string, number>();
  readonly #rateLimits = new Map<Purpose, TokenBucket>();
  /**
   * The purpose to which growth of the key file is charged. That file grows after a change's audit entry is
   * written, so this is the purpose of the last change.
   */
  #payer: Purpose = 'change';
  /**
   * A separate limit that is charged the full growth of the key file. Exceeding it blocks only further
   * rewrites.
   */
  readonly #rewrites = new TokenBucket(RATE_LIMIT);
  /** Set while the rate limits apply. `counted` is the size of the key file that has already been charged. */
  #rateLimited: { readonly keys: Pick<StoreFile, 'size'>; counted: number } | undefined;
  #lines = 0;
  #end = 0;
  #previous = FIRST_PREVIOUS;
  #boot = 0;
  #hasStart = false;
  #sign: ((signed: Buffer) => Buffer) | undefined;

  /** Throws `tampered` if the hash chain is broken. */
  constructor(fd: number) {
    this.file = new StoreFile(fd);
    for (const line of linesOf(this.file)) this.#replay(line);
    // Remove an incomplete last line. Its write was interrupted, so it was never acknowledged.
    if (this.#end < this.file.size) this.file.truncate(this.#end);
    this.#boot += 1;
  }

  /** The number of times the HSM has started, including this one. */
  get boot(): number {
    return this.#boot;
  }

  /** The number and hash of the last entry. */
  get head(): AuditHead {
    return { sequence: this.#lines, hash: this.#previous };
  }

  /** Writes the START entry, unless this run already has one. Throws `full`. */
  begin(): void {
    if (!this.#hasStart) this.write('START');
    this.#hasStart = true;
  }

  /** Returns the number of uses of a key that earlier runs of the HSM recorded. */
  usesBefore(handle: string): number {
    return this.#uses.get(handle) ?? 0;
  }

  /** Sets the key that signs the following entries; undefined if the HSM has no key in memory. */
  signWith(sign: ((signed: Buffer) => Buffer) | undefined): void {
    this.#sign = sign;
  }

  /**
   * Turns the rate limits on or off. They keep a tenant's logins and changes from filling a disk that other
   * accounts need too. Growth of the key file, `keys`, is charged as well, because a change with one short
   * audit entry can append all keys to that file again.
   */
  setRateLimited(isRateLimited: boolean, keys: Pick<StoreFile, 'size'>): void {
    this.#rateLimited = isRateLimited ? (this.#rateLimited ?? { keys, counted: keys.size }) : undefined;
  }

  /**
   * Durably appends an entry and returns its number.
   * @param isRare Exempts the entry from the rate limits. Use it only if clients cannot cause many such
   *   entries.
   * @throws HsmError `full`, or `state` if there is no key to sign the entry.
   */
  write(opcode: Opcode, { result = 'ok', ...facts }: AuditFacts = {}, isRare = needsNoKey(opcode)): number {
    if (this.#sign === undefined && !needsNoKey(opcode))
      throw new HsmError('state', 'the HSM has no key to sign its audit log with');
    const sequence = this.#lines + 1;
    const entry = { sequence, boot: this.boot, time: Date.now(), opcode, result, ...facts };
    const line = Buffer.from(`${auditLine({ ...entry, previous: this.#previous }, this.#sign)}\n`);
    if (!isRare) this.#spendRateLimit(opcode, result, line.length);
    this.file.write(this.#end, line);
    this.#count(line.subarray(0, -1));
    return sequence;
  }

  /** Like `write`, but ignores HsmErrors such as a full disk. Use it for events that cannot be refused. */
  note(opcode: Opcode, facts: AuditFacts): void {
    try {
      this.write(opcode, facts);
    } catch (error) {
      if (!(error instanceof HsmError)) throw error;
    }
  }

  /** Whether the log contains the entry that the superblock records as the log's last one. */
  has({ sequence, hash: known }: AuditHead): boolean {
    if (sequence === 0) return true;
    const line = this.read(sequence, 1)[0];
    return line !== undefined && hash('sha256', line) === known;
  }

  /** Whether the file still has everything that was written. */
  get isWhole(): boolean {
    const digest = createHash('sha256');
    for (let at = 0; at < this.#end; at += MAX_READ)
      digest.update(this.file.read(at, Math.min(MAX_READ, this.#end - at)));
    return !this.file.isGone && digest.digest().equals(this.#digest.copy().digest());
  }

  /** Returns up to `limit` lines, starting at entry number `first`. */
  read(first: number, limit: number): readonly string[] {
    const skip = (Math.max(first, 1) - 1) % STEP;
    const start = this.#offsets[(Math.max(first, 1) - 1 - skip) / STEP];
    if (start === undefined || limit === 0) return [];
    const text = this.file.read(start, Math.min(this.#end - start, MAX_READ));
    const lines = text.toString('utf8', 0, text.lastIndexOf(NEWLINE)).split('\n');
    return lines.slice(skip, skip + Math.min(limit, MAX_LINES));
  }

  #spendRateLimit(opcode: Opcode, result: string, bytes: number): void {
    if (this.#rateLimited === undefined) return;
    const now = performance.now();
    const purpose = result === 'ok' ? (PURPOSES[opcode] ?? 'change') : 'failure';
    if (this.#rateLimitOf(purpose).waitMs(now) > 0) throw rateLimitSpent();
    this.#rateLimitOf(purpose).spend(bytes, now);
    const { keys, counted } = this.#rateLimited;
    this.#rateLimited.counted = keys.size;
    const growth = Math.max(0, keys.size - counted);
    this.#rateLimitOf(this.#payer).spend(Math.min(growth, MAX_GROWTH), now);
    this.#rewrites.spend(growth, now);
    if (REWRITING.includes(opcode) && this.#rewrites.waitMs(now) > 0) throw rateLimitSpent();
    if (purpose === 'change' || purpose === 'revocation') this.#payer = purpose;
  }

  #rateLimitOf(purpose: Purpose): TokenBucket {
    return this.#rateLimits.getOrInsertComputed(purpose, () => new TokenBucket(RATE_LIMIT));
  }

  #replay(line: Buffer): void {
    const entry = readAuditLine(line.toString());
    if (entry === undefined || entry.sequence !== this.#lines + 1 || entry.previous !== this.#previous)
      throw new HsmError('tampered', `the audit log was altered (entry ${this.#lines + 1})`);
    this.#count(line);
    this.#boot = entry.boot;
    if (entry.opcode === 'KEY_USES' && entry.key !== undefined)
      this.#uses.set(entry.key, Number(entry.details?.total ?? 0));
  }

  #count(line: Buffer): void {
    if (this.#lines % STEP === 0) this.#offsets.push(this.#end);
    this.#lines += 1;
    this.#end += line.length + 1;
    this.#digest.update(line).update('\n');
    this.#previous = hash('sha256', line);
  }
}

/**
 * Yields every complete line without its newline. The log grows for years, so it is read in chunks. Throws
 * `tampered` if a line is too long.
 */
function* linesOf(file: StoreFile): Generator<Buffer> {
  let rest: Buffer = Buffer.alloc(0);
  for (let offset = 0; ; ) {
    const chunk = file.read(offset, CHUNK);
    if (chunk.length === 0) return;
    offset += chunk.length;
    const bytes = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    let start = 0;
    for (let end = bytes.indexOf(NEWLINE); end !== -1; end = bytes.indexOf(NEWLINE, start)) {
      yield bytes.subarray(start, end);
      start = end + 1;
    }
    rest = bytes.subarray(start);
    if (rest.length > CHUNK) throw new HsmError('tampered', 'the audit log has a line that is too long');
  }
}
