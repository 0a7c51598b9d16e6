/** Reads an HSM's objects as its host can before activation, and in automatic unlock mode. */
import assert from 'node:assert/strict';
import { createSecretKey } from 'node:crypto';
import { closeSync, cpSync, openSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { HsmStore } from '../../src/keys/hsm/files/store.ts';
import { Vault } from '../../src/keys/hsm/files/vault.ts';
import { openWithHostSecret } from '../../src/keys/hsm/unlock/open-store.ts';
import type { HostedHsm } from './hsm-host.ts';

/** Returns a read-only vault, from a copy of the files and the host secret. */
export function copyVault(hsm: HostedHsm): Vault {
  const copy = `${hsm.plan.folder}-copy`;
  cpSync(hsm.plan.folder, copy, { recursive: true });
  const [log = 0, slotA = 0, slotB = 0] = ['log', 'slot-a', 'slot-b'].map((name) =>
    openSync(join(copy, name), 'r+'),
  );
  const store = new HsmStore({ log, slotA, slotB }, () => ({ sequence: 0, hash: '' }));
  const secret = createSecretKey(readFileSync(hsm.path('host-secret')));
  const key = openWithHostSecret(store.facts?.wraps ?? [], secret);
  const vault = new Vault(hsm.plan.hsmId, store);
  vault.replay(store.open(key ?? assert.fail(), () => undefined));
  for (const fd of [log, slotA, slotB]) closeSync(fd);
  return vault;
}
