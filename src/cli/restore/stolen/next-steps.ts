/**
 * Prints the final output of `init --restore --stolen`, which replaces a compromised server. The last line is
 * always the command to run next.
 */
import { join } from 'node:path';
import { FIRST_ACCOUNT } from '@lockholm/base/ids';
import { loginLine } from '@lockholm/operator/tls/login-line';
import { describeSecuring } from '../../client/recovery-steps.ts';
import type { Layout } from '../../installation/layout.ts';
import { rootProfileOf } from '../../setup/recovery-folder.ts';
import { hasSystemd, startCommand } from '../../setup/summary.ts';
import { EXIT_INCOMPLETE } from '../../terminal/failure.ts';
import { print, quoteForShell } from '../../terminal/output.ts';
import type { RestorePlan } from '../plan.ts';
import { describeLockedKeyStores } from '../promotion.ts';
import type { ManualStep } from '../step.ts';
import type { Progress } from '../stolen-progress.ts';
import type { Completion } from './secure-server.ts';

/** Returns a shell command that starts the server, and waits until it is ready. */
function startAndWaitCommand(layout: Layout): string {
  if (hasSystemd()) return startCommand(layout);
  const config = `--config ${quoteForShell(layout.settings)}`;
  return `${layout.isSystem ? 'runuser -u lockholm -- ' : ''}lockholm serve ${config} & lockholm admin wait ${config}`;
}

const indent = (lines: readonly string[]): readonly string[] =>
  lines.flatMap((line) => line.split('\n')).map((line) => `  ${line}`);

/** Prints a title and its indented lines, or nothing if there are no lines. */
function printSection(title: string, lines: readonly string[]): void {
  if (lines.length > 0) print(['', title, ...indent(lines)].join('\n'));
}

/** Prints what the operator must do before the restore can continue, and sets the exit code to 3. */
export function showManualStep(
  plan: RestorePlan,
  { finding, remedy }: ManualStep,
  isRunning: boolean,
  resumeCommand: string,
): void {
  process.exitCode = EXIT_INCOMPLETE;
  const startCommands = isRunning ? [] : [startAndWaitCommand(plan.layout)];
  print(
    [
      '\nNOT FINISHED. All accounts stay suspended.',
      finding,
      ...indent(startCommands),
      ...(remedy === '' ? [] : [remedy]),
      'Then continue the restore:',
      `  ${resumeCommand}`,
    ].join('\n'),
  );
}

/**
 * Prints the steps that remain after the restore. The exit code is 3 if a stolen secret is still in use, a
 * check failed, or the backup lacked data.
 */
export function showCompletion(
  plan: RestorePlan,
  completion: Completion,
  isRunning: boolean,
  { secrets: stolenSecrets, losses: lostItems = 0 }: Progress,
): void {
  const { problems } = completion;
  if (stolenSecrets.length > 0 || problems.length > 0 || lostItems > 0) process.exitCode = EXIT_INCOMPLETE;
  print('\nThe compromise is recorded, the seal is rotated, and the recovery folder is up to date.');
  if (problems.length === 0) print('The new backup passed a restore drill.');
  if (lostItems > 0)
    printSection('LOST: The restored backup was incomplete. To find the affected data, run:', [
      `lockholm admin scrub --data ${quoteForShell(plan.settings.data)}`,
    ]);
  printSection('NOT FINISHED:', problems);
  printSection('STILL STOLEN. Replace these secrets yourself, and then run lockholm doctor:', stolenSecrets);
  showClientSteps(plan);
  const lockedKeyStores = describeLockedKeyStores(completion.status);
  if (lockedKeyStores.length > 0) print(['', ...lockedKeyStores].join('\n'));
  showAccountSteps(plan, completion, isRunning);
}

/** Prints what applications and users must do before they connect to the new server. */
function showClientSteps({ settings, recovery }: RestorePlan): void {
  if (settings.tls === 'auto')
    printSection('The server has a new CA. Give this file to every application, in place of the stolen CA:', [
      join(recovery, 'ca.pem'),
    ]);
  if (settings.signIn !== null && settings.publicUrl !== null)
    printSection('End all sessions at the identity provider. Users then sign in again with:', [
      loginLine(settings, new URL(settings.publicUrl)),
    ]);
}

/**
 * Prints the commands that secure the suspended accounts. The operator can secure `ownAccounts` directly,
 * because the restore has saved new root access keys for them in the recovery folder.
 */
function showAccountSteps(
  { settings, recovery, layout }: RestorePlan,
  { target, ownAccounts, otherAccounts }: Completion,
  isRunning: boolean,
): void {
  print(
    '\nEach account stays suspended until it is secured and resumed. Revocations after the backup are undone.',
  );
  const startCommands = isRunning ? [] : [startAndWaitCommand(layout)];
  if (otherAccounts.length > 0) {
    // If there are own accounts, the last line starts the server instead.
    if (ownAccounts.length === 0) printSection('Start the server:', startCommands);
    const accounts = otherAccounts.map((id) => ({ id, isSuspended: true }));
    print(describeSecuring(accounts, target).join('\n'));
  }
  const exportCredentials = `export AWS_SHARED_CREDENTIALS_FILE=${quoteForShell(join(recovery, 'credentials'))}`;
  const secureCommand = (account: string) =>
    `lockholm account secure --profile ${rootProfileOf(account)} --data ${quoteForShell(settings.data)}`;
  // The account in daily use is the most urgent, so its command is the last line. That account is the one
  // for single sign-on if there is one, and otherwise the server's first account.
  const mainAccount = ownAccounts.find((account) => account !== FIRST_ACCOUNT) ?? ownAccounts[0];
  if (mainAccount === undefined) return;
  printSection(
    `Start with the command on the last line, which secures account ${mainAccount}. Afterwards, secure account ${FIRST_ACCOUNT}:`,
    ownAccounts.filter((account) => account !== mainAccount).map(secureCommand),
  );
  printSection(`Next, secure account ${mainAccount}:`, [
    [...startCommands, exportCredentials, secureCommand(mainAccount)].join(' && '),
  ]);
}
