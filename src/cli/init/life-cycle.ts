/** The contract between `lockholm init --as` and the code of each kind of machine (kinds.ts). */
import type { ListenAddress } from '../../server/settings/settings.ts';
import { addBackupOptions } from '../machine/tenant/options.ts';
import { type OptionsOf, optionGroup } from '../options.ts';
import { parsePath } from '../path-argument.ts';
import type { HostPlan } from './machine-plan.ts';
import type { Step } from './steps.ts';

/** Adds the flags that are not answers, so that no file keeps them. */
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

/** One run of `init` on a machine. Every step can be repeated. */
export interface SetUp {
  /** The address on which the machine will listen, if its settings do not say. */
  readonly listen?: ListenAddress;
  /** These write the settings and fill the data folder. The unit follows them. */
  readonly beforeService: readonly Step[];
  /** These apply the flags to a machine that is set up already. */
  readonly changes: readonly Step[];
  /** Finishes after the service was started, if it could be. Returns the commands that the user runs next. */
  afterStart(isRunning: boolean): Promise<readonly string[]>;
  /** Advice that is printed last. */
  readonly notes: readonly string[];
}

export interface LifeCycle {
  /** The options that this kind takes, besides `--restore` and `--dry-run`. */
  readonly options: readonly (keyof MachineOptions)[];
  /** Checks the options, and may ask for confirmation. It changes nothing. Rejects with Failure. */
  prepare(plan: HostPlan, options: MachineOptions, isSetUp: boolean): Promise<SetUp>;
}
