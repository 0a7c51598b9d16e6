/**
 * Manages the seal in the supervisor: unseals it, supplies its keys, and applies changes.
 *
 * The seal is the file that protects the root key, without which no stored key can be decrypted. Each of its
 * slots is one unseal method: a key in the file, a program, or a quorum of share holders.
 *
 * A bad change could lock the operator out permanently, so a change takes two calls. `prepare` builds the new
 * seal in memory, and `apply` replaces the file, unless another process has changed it. Both need a *permit*,
 * a file in which the operator's command has stated the exact change (permit.ts). A rotation keeps the
 * previous seal in a separate file, for older backups, and raises the seal's *generation* by one.
 */

import { hash } from 'node:crypto';
import { existsSync, readdirSync, readFileSync, rmSync, unlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { messageOf } from '@lockholm/base/errors';
import { assertDefined } from '@lockholm/base/ids';
import { TaskQueue } from '@lockholm/base/scheduling/task-queue';
import { changeSeal, closed, formerSlot, type OpenSeal, openByProgram, type SealPlace } from './changes.ts';
import { requireFamilies } from './families.ts';
import { backupKeyOf } from './file/backup-key.ts';
import {
  encodeDocument,
  hasRootKey,
  type SealDocument,
  type SealHeader,
  type SealKeys,
  type Slot,
} from './file/document.ts';
import { SealError } from './file/error.ts';
import {
  type LoadedSeal,
  loadSeal,
  openByFile,
  replaceSealFile,
  requireOpened,
  requireReplaceable,
} from './file/file.ts';
import { dropFormerRoot } from './file/host-secret.ts';
import { ShareCollector } from './file/quorum.ts';
import { recordSealUser, requireSoleUser, usersNotePath } from './owner.ts';
import { requirePermit } from './permit.ts';
import type { SealSettings } from './program.ts';
import { beginUnsavedChange, describeUnsaved } from './saved.ts';
import {
  type BackupKey,
  retiredPath,
  type SealChange,
  type SealReply,
  type SealRequest,
  type SealState,
  type SlotState,
} from './state.ts';

/**
 * Returns the path at which a node of a high-availability cluster writes a changed seal for the operator to
 * install. The API process cannot read that folder.
 */
export const nextSealPath = (seal: string): string => join(dirname(seal), 'next-seal');

/** The loaded seal of a server or key host, either sealed or unsealed. */
export class ServerSeal {
  readonly #path: string;
  /** Rereads the configuration file, and so throws while that file is invalid. */
  readonly #settings: () => SealSettings;
  readonly #data: string;
  readonly #hasRecoveryFolder: boolean;
  readonly #calls = new TaskQueue();
  readonly #shares = new ShareCollector();
  /** Why each slot's program failed at its last attempt, by slot id. */
  readonly #problems = new Map<string, string>();
  #loaded: LoadedSeal;
  /**
   * The keys of a seal that does not store its own key. If the seal has such a slot (a file slot), the keys
   * are instead read from the file when they are needed.
   */
  #held: SealKeys | undefined;
  /**
   * The key that encrypts backups. It is cached, because the API process must be able to restart after the
   * seal file was removed.
   */
  #backupKey: BackupKey | undefined;
  #openedBy: SealState['OpenedBy'];
  #isRotating = false;
  #prepared: { readonly change: SealChange; readonly next: OpenSeal } | undefined;
  readonly #place: SealPlace;
  #nextPath: string | undefined;
  #next: SealState['Next'];

  /**
   * Reads the seal, and unseals it if it has a file slot. Throws SealError. With `nextPath`, changes are
   * written there, and take effect only at a start that is given that file.
   */
  constructor(path: string, settings: () => SealSettings, nextPath?: string, place: SealPlace = 'server') {
    this.#place = place;
    this.#nextPath = nextPath;
    this.#path = path;
    this.#settings = settings;
    const { seal, sha256 } = loadSeal(path);
    this.#loaded = { seal, sha256 };
    const { data, recoveryFolder = null } = settings();
    this.#data = data;
    this.#hasRecoveryFolder = recoveryFolder !== null;
    if (seal.slots.some(({ kind }) => kind === 'file')) this.#opened(openByFile(seal), 'file');
  }

  get isOpen(): boolean {
    return this.#openedBy !== undefined;
  }

  get isRotating(): boolean {
    return this.#isRotating;
  }

  /**
   * Identifies the root key, and whether a rotation is in progress. The value is not secret, and is empty
   * while sealed.
   */
  get keysId(): string {
    return this.#backupKey === undefined ? '' : hash('sha256', `${this.#isRotating} ${this.#backupKey.key}`);
  }

  /**
   * Replaces the constructor's `nextPath`. A key host needs this, because it only finds out after startup
   * that its server is a high-availability cluster.
   */
  writeChangesTo(nextPath: string | undefined): void {
    if (this.#nextPath !== nextPath) this.#prepared = undefined;
    this.#nextPath = nextPath;
    if (nextPath === undefined || !this.#mustBeSaved()) return;
    // The operator may install a seal that another key host has changed. Without a note, it would look saved.
    try {
      beginUnsavedChange(this.#path, this.#loaded.seal);
    } catch {
      // A full or read-only disk must not lock the nodes out.
    }
  }

  /** Records that the configured data folder uses the seal. Never throws. */
  recordUser(): void {
    recordSealUser(this.#path, this.#data);
  }

  /** Returns the seal's keys. Throws SealError if they must be read from a file that is gone. */
  keys(): SealKeys {
    return this.#held ?? openByFile(loadSeal(this.#path).seal);
  }

  /** Keeps the keys in memory, for a process that is about to lose its access to the file. */
  holdKeys(): void {
    this.#held = this.keys();
  }

  /** Tries each slot that has a program, and records its problem. */
  async tryPrograms(signal?: AbortSignal): Promise<void> {
    const { seal } = this.#loaded;
    const wasOpen = this.isOpen;
    for (const slot of seal.slots) {
      if (slot.kind === 'file' || slot.kind === 'quorum') continue;
      if (this.isOpen !== wasOpen || signal?.aborted) return;
      try {
        this.#opened(await openByProgram(seal, slot, this.#settings(), signal), slot.id);
        this.#problems.delete(slot.id);
      } catch (error) {
        if (signal?.aborted) return;
        this.#problems.set(slot.id, messageOf(error));
      }
    }
  }

  /**
   * Handles a request from the API process, which may be compromised. Rejects with advice for the operator.
   */
  async call(request: SealRequest): Promise<SealReply> {
    if (request.call === 'backup-key')
      return { ...this.describe(), BackupKey: assertDefined(this.#backupKey, 'backup key') };
    if (request.call !== 'describe') await this.#calls.run(async () => this.#run(request));
    return this.describe();
  }

  #run(request: SealRequest): Promise<void> | void {
    switch (request.call) {
      case 'share':
        return this.#addShare(String(request.share));
      case 'check':
        return this.tryPrograms();
      case 'prepare': {
        const { call: _, ...change } = request;
        return this.#prepare(change);
      }
      case 'apply':
        return this.#apply(request.expected);
      case 'finish-rotation':
        return this.#finishRotation(request.families);
      default:
        throw new SealError('refused', 'The seal has no such call.');
    }
  }

  /**
   * The first generation whose root key was created on a key host. Undefined if a server has held the current
   * root key.
   */
  get keyHostSince(): number | undefined {
    return this.#header().keyHostSince;
  }

  describe(): SealState {
    const { generation, rotated, keyHostSince, slots, removed } = this.#header();
    // If the seal was moved out of the data folder, earlier seals may have stayed there.
    const places = new Set([join(this.#data, 'seal'), this.#path]);
    const Retired = Array.from({ length: generation - 1 }, (_, i) =>
      [...places].flatMap((path) => describeFile(retiredPath(path, i + 1), i + 1)),
    ).flat();
    const known = [
      this.#path,
      usersNotePath(this.#path),
      this.#next?.Path,
      ...Retired.map(({ Path }) => Path),
    ];
    const Copies = sealFilesIn(this.#data)
      .filter((path) => !known.includes(path))
      .flatMap((path) => describeFile(path, generation));
    return {
      Path: this.#path,
      ...this.#checkFile(),
      Sealed: !this.isOpen,
      Generation: generation,
      Rotating: this.#isRotating,
      ...(rotated !== undefined && { Rotated: new Date(rotated).toISOString() }),
      Slots: slots.map((slot) => this.#describeSlot(slot)),
      RemovedSlots: removed.map(describeFormer),
      Retired,
      ...(this.#mustBeSaved() && describeUnsaved(this.#path, this.#loaded.seal)),
      ...(Copies.length > 0 && { Copies }),
      ...(this.#next && existsSync(this.#next.Path) && { Next: this.#next }),
      ...(this.#openedBy && { OpenedBy: this.#openedBy }),
      ...(keyHostSince !== undefined && { KeyHostSince: keyHostSince }),
    };
  }

  /** On a node of a cluster, the operator installs each change, and so also saves it. */
  #mustBeSaved(): boolean {
    return this.#hasRecoveryFolder && (this.#nextPath === undefined || this.#place === 'key-host');
  }

  /** Reports why the next start could not open the data with the seal's file. */
  #checkFile(): Pick<SealState, 'FileProblem'> {
    try {
      const { seal, sha256 } = loadSeal(this.#path);
      if (sha256 === this.#loaded.sha256 || this.#mayOpenData(seal)) return {};
      return { FileProblem: `${this.#path} was replaced by a seal with another root key.` };
    } catch (error) {
      return { FileProblem: messageOf(error) };
    }
  }

  /** Whether a seal that has replaced the loaded one is not known to have the wrong root key. */
  #mayOpenData(seal: SealDocument): boolean {
    const { generation } = this.#loaded.seal;
    // The operator installs a rotated seal on all nodes before stopping them.
    if (this.#nextPath !== undefined && seal.generation > generation) return true;
    if (this.#held !== undefined) return hasRootKey(seal, this.#held.root);
    if (this.#backupKey !== undefined && seal.slots.some(({ kind }) => kind === 'file'))
      return backupKeyOf(openByFile(seal)) === this.#backupKey.key;
    return seal.generation === generation;
  }

  /**
   * Returns the seal's header. A server that unseals a key host's seal has the root key, so on a server the
   * header omits `keyHostSince`.
   */
  #header(): SealHeader {
    const { keyHostSince: _, ...unmarked } = this.#loaded.seal;
    return this.#place === 'key-host' ? this.#loaded.seal : unmarked;
  }

  #describeSlot(slot: Slot): SlotState {
    const known = { Id: slot.id, Kind: slot.kind, OffDisk: false, Fixed: false, Proved: true };
    if (slot.kind === 'file') return known;
    if (slot.kind !== 'quorum') {
      const problem = this.#problems.get(slot.id);
      const facts = { ...known, OffDisk: slot.isOffDisk, Fixed: slot.isFixed };
      return { ...facts, ...(problem !== undefined && { Problem: problem }) };
    }
    const received = this.#shares.received(slot);
    const Holders = slot.shares.map(({ name: Name, recipient: Recipient, encrypted: Share }) => ({
      Name,
      Recipient,
      Share,
      Received: received.includes(Name),
    }));
    return { ...known, Proved: slot.isProved, Threshold: slot.threshold, Holders };
  }

  #opened(keys: SealKeys, Slot: string, Holders: readonly string[] = []): void {
    if (this.isOpen) return;
    this.#openedBy = { Slot, Holders };
    this.#shares.clear();
    this.#adopt(keys);
  }

  #adopt(keys: SealKeys): void {
    this.#held = this.#loaded.seal.slots.some(({ kind }) => kind === 'file') ? undefined : keys;
    this.#backupKey = { generation: this.#loaded.seal.generation, key: backupKeyOf(keys) };
    this.#isRotating = keys.former !== undefined;
  }

  /**
   * Adds a share. With enough shares, a sealed server unseals, and an unsealed server marks their slot as
   * proved (known to work).
   */
  async #addShare(line: string): Promise<void> {
    const { seal } = this.#loaded;
    const slot = this.#shares.add(line, seal.slots);
    const holders = this.#shares.received(slot);
    const key = await this.#shares.combine(slot);
    if (key === undefined) return;
    const keys = requireOpened(seal, slot, key);
    if (!this.isOpen) return this.#opened(keys, slot.id, holders);
    if (slot.isProved) return;
    const slots = seal.slots.map((each) => (each === slot ? { ...slot, isProved: true } : each));
    this.#write(closed({ ...this.#header(), slots }, keys));
  }

  async #prepare(change: SealChange): Promise<void> {
    this.#prepared = undefined;
    if (this.#isRotating)
      throw new SealError('refused', 'The seal is being rotated. Wait until that is complete.');
    this.#requireUnchanged();
    requirePermit(this.#path, change, this.#place);
    const seal = this.#header();
    if (change.change === 'rotate' && this.#nextPath === undefined) {
      requireSoleUser(this.#path, this.#data);
      this.#requireRetirable();
    }
    // A quorum that opened the seal at this start is proved too.
    const slots = seal.slots.map((slot) =>
      slot.kind === 'quorum' && slot.id === this.#openedBy?.Slot ? { ...slot, isProved: true } : slot,
    );
    const isNewOnKeyHost = change.change === 'rotate' && this.#place === 'key-host';
    const mark = isNewOnKeyHost && { keyHostSince: seal.keyHostSince ?? seal.generation + 1 };
    const next = await changeSeal(closed({ ...seal, ...mark, slots }, this.keys()), change, this.#settings());
    this.#prepared = { change, next };
  }

  #apply(expected: SealChange | undefined): void {
    const prepared = this.#prepared;
    if (prepared === undefined || !isDeepStrictEqual(prepared.change, expected ?? prepared.change))
      throw new SealError('refused', 'This change is not prepared, so nothing has changed. Try again.');
    const { change, next } = prepared;
    this.#prepared = undefined;
    unlinkSync(requirePermit(this.#path, change, this.#place));
    if (this.#mustBeSaved()) beginUnsavedChange(this.#path, this.#loaded.seal);
    const { generation, slots: before } = this.#loaded.seal;
    if (next.seal.generation > generation && this.#nextPath === undefined) {
      this.#requireUnchanged();
      replaceSealFile(retiredPath(this.#path, generation), readFileSync(this.#path));
    }
    this.#write(next);
    if (this.#nextPath !== undefined) return;
    for (const id of this.#problems.keys())
      if (!before.some((slot) => slot.id === id && next.seal.slots.includes(slot))) this.#problems.delete(id);
  }

  #finishRotation(families: readonly string[]): void {
    if (!this.#isRotating) throw new SealError('refused', 'The seal is not being rotated.');
    requireFamilies(families);
    const keys = dropFormerRoot(this.keys(), families);
    this.#write(closed({ ...this.#header(), rotated: Date.now() }, keys));
    if (this.#nextPath === undefined) return;
    // The operator's file still has the former root key, so every start with that file finishes the rotation
    // again.
    this.#adopt(keys);
    this.#held = keys;
  }

  #write({ seal, keys }: OpenSeal): void {
    if (this.#nextPath !== undefined) {
      replaceSealFile(this.#nextPath, encodeDocument(seal));
      const Slots = seal.slots.map((slot) => describeFormer(formerSlot(slot, seal.generation)));
      this.#next = { Path: this.#nextPath, Generation: seal.generation, Slots };
      return;
    }
    this.#requireUnchanged();
    this.#prepared = undefined;
    // Remove a changed seal that awaits installation. It was derived from the present seal, so installing it
    // would undo this change.
    if (this.#next !== undefined) rmSync(this.#next.Path, { force: true });
    replaceSealFile(this.#path, encodeDocument(seal));
    this.#loaded = loadSeal(this.#path);
    this.#adopt(keys);
  }

  /**
   * Throws SealError if a rotation would overwrite a retired seal that has another root key. That can happen
   * after a rollback or with new data, and backups may still need that seal.
   */
  #requireRetirable(): void {
    const path = retiredPath(this.#path, this.#loaded.seal.generation);
    if (existsSync(path) && !hasRootKey(loadSeal(path).seal, this.keys().root))
      throw new SealError(
        'exists',
        `${path} has another root key, and would be overwritten. Move it away first.`,
      );
  }

  #requireUnchanged(): void {
    if (loadSeal(this.#path).sha256 !== this.#loaded.sha256)
      throw new SealError(
        'refused',
        `${this.#path} was replaced after the start. Put it back, or restart the server.`,
      );
    if (this.#nextPath === undefined) requireReplaceable(this.#path);
  }
}

const describeFormer = ({ id, kind, generation, isOffDisk }: SealDocument['removed'][number]) => ({
  Id: id,
  Kind: kind,
  Generation: generation,
  OffDisk: isOffDisk,
});

/**
 * Lists the files in a folder that look like seals. Commands can unseal without a data folder, so errors
 * yield an empty list.
 */
function sealFilesIn(folder: string): readonly string[] {
  try {
    return readdirSync(folder, { withFileTypes: true })
      .filter((entry) => entry.isFile() && entry.name.startsWith('seal') && entry.name !== 'seal-pin-refused')
      .map(({ name }) => join(folder, name));
  } catch {
    return [];
  }
}

/**
 * Describes a retired or copied seal. An unreadable file is assumed to have its key in plaintext, and to be
 * of the `supposed` generation.
 */
function describeFile(Path: string, supposed: number): SealState['Retired'] {
  if (!existsSync(Path)) return [];
  try {
    const { slots, removed, generation } = loadSeal(Path).seal;
    const all = [...slots.map((slot) => formerSlot(slot, generation)), ...removed];
    return [{ Path, Slots: all.filter((slot) => slot.generation === generation).map(describeFormer) }];
  } catch {
    return [{ Path, Slots: [{ Id: 'file', Kind: 'file', Generation: supposed, OffDisk: false }] }];
  }
}
