/** Reports the state of the API process's sandbox: docs/deployment/sandbox.md. */

import { existsSync, readdirSync, realpathSync } from 'node:fs';
import { join } from 'node:path';
import { count, listOf, structure, text, type ValueOf } from '@lockholm/base/aws/operator-shapes';
import { isPresent } from '@lockholm/base/files/missing-files';
import { isRefusedBySandbox, ownConfinement } from '@lockholm/base/processes/confined';
import type { Need } from '@lockholm/base/processes/confinement';
import { hsmsPath } from '@lockholm/keys/hsm-host/files';
import { findHsmHome, hsmHomeProbes } from '@lockholm/keys/hsm-host/home';
import { apiProcessNeeds } from '@lockholm/settings/sandbox-paths';
import type { Settings } from '@lockholm/settings/settings';

export const sandboxShape = structure({
  /** `on`, `off` by the settings, or `unavailable` on this system. */
  State: text,
  /** The version of Landlock, the kernel's sandbox, or 0 if it is not in use. */
  Abi: count,
  /** The seal files that the API process could read at its start, although it should not. */
  Readable: listOf(text),
  /** The seal files, settings and programs that the API process could write, although it should not. */
  Writable: listOf(text),
  /** The folder of the server's HSMs, if there are any and the API process can read or write their files. */
  ExposedHsms: listOf(text),
  /** The paths that the settings name, and that the sandbox refuses now. */
  Refused: listOf(structure({ Setting: text, Path: text })),
});
export type SandboxStatus = ValueOf<typeof sandboxShape>;

/**
 * The settings whose files are opened at startup, so that a later replacement does not affect a running API
 * process.
 */
const OPENED_AT_START = ['data', 'init', 'attestation-roots'];

/**
 * Whether a path is the recovery folder with its disk connected, as after each reboot to unlock HSMs. Only
 * the custody report lists that folder, and assumes that one which it cannot list has its secrets. So new
 * rules, which cost a restart, are needed only for a folder that may be empty.
 */
const isConnectedRecoveryFolder = async ({ setting, path }: Need): Promise<boolean> =>
  setting === 'recovery-folder' && (await isPresent(join(path, 'lockholm.yaml')));

/** Returns the paths that the settings need, but that the sandbox refuses now. */
export async function findRefusedNeeds(settings: Settings): Promise<readonly Need[]> {
  const needs = apiProcessNeeds(settings).filter(({ setting }) => !OPENED_AT_START.includes(setting));
  const isRefused = await Promise.all(
    needs.map(
      async (need) => (await isRefusedBySandbox(need.path)) && !(await isConnectedRecoveryFolder(need)),
    ),
  );
  return needs.filter((_, index) => isRefused[index]);
}

const hasHsms = (home: string): boolean =>
  existsSync(hsmsPath(home)) && readdirSync(hsmsPath(home)).length > 0;

export async function describeSandbox(settings: Settings): Promise<SandboxStatus> {
  const { abi = 0, readable = [], writable = [] } = ownConfinement ?? {};
  const isOff = settings.sandbox === 'off' || settings.dev;
  const home = findHsmHome(settings);
  // `probes` are the paths with which the launcher tests access to the HSMs' folder. It reports them with
  // symbolic links resolved.
  const probes = hsmHomeProbes(settings).flatMap((path) => (existsSync(path) ? realpathSync(path) : path));
  const isProbe = (path: string): boolean => probes.includes(path);
  const isReached = home === settings.data || [...readable, ...writable].some(isProbe);
  return {
    State: abi > 0 ? 'on' : isOff ? 'off' : 'unavailable',
    Abi: abi,
    Readable: readable.filter((path) => !isProbe(path)),
    Writable: writable.filter((path) => !isProbe(path)),
    ExposedHsms: abi > 0 && isReached && hasHsms(home) ? [hsmsPath(home)] : [],
    Refused: (await findRefusedNeeds(settings)).map(({ setting, path }) => ({
      Setting: setting,
      Path: path,
    })),
  };
}
