/** Selects the checks of `lockholm doctor` for this machine, and runs them. */

import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { messageOf } from '@lockholm/base/errors';
import { findSettingsFile } from '../installation/settings-file.ts';
import type { Flags } from '../program/program.ts';
import { type Check, type Finding, type Findings, fault } from './check.ts';
import { accessChecks } from './checks/access.ts';
import { checkAllowLists } from './checks/allow-lists.ts';
import { connectionChecks } from './checks/connections.ts';
import { dataChecks, postgresChecks } from './checks/data.ts';
import { checkListeners } from './checks/listen.ts';
import { checksOf, machineChecks } from './checks/machine.ts';
import { isBackupMachine, offSiteChecks } from './checks/off-site.ts';
import { operationChecks } from './checks/operation.ts';
import { checkSwap } from './checks/swap.ts';
import { checkVolumes } from './checks/volumes.ts';
import { checksWithKeyHost } from './checks/with-key-host.ts';
import { type DoctorContext, type DoctorParts, examine } from './examine.ts';

export type { DoctorParts };

const serverChecks = {
  ...operationChecks,
  ...connectionChecks,
  ...dataChecks,
  ...accessChecks,
  'allow-lists': checkAllowLists,
  listen: checkListeners,
  swap: checkSwap,
  volumes: checkVolumes,
};

/** The names of the checks of all kinds of machine. */
export const checkNames = Object.keys({
  ...serverChecks,
  ...postgresChecks,
  ...machineChecks,
  ...offSiteChecks,
});

function checksFor({ kind, settings, status }: DoctorContext): Readonly<Record<string, Check>> {
  if (kind !== undefined) return checksOf(kind);
  // Also check the status, because a high-availability node may have been started with --store instead of a
  // setting in its configuration file.
  const isNode = settings.store !== null || status?.Database !== undefined;
  return {
    ...serverChecks,
    ...(isNode && postgresChecks),
    ...(settings.keyHost !== null && checksWithKeyHost),
  };
}

/** A finding, with the name of the check that made it. */
export type NamedFinding = Finding & { readonly Check: string };

/** Returns the name by which `--accept` suppresses a problem. */
export const nameOf = ({ Check, Cause }: NamedFinding): string =>
  Cause === undefined ? Check : `${Check}:${Cause}`;

/** Whether `--accept` can suppress a finding. */
export const canBeAccepted = ({ Level, IsFault }: Finding): boolean => Level === 'problem' && !IsFault;

/** Selects the installation to check. */
interface Target {
  /** The flags that the user has given, which override the configuration file. */
  readonly flags: Flags;
  /** The configuration file, if one is named. */
  readonly config: string | undefined;
  /** The data folder, which need not exist. */
  readonly data: string;
}

/**
 * Runs the checks that apply to this machine, and returns their findings. Rejects only if the settings are
 * invalid.
 *
 * @param accepted The names of intentional problems (see `nameOf`), which get the level `accepted`.
 */
export async function diagnose(
  { flags, config, data }: Target,
  parts: DoctorParts,
  accepted: readonly string[],
): Promise<readonly NamedFinding[]> {
  const hasServer = findSettingsFile(config) !== undefined || existsSync(join(data, 'VERSION'));
  if (isBackupMachine() && !hasServer)
    return collectFindings(offSiteChecks, undefined, 'lockholm doctor', accepted);
  return runChecks(await examine(flags, parts), accepted);
}

/** Returns at least one finding for each check. A check that cannot be completed is reported as a problem. */
export const runChecks = (
  doctorContext: DoctorContext,
  accepted: readonly string[],
): Promise<readonly NamedFinding[]> =>
  collectFindings(checksFor(doctorContext), doctorContext, doctorContext.command('doctor'), accepted);

/** Runs each check on `subject`. `doctor` is the command line that repeats the checks. */
async function collectFindings<Subject>(
  checks: Readonly<Record<string, (subject: Subject) => Findings | Promise<Findings>>>,
  subject: Subject,
  doctor: string,
  accepted: readonly string[],
): Promise<readonly NamedFinding[]> {
  const all: NamedFinding[] = [];
  for (const [Check, check] of Object.entries(checks)) {
    const found = await Promise.try(check, subject).catch((error: unknown) =>
      fault(`This could not be checked: ${messageOf(error)}`, `sudo ${doctor}`),
    );
    for (const each of [found].flat()) {
      const named = { Check, ...each };
      all.push(
        canBeAccepted(named) && accepted.includes(nameOf(named)) ? { ...named, Level: 'accepted' } : named,
      );
    }
  }
  return all;
}
