/**
 * `lockholm doctor`: checks that a server, a host or an off-site backup machine is ready for production, and
 * prints the findings. The checks are in cli/doctor/.
 */

import { type Command, InvalidArgumentError } from 'commander';
import { checkNames, type DoctorParts, diagnose } from '../../doctor/diagnose.ts';
import { addServerOptions, givenFlags } from '../../program/program.ts';
import { EXIT_FAILURE } from '../../terminal/failure.ts';
import { printJson } from '../../terminal/output.ts';
import { showFindings } from './text.ts';

function addAccepted(name: string, earlier: readonly string[] | undefined): readonly string[] {
  if (checkNames.includes(name.split(':')[0] ?? '')) return [...(earlier ?? []), name];
  throw new InvalidArgumentError(`Give CHECK or CHECK:CAUSE. The checks are ${checkNames.join(', ')}.`);
}

/** Registers `lockholm doctor`: docs/deployment/production-setup.md. */
export function registerDoctor(program: Command, parts: DoctorParts): void {
  addServerOptions(program.command('doctor'))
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
      const Findings = await diagnose({ flags: givenFlags(self), config, data }, parts, accept);
      const problems = Findings.filter(({ Level }) => Level === 'problem').length;
      if (json) printJson({ Clean: problems === 0, Findings });
      else showFindings(Findings, problems);
      if (problems > 0) process.exitCode = EXIT_FAILURE;
    });
}
