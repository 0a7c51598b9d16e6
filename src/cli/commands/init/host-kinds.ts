/**
 * The interface between the common code of `lockholm init --as` (machine.ts) and the code for each kind of
 * host (kinds.ts).
 */
import type { ListenAddress } from '../../../server/settings/settings.ts';
import type { HostPlan } from '../../setup/host/plan.ts';
import type { Step } from '../../setup/steps.ts';
import { type OptionsOf, optionGroup } from '../../terminal/options.ts';
import { parsePath } from '../../terminal/path-argument.ts';
import { addBackupOptions } from '../machine/tenant/options.ts';

/**
 * Adds the flags that apply to a single run. Unlike the other flags of `init` (its answers), these are never
 * read from a file or stored.
 */
export const addMachineOptions = optionGroup((command) =>
  addBackupOptions(
    command
      .option('--dry-run', 'check the answers and show what would be written, without changing anything')
      .option(
        '--restore <recovery-folder>',
        'replace a lost server or host from its recovery folder; see docs/operations/disaster-recovery.md',
        parsePath,
      )
      .option('--existing-seal <file>', 'for a key host: copy this seal instead of creating a new one'),
  ),
);

export type MachineOptions = OptionsOf<typeof addMachineOptions>;

/** The work of one run of `init` on a host. Every step can be repeated. */
export interface SetUp {
  /** The address on which the host will listen, if its settings do not specify an address. */
  readonly listen?: ListenAddress;
  /**
   * The steps that write the configuration file and fill the data folder, before the systemd unit is written.
   */
  readonly beforeService: readonly Step[];
  /** The steps that apply the flags to a host that is already set up. */
  readonly changes: readonly Step[];
  /**
   * Completes the setup after the attempt to start the service. Returns the commands that the user runs next.
   */
  afterStart(isRunning: boolean): Promise<readonly string[]>;
  /** Advice that is printed last. */
  readonly notes: readonly string[];
}

/** The parts of `init` that are specific to one kind of host. */
export interface LifeCycle {
  /** The options that this kind takes, besides `--restore` and `--dry-run`. */
  readonly options: readonly (keyof MachineOptions)[];
  /**
   * Checks the options and returns the setup. It may ask for confirmation, but changes nothing. Rejects with
   * Failure.
   */
  prepare(plan: HostPlan, options: MachineOptions, isSetUp: boolean): Promise<SetUp>;
}
