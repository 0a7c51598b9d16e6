/** The files of an HSM without the HSM, for tests that damage them. */
import { createSecretKey, type KeyObject, randomBytes } from 'node:crypto';
import fs from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { TestContext } from 'node:test';
import { AuditLog } from '../../../src/keys/hsm/files/audit-log.ts';
import { HsmStore } from '../../../src/keys/hsm/files/store.ts';
import type { Wrap } from '../../../src/keys/hsm/files/superblock.ts';
import { Vault } from '../../../src/keys/hsm/files/vault.ts';
import { failingWith, replaceBuiltin } from '../../support/replace-builtin.ts';

const NAMES = ['log', 'slotA', 'slotB', 'audit'] as const;
export type FileName = (typeof NAMES)[number];

export const NONE = Buffer.alloc(0);
export const IDS = { clusterId: 'cluster-a', hsmId: 'hsm-a' };
export const randomKey = (): KeyObject => createSecretKey(randomBytes(32));
const facts = {
  ...IDS,
  mode: 0,
  tamperAnswer: 0,
  zeroized: false,
  lockedKey: NONE,
  lockedCertificate: '',
  clusterCertificate: '',
  trustAnchor: '',
  opensWith: NONE,
};

/** Returns a copy with one bit changed. A negative position counts from the end. */
export const flipped = (bytes: Buffer, at: number): Buffer =>
  Buffer.from(bytes.with(at, (bytes.at(at) ?? 0) ^ 1));

/** Creates an open store with an empty vault, and an empty audit log. */
export function createStore(t: TestContext, wrapsOf: (key: KeyObject) => readonly Wrap[] = () => []) {
  const folder = fs.mkdtempSync(join(tmpdir(), 'lockholm-hsm-files-'));
  const path = (name: FileName) => join(folder, name);
  const open = (name: FileName) => fs.openSync(path(name), 'w+');
  const fds = { log: open('log'), slotA: open('slotA'), slotB: open('slotB'), audit: open('audit') };
  t.after(() => {
    for (const name of NAMES) fs.closeSync(fds[name]);
    fs.rmSync(folder, { recursive: true });
  });
  const audit = new AuditLog(fds.audit);
  /** Returns the store as the next start finds it, before it is opened. */
  const restart = () => new HsmStore(fds, () => audit.head);
  const store = restart();
  const vault = new Vault(IDS.hsmId, store);
  let key = randomKey();
  vault.rewrite(facts, (storageKey) => {
    key = storageKey;
    return wrapsOf(key);
  });

  /**
   * Changes a file as another program would. The kernel's clock is coarse, so it may take several writes to
   * show.
   */
  function edit(name: FileName, change: (bytes: Buffer) => Buffer): void {
    const changedAt = () => fs.fstatSync(fds[name], { bigint: true }).ctimeNs;
    const before = changedAt();
    const content = change(fs.readFileSync(path(name)));
    do fs.writeFileSync(path(name), content);
    while (changedAt() === before);
  }

  /** Returns a function that puts the present log and superblock back. */
  function keepCopy(): () => void {
    const copies = NAMES.filter((name) => name !== 'audit').map(
      (name) => [name, fs.readFileSync(path(name))] as const,
    );
    return () => {
      for (const [name, content] of copies) edit(name, () => content);
    };
  }

  /** Makes writes to these files fail, until the result is disposed of. */
  function failWrites(code: string, names: readonly FileName[] = NAMES): Disposable {
    const { writeSync } = fs;
    return replaceBuiltin(fs, 'writeSync', (...args: Parameters<typeof writeSync>) =>
      names.some((name) => fds[name] === args[0]) ? failingWith(code)() : writeSync(...args),
    );
  }
  return { store, vault, audit, key, path, restart, edit, keepCopy, failWrites };
}
export type StoreFixture = ReturnType<typeof createStore>;
