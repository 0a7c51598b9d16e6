/**
 * The checks of `lockholm doctor` that differ on a server whose seal is on a key host. The *recovery folder*
 * holds the copies that a restore needs besides the backup.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { assertDefined } from '@lockholm/base/ids';
import { findDataBeside } from '../../installation/data-disk.ts';
import { changeOfKeyHost } from '../../installation/machine-settings.ts';
import { isThisMachine } from '../../installation/this-machine.ts';
import { SEAL_COPY } from '../../setup/recovery-folder.ts';
import { quoteForShell } from '../../terminal/output.ts';
import { type Check, fault, passUnless, problem, skipped } from '../check.ts';

/**
 * Checks that the key host is reachable and is another machine, that the root key was rotated after the move,
 * and that the pre-shared key is not on the same disk as the data.
 */
const sealOfServer: Check = async ({ settings, seals, sealProblem, command, set }) => {
  const { keyHost, keyHostKey } = settings;
  const { host } = assertDefined(keyHost ?? undefined, 'key host');
  const folder = findDataBeside(keyHostKey, settings);
  return passUnless(
    sealProblem !== undefined && fault(sealProblem, 'lockholm doctor  # on the key host'),
    (await isThisMachine(host)) &&
      problem(
        'The key host is this machine, so root here has the seal.',
        set(changeOfKeyHost(settings, { address: 'OTHER-MACHINE:4571' })),
        'same-machine',
      ),
    seals.some(({ KeyHost, KeyHostSince }) => KeyHost !== undefined && KeyHostSince === undefined) &&
      problem(
        'The root key has been on a server. Run lockholm seal rotate --permit on the key host, and then:',
        command('seal', 'rotate', '--yes'),
        'not-rotated',
      ),
    folder !== undefined &&
      problem(
        `${keyHostKey} is on the same disk as ${folder}, so a copy of that disk has both.`,
        `mv ${quoteForShell(keyHostKey)} /OTHER-DISK/ && ${set(changeOfKeyHost(settings, { key: '/OTHER-DISK/key-host-key' }))}`,
      ),
  );
};

/** Checks that no copy of the seal was left in the server's recovery folder when the seal was moved. */
const sealCopyOfServer: Check = ({ settings: { recoveryFolder } }) => {
  const copy = recoveryFolder === null ? undefined : join(recoveryFolder, SEAL_COPY);
  return copy !== undefined && existsSync(copy)
    ? problem(
        `Root here can take ${copy}. Keep it with the key host’s copies.`,
        `mv ${quoteForShell(copy)} /REMOVABLE-DISK/seal-before-move`,
        'on-server',
      )
    : skipped('Only the key host can check the copy of its seal.', 'lockholm doctor  # on the key host');
};

/** These replace the checks of the same names on a server that has a key host. */
export const checksWithKeyHost = { seal: sealOfServer, 'seal-copy': sealCopyOfServer };
