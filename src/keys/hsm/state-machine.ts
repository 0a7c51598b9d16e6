/**
 * Decides the state transitions of one HSM (lifecycle.ts): start, unlock, activation, restore, halt and
 * erasure.
 *
 * Altered or outdated files could bring back a deleted key or password. So the HSM becomes active only after
 * it has authenticated its store, and compared the store with the host's rollback mark. A rollback halts the
 * HSM. Tampering halts or erases it, as the tenant has chosen.
 *
 * The *store* is the set of encrypted files with the HSM's users and keys, and the *superblock* (`facts`) is
 * its unencrypted header. The *rollback mark* is the host's record of the store's latest state. The store
 * opens with the tenant's *unlock code* or, with automatic unlock, with the *host secret*, a key that is
 * derived from the server's seal. The cluster's HSMs are its *members*.
 */
import type { KeyObject } from 'node:crypto';
import type { Socket } from 'node:net';
import type { Log } from '@lockholm/base/wire/process-log';
import { openBackup, type SealedBackup } from './backup/backup.ts';
import { BackupTransfer } from './backup/transfer.ts';
import {
  activate,
  createCluster,
  initialize,
  joinCluster,
  recordIdentity,
  restoreFromBackup,
  rewriteForNewCredentials,
  wrapsFor,
} from './bootstrap.ts';
import { keyFingerprint, newKey } from './certificates.ts';
import { AuditLog } from './files/audit-log.ts';
import { HsmStore, type StoreFiles } from './files/store.ts';
import { isAuthentic, type Superblock } from './files/superblock.ts';
import { tamperAnswerFor } from './files/tamper-watch.ts';
import { type Change, Vault } from './files/vault.ts';
import { ExportReceipts } from './keys/export-receipts.ts';
import { type HostHooks, type HsmParts, Lifecycle, type StartRequest } from './lifecycle.ts';
import { PeerLinks } from './members/peer-links.ts';
import { createPeerLinkHandlers, type ReplicaHooks } from './members/replica.ts';
import { closeHsm } from './open-hsm.ts';
import { type Hsm, valueAt } from './operations/operation.ts';
import { DISK_FULL, HsmError, isFull } from './protocol/errors.ts';
import { FormatVersionError } from './protocol/format-version.ts';
import type { HostReply, HostRequest } from './protocol/host-messages.ts';
import { bootstraps } from './protocol/host-messages.ts';
import { lostFilesPhrases, tamperPhrases } from './protocol/tampering.ts';
import { type HsmState, modes } from './protocol/values.ts';
import { describe } from './status.ts';
import { type TlsIdentity, tlsIdentity } from './tls-identity.ts';
import { isKeyOf, openStore, openWithHostSecret, stateAfterOpening } from './unlock/open-store.ts';
import type { HsmIds, UnlockedHsm } from './unlocked-hsm.ts';
import type { Sessions } from './users/sessions.ts';
import { checkCredentials } from './users/users.ts';
import { WrongCredentials } from './users/wrong-credentials.ts';

export interface HsmStateMachineOptions extends HostHooks {
  readonly files: StoreFiles & { readonly audit: number };
  readonly hostSecret: KeyObject;
  readonly log: Log;
  peerLost(hsmId: string): void;
}

const howToRecover = ({ clusterId }: HsmIds): string =>
  `${lostFilesPhrases.damaged} as they were and restart Lockholm on its machine, or run: lockholm key-store restore ${clusterId}`;
const WAITS_FOR_SPACE = `${DISK_FULL}. The HSM starts automatically once there is free space.`;
const DISK_RETRY_MS = 1_000;

/**
 * The top-level object of an HSM process. Requests from the host, clients and peers reach the HSM through it.
 */
export class HsmStateMachine {
  readonly backups = new BackupTransfer();
  readonly exports = new ExportReceipts();
  readonly #options: HsmStateMachineOptions;
  readonly #lifecycle: Lifecycle;
  /** Identifies this HSM until it has a stored identity. It is never stored (members/approval.ts). */
  #temporaryKey = newKey();
  #stopped = false;
  readonly #wrongKeys = new WrongCredentials('UNLOCK', () => this.audit);

  constructor(options: HsmStateMachineOptions) {
    this.#options = options;
    this.#lifecycle = new Lifecycle({
      ...options,
      tampered: (what, isRollback) => (isRollback ? this.#rolledBack() : this.#tampered(what)),
    });
  }

  get state(): HsmState {
    return this.#lifecycle.state;
  }
  get reason(): string {
    return this.#lifecycle.reason;
  }
  get place(): HsmIds {
    return this.#lifecycle.place;
  }
  get facts(): Superblock | undefined {
    return this.#lifecycle.facts;
  }
  get sessions(): Sessions {
    return this.#lifecycle.sessions;
  }
  get audit(): AuditLog | undefined {
    return this.#lifecycle.parts?.audit;
  }
  /** Identifies the current run of this HSM. Session use counts restart at 1 in each run. */
  get session(): string {
    return `${this.place.hsmId}/${this.audit?.boot ?? 0}`;
  }
  get mode(): number {
    return this.#lifecycle.open?.hsm.cluster.mode ?? this.facts?.mode ?? this.#lifecycle.start?.mode ?? 0;
  }
  get identity(): KeyObject {
    return this.#lifecycle.open?.hsm.identity.key ?? this.#temporaryKey;
  }

  /**
   * The services of the unlocked HSM. Throws `state` while no keys are in memory, and `tampered` if another
   * program changed the files.
   */
  get unlocked(): Hsm {
    this.#lifecycle.watch.check();
    const { open, state } = this.#lifecycle;
    if (open === undefined) throw new HsmError('state', `the HSM is ${state}`);
    return open;
  }

  /** Like `unlocked`, but also throws `state` unless the HSM is active. */
  get active(): Hsm {
    this.#lifecycle.require('active');
    return this.unlocked;
  }

  async start(request: HostRequest<'start'>): Promise<void> {
    if (this.#lifecycle.isStarted) throw new HsmError('state', 'the HSM was started already');
    const start = { ...request, mark: { ...request.mark, tag: Buffer.from(request.mark.tag) } };
    const { files, log } = this.#options;
    let facts: Superblock | undefined;
    try {
      const store = new HsmStore(files, () => audit.head);
      facts = store.facts;
      const audit = new AuditLog(files.audit);
      const peers = new PeerLinks(createPeerLinkHandlers(this.#replicaHooks(start)), log);
      this.#lifecycle.begin({ start, store, audit, peers });
    } catch (error) {
      // The store of another version is intact, so the advice to replace the HSM does not apply to it.
      const advice = error instanceof FormatVersionError ? '' : ` ${howToRecover(start)}`;
      this.#lifecycle.fail(`${(error as Error).message}.${advice}`, start, facts);
      return;
    }
    this.#startOrRetry();
    await this.#flushMark();
  }

  tlsIdentity(): TlsIdentity {
    return tlsIdentity(
      this.place,
      this.#lifecycle.open?.hsm,
      this.facts,
      this.#options.hostSecret,
      this.#temporaryKey,
    );
  }

  /**
   * Unlocks the HSM with the key that a client unwrapped from `lockedParts`. Rejects with `wrong-credential`,
   * `tampered`, or `state` if the store was rewritten and the client must retry.
   */
  async finishUnlock(key: KeyObject): Promise<void> {
    const backup = this.backups.received;
    this.#wrongKeys.require(isKeyOf(backup, this.facts, key), 'this key does not open the HSM');
    const { store, audit } = this.#lifecycle.requireParts();
    store.requireSpace();
    audit.write('UNLOCK');
    if (backup === undefined) this.#open(key, (facts) => isAuthentic(facts, key));
    else this.#restoreFrom(backup, key);
    await this.#flushMark();
  }

  /** Creates the first administrator. Resolves with the unlock code. */
  async activate(user: string, password: string): Promise<string> {
    checkCredentials(user, password);
    const code = await activate(this.unlocked.hsm, user, password, this.#options.hostSecret);
    recordIdentity(this.unlocked.hsm);
    await this.#flushMark();
    this.#lifecycle.enter('active');
    return code;
  }

  async initialize({ certificate, trustAnchor }: HostRequest<'initialize'>): Promise<void> {
    this.#lifecycle.require('uninitialized');
    initialize(this.unlocked.hsm, certificate, trustAnchor, this.#options.hostSecret);
    await this.#flushMark();
    this.#lifecycle.enter('initialized');
  }

  /**
   * Creates a backup. The server labels a backup with the change counts that all members have reported, and a
   * member counts a change before the others have it, so the backup first waits for those changes.
   */
  async backup(): Promise<HostReply<'backup'>> {
    await this.active.hsm.parts.peers.receiveEarlierChanges();
    const { hsm } = this.active;
    return this.backups.make(hsm, wrapsFor(hsm.cluster, this.#options.hostSecret));
  }

  writeBackup(part: Uint8Array): void {
    this.#lifecycle.require('restoring');
    this.backups.write(part);
  }

  /**
   * Decrypts the received backup with the host secret if the backup allows that, and otherwise waits for the
   * unlock code.
   */
  async restore({ clusterCertificate }: HostRequest<'restore'>): Promise<void> {
    this.#lifecycle.require('restoring');
    const sealed = this.backups.finish(clusterCertificate);
    const key = openWithHostSecret(sealed.header.wraps, this.#options.hostSecret);
    if (key === undefined) this.#lifecycle.close('locked');
    else this.#restoreFrom(sealed, key);
    await this.#flushMark();
  }

  attachPeer(socket: Socket, hsmId: string, isServer: boolean): void {
    if (['active', 'behind', 'joining'].includes(this.state))
      this.#lifecycle.parts?.peers.attach(socket, hsmId, isServer);
    else socket.destroy();
  }

  activateIfCaughtUp(others: StartRequest['others']): void {
    if (this.state === 'behind' && !this.unlocked.hsm.isBehind(others)) this.#lifecycle.enter('active');
  }

  describe(): HostReply<'describe'> {
    return describe(this, {
      open: this.#lifecycle.open,
      deviceProblem: this.state === 'active' ? (this.#lifecycle.open?.device.problem ?? '') : '',
      facts: this.facts,
      parts: this.#lifecycle.parts,
    });
  }

  clusterChanged(): void {
    const { hostSecret, changed } = this.#options;
    if (rewriteForNewCredentials(this.unlocked.hsm, hostSecret)) changed(this.state);
  }

  /** Erases all keys, here and in the files. `why` goes into the audit log. */
  zeroize(why: string, { isTampered = false } = {}): void {
    const { store, audit } = this.#lifecycle.requireParts();
    audit.note('ZEROIZE', { details: { why } });
    if (this.state === 'active' && this.#lifecycle.open !== undefined)
      this.exports.keep(this.#lifecycle.open.keys);
    this.#lifecycle.forgetKeys();
    try {
      store.zeroize(isTampered);
    } catch (error) {
      this.#halt('its files could not be erased');
      throw error;
    }
    this.#lifecycle.close('zeroized', `erased ${why}`);
  }

  /** Writes the counts of key uses, then forgets every key. */
  stop(): void {
    if (this.#stopped) return;
    this.#stopped = true;
    if (this.#lifecycle.parts === undefined) return;
    if (this.#lifecycle.open !== undefined) closeHsm(this.#lifecycle.open);
    this.#wrongKeys.report();
    this.#lifecycle.parts.audit.note('STOP', {});
    this.#lifecycle.watch.recordAuditEnd();
    this.#lifecycle.close('halted', 'stopped');
  }

  /** Starts the HSM. While the disk is full, the start is retried every second. */
  #startOrRetry(): void {
    if (this.#stopped) return;
    try {
      this.#start(this.#lifecycle.requireParts());
    } catch (error) {
      if (!isFull(error)) throw error;
      this.#lifecycle.close('halted', WAITS_FOR_SPACE);
      setTimeout(() => this.#startOrRetry(), DISK_RETRY_MS);
    }
  }

  /** Opens the existing store, or bootstraps a new one as the host requests. Throws `full`. */
  #start({ start, store, audit }: HsmParts): void {
    store.requireSpace();
    audit.begin();
    const { facts } = store;
    if (facts === undefined) {
      // Without a rollback mark nothing was ever acknowledged, so an interrupted bootstrap is repeated.
      if (start.mark.records === 0) this.#bootstrap(start, store);
      else this.#tampered('the superblock');
    } else if (facts.zeroized) {
      // In a zeroized HSM, `tamperAnswer` is 1 if tampering caused the erasure.
      const why = facts.tamperAnswer === 0 ? '' : `, because a file ${tamperPhrases.altered}`;
      this.#lifecycle.close('zeroized', `erased at an earlier time${why}`);
    } else if (facts.hsmId !== start.hsmId || facts.clusterId !== start.clusterId) {
      this.#halt(`${tamperPhrases.replaced} ${facts.hsmId} of cluster ${facts.clusterId}`);
    } else {
      const key = openWithHostSecret(facts.wraps, this.#options.hostSecret);
      if (key === undefined) this.#lifecycle.close('locked');
      else this.#openAtStart(key);
    }
  }

  #bootstrap({ bootstrap, mode }: StartRequest, store: HsmStore): void {
    valueAt(modes, mode, 'mode');
    if (bootstraps[bootstrap] !== 'first') {
      this.#lifecycle.close(bootstraps[bootstrap] === 'join' ? 'joining' : 'restoring');
      return;
    }
    const vault = new Vault(this.place.hsmId, store);
    createCluster(vault, this.place, mode, this.#options.hostSecret);
    recordIdentity(this.#lifecycle.load(vault).hsm);
    this.#lifecycle.enter('uninitialized');
  }

  /**
   * Opens the store with a key that the host secret unwrapped. Does not throw on tampering, because `#open`
   * has already responded and no client is waiting.
   */
  #openAtStart(key: KeyObject): void {
    try {
      this.#open(key, ({ wraps }) => openWithHostSecret(wraps, this.#options.hostSecret) !== undefined);
    } catch (error) {
      if (!(error instanceof HsmError) || isFull(error)) throw error;
    }
  }

  /**
   * Opens the store and loads its keys. On failure it throws `tampered` or `state`, and leaves the HSM
   * halted, zeroized or locked.
   */
  #open(storageKey: KeyObject, opens: (facts: Superblock) => boolean): void {
    const { start, store, audit } = this.#lifecycle.requireParts();
    const opened = openStore(start.hsmId, store, storageKey, audit, start.mark, this.#options.log);
    if ('altered' in opened) throw this.#tampered(opened.altered);
    if ('older' in opened) throw this.#rolledBack();
    this.#lifecycle.opening(() => {
      const { hsm } = this.#lifecycle.load(opened.vault);
      if (store.damaged) audit.write('STORE_REPAIRED', { details: { what: 'a slot of the superblock' } });
      this.#requireCurrent(opens);
      this.#lifecycle.enter(stateAfterOpening(hsm, start.others));
    });
  }

  /**
   * Completes an interrupted change of credentials, and throws `state` if the credential that has just opened
   * the store was revoked by that change.
   */
  #requireCurrent(opens: (facts: Superblock) => boolean): void {
    try {
      this.clusterChanged();
      if (this.facts !== undefined && opens(this.facts)) return;
      throw new HsmError('state', 'the credentials had changed, and the store was rewritten: begin again');
    } catch (error) {
      // After tampering the HSM is already halted or erased.
      if (this.#lifecycle.open !== undefined) this.#lifecycle.close('locked');
      throw error;
    }
  }

  #restoreFrom(sealed: SealedBackup, key: KeyObject): void {
    const { store, audit } = this.#lifecycle.requireParts();
    const vault = new Vault(this.place.hsmId, store);
    this.#lifecycle.opening(() => {
      const load = (): UnlockedHsm => this.#lifecycle.load(vault).hsm;
      restoreFromBackup(vault, this.place, openBackup(sealed, key), this.#options.hostSecret, load);
      recordIdentity(this.unlocked.hsm);
      audit.write('RESTORE', { details: { cluster: sealed.header.clusterId } });
      this.#lifecycle.enter('active');
    });
    this.backups.received = undefined;
  }

  #replicaHooks({ clusterId, hsmId, others }: StartRequest): ReplicaHooks {
    return {
      ids: { clusterId, hsmId },
      isJoining: () => this.state === 'joining',
      identity: () => this.identity,
      hsm: () => this.#lifecycle.open?.hsm,
      join: (changes, sponsor) => this.#lifecycle.opening(() => this.#join(changes, sponsor)),
      received: () => this.clusterChanged(),
      caughtUp: () => {
        // Repeat any pending rewrite of the store, because the disk may have been full when the change
        // arrived.
        this.clusterChanged();
        this.activateIfCaughtUp(others);
      },
      rolledBack: () => void this.#rolledBack(),
      lost: (id) => this.#options.peerLost(id),
    };
  }

  #join(changes: readonly Change[], sponsor: Uint8Array): void {
    const { store, audit } = this.#lifecycle.requireParts();
    const vault = new Vault(this.place.hsmId, store);
    const approved = keyFingerprint(this.#temporaryKey);
    joinCluster(vault, this.place, changes, sponsor, this.#temporaryKey, this.#options.hostSecret);
    this.#temporaryKey = newKey();
    recordIdentity(this.#lifecycle.load(vault).hsm);
    audit.write('MEMBER_JOINED', { details: { approved } });
    this.#lifecycle.enter('active');
  }

  #rolledBack(): HsmError {
    this.#halt(tamperPhrases.rolledBack);
    return new HsmError('state', 'the HSM was rolled back');
  }

  /**
   * Forgets all keys. The response to tampering that the tenant chose decides whether the store is erased
   * too.
   */
  #tampered(what: string): HsmError {
    const { store, audit } = this.#lifecycle.requireParts();
    const answer = tamperAnswerFor(store);
    audit.note('TAMPERED', { details: { what, answer } });
    if (answer === 'halt') this.#halt(`${what} ${tamperPhrases.altered}`);
    else this.zeroize(`because ${what} ${tamperPhrases.altered}`, { isTampered: true });
    return new HsmError('tampered', `${what} was altered`);
  }

  /** Halts because the files cannot be used. */
  #halt(cause: string): void {
    const reason = `${cause}. ${howToRecover(this.place)}`;
    this.audit?.note('HALT', { details: { reason } });
    this.#lifecycle.close('halted', reason);
  }

  /** Resolves when the host has stored a rollback mark of everything that was written. */
  async #flushMark(): Promise<void> {
    await this.#lifecycle.open?.hsm.parts.flushMark();
  }
}
