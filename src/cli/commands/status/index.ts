/** `lockholm status`: shows the state of a running server and its problems, with advice for each. */

import { lockholmVersion } from '@lockholm/base/files/version';
import type { Status } from '@lockholm/operator/operations/get-status';
import { serverProblems } from '@lockholm/operator/problems';
import type { Settings } from '@lockholm/settings/settings';
import type { Command } from 'commander';
import { addProfileOptions } from '../../client/api-profile.ts';
import { isTenant } from '../../client/custody-connection.ts';
import {
  callOperator,
  findKeyHostOutage,
  findOutage,
  OperatorFailure,
} from '../../client/operator-client.ts';
import { findSettingsFile } from '../../installation/settings-file.ts';
import { addServerOptions, type Flags, givenFlags } from '../../program/program.ts';
import { EXIT_FAILURE, Failure } from '../../terminal/failure.ts';
import type { OptionsOf } from '../../terminal/options.ts';
import { printFacts, printJson } from '../../terminal/output.ts';
import { detailedFacts, mainFacts, theftText } from './facts.ts';
import {
  applyExitCode,
  findRecoveryProblems,
  problemsText,
  uncheckedText,
  unlockText,
  verdictOf,
} from './problems.ts';
import { showRemoteStatus } from './remote.ts';

const defineCommand = (program: Command) =>
  addServerOptions(
    addProfileOptions(
      program
        .command('status')
        .summary('Show the server’s problems, and how to fix them')
        .description(
          'Show the server’s status, its problems, and how to fix them. The exit code is 1 if a problem is critical. With --profile, it lists the problems from any machine: docs/operations/monitoring.md#check-from-another-machine.',
        )
        .option('--check', 'show only the problems, and also exit with 1 for warnings')
        .option(
          '--details',
          'also show the processes, the seal, the sandbox, the audit log and the declared facts',
        ),
    ),
  );

type Options = OptionsOf<typeof defineCommand>;

export function registerStatus(program: Command, settingsFor: (flags: Flags) => Settings): void {
  defineCommand(program).action(async (options, self) => {
    if (isTenant(options)) return showRemoteStatus(options);
    const outage = await findKeyHostOutage(options.data);
    if (outage !== undefined) {
      showOutage('KeyHostUnavailable', outage, options);
      throw new Failure('The server runs, but the rest of its status needs the key host.');
    }
    const status = await callOperator(options.data, 'GetStatus', {}).catch(async (error: unknown) => {
      const reason =
        error instanceof OperatorFailure ? await findOutage(options.data, 'DatabaseUnavailable') : undefined;
      if (reason === undefined) throw error;
      showOutage('DatabaseUnavailable', reason, options);
      throw new Failure('The node runs, but the rest of its status needs the database.');
    });
    try {
      const flags = givenFlags(self);
      const settings = settingsFor(flags);
      const local = findRecoveryProblems(status, settings, findSettingsFile(flags.config));
      showStatus({ ...status, Problems: [...status.Problems, ...local] }, settings, options);
    } catch (error) {
      // A TypeError means that the server runs another version, whose status can lack any field.
      throw error instanceof TypeError ? otherVersion(status, error) : error;
    }
  });
}

function showStatus(status: Status, settings: Settings, { json, check, details, data }: Options): void {
  if (json) printJson(status);
  else
    printFacts([
      ['status', ...(check ? [] : [verdictOf(status.Problems, Boolean(status.Theft?.UnsecuredAccounts))])],
      ['theft', ...theftText(status, data)],
      ['problems', ...problemsText(status)],
      ['unlock', ...unlockText(status, settings)],
      ['not checked', ...uncheckedText(status, settings)],
      ...(check ? [] : mainFacts(status, details === true)),
      ...(details ? detailedFacts(status, data) : []),
    ]);
  applyExitCode(status.Problems, check);
}

/**
 * Prints the outage of the database or the key host, which is all that the server can report during such an
 * outage.
 */
function showOutage(
  Kind: 'DatabaseUnavailable' | 'KeyHostUnavailable',
  Detail: string,
  { json }: Options,
): void {
  const { level, summary, advice } = serverProblems.kinds[Kind];
  const Problems = [{ Kind, Alert: Kind, Level: level, Summary: summary, Detail, Advice: advice }];
  if (json) printJson({ Problems });
  else printFacts([['problems', ...problemsText({ Problems })]]);
}

const otherVersion = ({ Version }: Status, cause: unknown): Failure =>
  new Failure(
    `The server runs Lockholm ${Version}, whose status this command (${lockholmVersion()}) cannot read. ` +
      'Restart the server to finish an upgrade, or use the command that was installed with it.',
    EXIT_FAILURE,
    cause,
  );
