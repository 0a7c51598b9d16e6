/** Plans the sandbox of the front and of the volume host: docs/internals/decisions/confinement.md. */

import { homedir } from 'node:os';
import { basename, dirname, join, resolve } from 'node:path';
import type { LaunchPlan, Need } from '../../base/processes/confinement.ts';
import { programFile } from '../../base/program-file.ts';
import { hsmHomeProbes } from '../../keys/hsm-host/home.ts';
import { frontNeeds } from '../settings/front-needs.ts';
import type { Settings } from '../settings/settings.ts';

/** A server for tests has no real keys, and starts faster without the sandbox. */
export const isSandboxed = ({ sandbox, dev }: Settings): boolean => sandbox === 'on' && !dev;

/**
 * Returns the front's plan. `more` has the needs that do not follow from the settings alone. Nothing in the
 * plan may come from a file that the front can write.
 */
export function frontPlan(settings: Settings, settingsFile?: string, more: readonly Need[] = []): LaunchPlan {
  const { seal, data, recoveryFolder, keyHost, keyHostKey } = settings;
  const needs = [...frontNeeds(settings), ...more];
  // In a container, the seal is a private copy of a secret that is mounted beside the other secrets.
  const besideFiles = needs.filter(({ access }) => access === 'file').map(({ path }) => dirname(path));
  const copies = [
    ...besideFiles.map((folder) => join(folder, basename(seal))),
    ...[data, recoveryFolder ?? data].map((folder) => join(folder, 'seal')),
  ];
  // With the pre-shared key, the front could fetch the host secrets of HSMs from the key host.
  const own = keyHost === null ? [seal, join(dirname(seal), 'next-seal')] : [keyHostKey];
  return {
    needs,
    secrets: [...new Set([...own, ...copies, ...hsmHomeProbes(settings)])],
    // Without a settings file, a reload reads one that appears in the working folder.
    trusted: [
      resolve(settingsFile ?? 'lockholm.yaml'),
      programFile('main'),
      process.execPath,
      ...profile(),
      ...savedClusters(),
    ],
  };
}

/** Commands and shells of the server's user obey files in its home folder. A user may have none. */
function profile(): readonly string[] {
  try {
    return [join(homedir(), '.profile')];
  } catch {
    return [];
  }
}

/** A saved profile names an HSM and the file whose content commands send to it as a password. */
function savedClusters(): readonly string[] {
  const { XDG_STATE_HOME: state } = process.env;
  return state ? [resolve(state, 'lockholm', 'clusters')] : [];
}

/** The volume host has a part of the front's rights, so the front's measurement covers it too. */
export const volumeHostPlan = ({ needs, secrets }: LaunchPlan): LaunchPlan => ({
  needs: needs.filter(({ setting }) => setting === 'data' || setting === 'DNS'),
  secrets,
  trusted: [],
});
