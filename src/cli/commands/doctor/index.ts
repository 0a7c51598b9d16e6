/**
 * `lockholm doctor`: checks that a server, a host or an off-site backup machine is ready for production. This
 * file selects the checks, runs them and prints the findings. The checks are in this directory.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type Command, InvalidArgumentError } from 'commander';
import { messageOf } from '../../../base/errors.ts';
import { findSettingsFile } from '../../installation/settings-file.ts';
import { addServerOptions, givenFlags } from '../../program/program.ts';
import { EXIT_FAILURE } from '../../terminal/failure.ts';
import { print, printJson, printLines } from '../../terminal/output.ts';
import { accessChecks } from '../../doctor/checks/access.ts';
import {
  type Check,
  type DoctorContext,
  type DoctorParts,
  examine,
  type Finding,
  type Findings,
  fault,
} from '../../doctor/check.ts';
import { connectionChecks } from '../../doctor/checks/connections.ts';
import { dataChecks, postgresChecks } from '../../doctor/checks/data.ts';
import { checkListeners } from '../../doctor/checks/listen.ts';
import { checksOf, machineChecks } from '../../doctor/checks/machine.ts';
import { isBackupMachine, offSiteChecks } from '../../doctor/checks/off-site.ts';
import { operationChecks } from '../../doctor/checks/operation.ts';
import { checkSwap } from '../../doctor/checks/swap.ts';
import { checksWithKeyHost } from '../../doctor/checks/with-key-host.ts';

const serverChecks = {
  ...operationChecks,
  ...connectionChecks,
  ...dataChecks,
  ...accessChecks,
  listen: checkListeners,
  swap: checkSwap,
};
const names = Object.keys({ ...serverChecks, ...postgresChecks, ...machineChecks, ...offSiteChecks });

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

type NamedFinding = Finding & { readonly Check: string };

/** Returns the name by which `--accept` suppresses a problem. */
const nameOf = ({ Check, Cause }: NamedFinding): string =>
  Cause === undefined ? Check : `${Check}:${Cause}`;

const canBeAccepted = ({ Level, IsFault }: Finding): boolean => Level === 'problem' && !IsFault;

function addAccepted(name: string, earlier: readonly string[] | undefined): readonly string[] {
  if (names.includes(name.split(':')[0] ?? '')) return [...(earlier ?? []), name];
  throw new InvalidArgumentError(`Give CHECK or CHECK:CAUSE. The checks are ${names.join(', ')}.`);
}

/** Registers `lockholm doctor`: docs/deployment/production-setup.md. */
export function registerDoctor(program: Command, parts: DoctorParts): void {
  addServerOptions(program.command('doctor'))
    .summary('Check that this machine is ready for production')
    .description(
      'Check that a server, or a key, HSM or volume host, is ready for production. This changes nothing, and also works while the service is stopped.',
    )
    .option(
      '--accept <problems...>',
      'do not fail for these intentional problems; use the names that doctor prints',
      addAccepted,
    )
    .option(
      '--another-node',
      'do not expect a restore drill on this node, because drills run on the first node',
    )
    .addHelpText(
      'after',
      '\nIt exits with 0 if it finds no problem, 1 if it finds one, and 2 if the settings are invalid.',
    )
    .action(async ({ accept = [], json, config, data }, self) => {
      const hasServer = findSettingsFile(config) !== undefined || existsSync(join(data, 'VERSION'));
      const Findings =
        isBackupMachine() && !hasServer
          ? await collectFindings(offSiteChecks, undefined, 'lockholm doctor', accept)
          : await runChecks(await examine(givenFlags(self), parts), accept);
      const problems = Findings.filter(({ Level }) => Level === 'problem').length;
      if (json) printJson({ Clean: problems === 0, Findings });
      else showFindings(Findings, problems);
      if (problems > 0) process.exitCode = EXIT_FAILURE;
    });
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

function showFindings(findings: readonly NamedFinding[], problems: number): void {
  const at = (level: Finding['Level']) => findings.filter(({ Level }) => Level === level);
  print(
    `Passed: ${
      at('ok')
        .map(({ Check }) => Check)
        .join(', ') || 'nothing'
    }.`,
  );
  for (const { Check, Detail } of at('ok')) if (Detail !== undefined) printLines([`  ${Check}: ${Detail}`]);
  if (at('skipped').length > 0) print('\nNot checked:');
  for (const { Check, Detail, Command } of at('skipped'))
    printLines([`  ${Check}: ${Detail}`, ...(Command === undefined ? [] : [`    ${Command}`])]);
  for (const { Level, Check, Detail, Command } of [...at('note'), ...at('accepted'), ...at('problem')])
    printLines(['', `${Level.toUpperCase()} ${Check}: ${Detail}`, `  ${Command}`]);
  const acceptable = new Set(findings.filter(canBeAccepted).map(nameOf));
  if (acceptable.size > 0)
    print(`\nIf one is intentional, give --accept its name: ${[...acceptable].join(' ')}`);
  const count = `${problems || 'No'} ${problems === 1 ? 'problem' : 'problems'}`;
  print(`\n${count}. What only a person can check is in docs/deployment/production-setup.md#checklist.`);
}
