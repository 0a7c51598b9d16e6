/** The code that a simulated HSM runs: that of this clone, or that of version 0.5.0. */
import { execFileSync } from 'node:child_process';
import { existsSync, mkdirSync, mkdtempSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { RsaGenerator } from '../../../../src/keys/hsm/objects/generate.ts';
import { clusterOperations, removeMember } from '../../../../src/keys/hsm/operations/cluster.ts';
import { keyOperations } from '../../../../src/keys/hsm/operations/keys.ts';
import { objectOperations } from '../../../../src/keys/hsm/operations/objects.ts';
import { quorumOperations } from '../../../../src/keys/hsm/operations/quorum.ts';
import { userOperations } from '../../../../src/keys/hsm/operations/users.ts';
import { HsmError } from '../../../../src/keys/hsm/protocol/errors.ts';
import { HsmStateMachine } from '../../../../src/keys/hsm/state-machine.ts';
import { EARLIER_COMMIT } from '../../../support/earlier-release.ts';

export const currentRelease = {
  HsmError,
  HsmStateMachine,
  RsaGenerator,
  clusterOperations,
  keyOperations,
  objectOperations,
  quorumOperations,
  removeMember,
  userOperations,
};
export type Release = typeof currentRelease;

const MODULES = [
  'objects/generate.ts',
  'operations/cluster.ts',
  'operations/keys.ts',
  'operations/objects.ts',
  'operations/quorum.ts',
  'operations/users.ts',
  'protocol/errors.ts',
  'state-machine.ts',
];

/** Loads the sources of 0.5.0 from the clone's history. It needs `git` and `tar`. */
export async function loadEarlierRelease(): Promise<Release> {
  const root = join(import.meta.dirname, '..', '..', '..', '..');
  const cache = join(root, 'test', '.cache');
  const folder = join(cache, `sources-${EARLIER_COMMIT}`);
  if (!existsSync(folder)) {
    mkdirSync(cache, { recursive: true });
    const part = mkdtempSync(`${folder}-`);
    const archive = ['-C', root, 'archive', EARLIER_COMMIT, 'src/base', 'src/keys'];
    execFileSync('tar', ['-xf', '-', '-C', part], {
      input: execFileSync('git', archive, { maxBuffer: 1 << 26 }),
    });
    renameSync(part, folder);
  }
  const load = (name: string) => import(pathToFileURL(join(folder, 'src', 'keys', 'hsm', name)).href);
  return Object.assign({}, ...(await Promise.all(MODULES.map(load))));
}
