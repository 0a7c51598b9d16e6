/** The flags of `lockholm init --as` for each kind of host, and the function that prepares its setup. */

import type { KindName } from '@lockholm/platform/machines/names';
import { prepareHsmHost, prepareKeyHost, prepareVolumeHost } from '../../setup/host/kinds.ts';
import type { HostPlan, SetUp } from '../../setup/host/plan.ts';
import type { MachineOptions } from './host-options.ts';

/** The parts of `init` that are specific to one kind of host. */
interface LifeCycle {
  /** The options that this kind takes, besides `--restore` and `--dry-run`. */
  readonly options: readonly (keyof MachineOptions)[];
  /**
   * Checks the options and returns the setup. It may ask for confirmation, but changes nothing. Rejects with
   * Failure.
   */
  prepare(plan: HostPlan, options: MachineOptions, isSetUp: boolean): Promise<SetUp>;
}

export const lifeCycles: Readonly<Record<KindName, LifeCycle>> = {
  'key-host': {
    options: ['existingSeal'],
    prepare: (plan, { restore, existingSeal }, isSetUp) =>
      prepareKeyHost(plan, { restore, existingSeal }, isSetUp),
  },
  'hsm-host': {
    options: ['backupToServer'],
    prepare: (plan, { backupToServer = false }) => prepareHsmHost(plan, backupToServer),
  },
  'tenant-hsm-host': {
    options: ['recoveryKey', 'backupFolder', 'from', 'user', 'yes', 'exposeSecrets'],
    prepare: async (plan, options) => (await import('./tenant-hsm-host.ts')).prepareTenantHost(plan, options),
  },
  'volume-host': { options: [], prepare: prepareVolumeHost },
};
