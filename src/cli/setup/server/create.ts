/** Implements `lockholm init` for a new server: docs/deployment/production-setup.md. */

import { existsSync } from 'node:fs';
import type { HostEntry } from '@lockholm/settings/machine-entries';
import { type Layout, layoutFor } from '../../installation/layout.ts';
import { kindOfFile } from '../../installation/this-machine.ts';
import { print, quoteForShell } from '../../terminal/output.ts';
import { terminal } from '../../terminal/prompt.ts';
import { refusal } from '../../terminal/refusal.ts';
import { completeAnswers } from '../answers.ts';
import { type Codes, enrollsKeyHost, keySteps, planEnrollments } from '../enrollments.ts';
import { askForHeartbeatUrl, heartbeatStep } from '../heartbeat.ts';
import { type Plan, planServer } from '../plan.ts';
import { checkKeyHost, checkPlan, requireSameAnswers, writtenSettings } from '../preflight.ts';
import { hideProxyCredentials, proxyAnswers, withEnvironmentProxies } from '../proxy.ts';
import type { Answers } from '../questions.ts';
import { showAdministrators, showLoginLine } from '../sign-in.ts';
import { runSteps, serverSteps } from '../steps.ts';
import { showCostOfSeal, showGrowthOfLog, showNextSteps, showWhatToKeep } from '../summary.ts';
import { addSignIn, addsSignIn } from './add-sign-in.ts';
import { checkIssuer } from './issuer-check.ts';
import { requireSeparateDisks } from './separate-disks.ts';

/**
 * Sets up a new server, or continues an interrupted setup, and prints the next steps. If the server is
 * already set up, this function only adds SSO if the flags ask for it. Rejects with Failure.
 *
 * @param flags The answers that are already given. The user is prompted for the others.
 * @param codes The one-time codes of the hosts to enroll.
 */
export async function createServer(flags: Answers, codes: Codes, isDryRun: boolean): Promise<void> {
  const layout = layoutFor(flags.folder);
  const { entries, enrollments } = planEnrollments(codes, layout);
  const given = withEnrolledHosts(flags, entries);
  await refuseOtherInstallation(layout);
  if (await addsSignIn(layout, given)) return addSignIn(layout, given, isDryRun);
  if (existsSync(layout.settings) && existsSync(layout.unit)) return reportExistingServer(layout, given);

  const completed = await completeAnswers(given, terminal);
  // An interrupted run has written its answers, which can no longer change.
  const answers = existsSync(layout.settings) ? completed : await requireSeparateDisks(completed, terminal);
  if (terminal.input.isTTY)
    print(`\nTo repeat this without questions:\n  ${repeatCommand(answers, codes)}\n`);
  const checkedAnswers = await checkAnswers(withDetected(answers, layout), layout, isDryRun);
  // Ask after the checks, because the command that repeats a refused setup cannot contain the URL.
  const url = await askForHeartbeatUrl(given, layout, terminal);
  const allAnswers = { ...checkedAnswers, ...(url && { 'heartbeat-url-file': layout.heartbeatUrl }) };
  const plan = planServer(allAnswers);
  if (!enrollsKeyHost(enrollments)) await checkKeyHost(plan);
  if (plan.signIn !== undefined) showAdministrators(plan.signIn);
  const secretSteps = [...keySteps(plan, enrollments), ...(url ? [heartbeatStep(plan, url)] : [])];
  await runSteps(serverSteps(plan, secretSteps), isDryRun);
  showSummary(plan, allAnswers, isDryRun);
}

/** Adds the hosts of `--machine` to the answers, as the setting `machines`. Throws Failure. */
function withEnrolledHosts(flags: Answers, hosts: readonly HostEntry[]): Answers {
  if (hosts.length === 0) return flags;
  if ('machines' in flags) throw refusal('Give --machine or --machines, but not both.');
  return { ...flags, machines: JSON.stringify(hosts) };
}

/** Rejects if the configuration file belongs to a host. */
async function refuseOtherInstallation(layout: Layout): Promise<void> {
  const kind = kindOfFile(layout.settings);
  if (kind !== undefined)
    throw refusal(`${layout.settings} is for --as ${kind}. Set up its server on another machine.`);
}

/** Prints that the server is already set up. Rejects with Failure if the answers differ from its settings. */
async function reportExistingServer(layout: Layout, given: Answers): Promise<void> {
  if (Object.keys(given).some((key) => key !== 'folder'))
    requireSameAnswers(planServer(withDetected(await completeAnswers(given, terminal), layout)));
  print(`The server of ${layout.settings} is set up, and nothing was changed. To check it: lockholm doctor`);
}

/** Returns the command that gives all answers as flags. It omits one-time codes and proxy credentials. */
function repeatCommand(answers: Answers, { codes, keyFile }: Codes): string {
  const hasCodes = codes.length > 0;
  const flags = Object.entries(hideProxyCredentials(answers)).map(([key, answer = '']) =>
    key === 'machines' && hasCodes ? '--machine -' : `--${key} ${quoteForShell(answer)}`,
  );
  if (keyFile !== undefined) flags.push(`--key-file ${quoteForShell(keyFile)}`);
  const pipe = hasCodes ? 'echo CODES | ' : '';
  return `${pipe}lockholm init ${flags.join(' ')}`;
}

/**
 * Checks the answers against an earlier run, this machine and the identity provider. Returns them with the
 * identity provider's CA, if the check has added one. Rejects with Failure.
 */
async function checkAnswers(answers: Answers, layout: Layout, isDryRun: boolean): Promise<Answers> {
  const draft = planServer(answers);
  if (existsSync(layout.settings)) requireSameAnswers(draft);
  await checkPlan(draft, isDryRun);
  const ca = await checkIssuer(draft.settings, terminal);
  return ca === undefined ? answers : { ...answers, 'sign-in-ca': ca };
}

/** Prints the next steps, or the configuration file after a dry run, and then advice for the operator. */
function showSummary(plan: Plan, answers: Answers, isDryRun: boolean): void {
  if (isDryRun) print(`\n${planServer(hideProxyCredentials(answers)).settingsText.trimEnd()}`);
  else showNextSteps(plan);
  showWhatToKeep(plan);
  showGrowthOfLog();
  showCostOfSeal(plan);
  if (plan.signIn !== undefined && !isDryRun) showLoginLine(plan.settings);
}

/**
 * Adds the proxy settings from the environment to the answers. If an earlier run has written the
 * configuration file, its proxies, its CA for SSO and its heartbeat are kept instead.
 */
function withDetected(answers: Answers, layout: Layout): Answers {
  if (!existsSync(layout.settings)) return withEnvironmentProxies(answers);
  const written = writtenSettings(layout);
  const ca = written.signInCa === null ? {} : { 'sign-in-ca': written.signInCa };
  const heartbeat = written.heartbeatUrlFile && { 'heartbeat-url-file': written.heartbeatUrlFile };
  return { ...proxyAnswers(written), ...ca, ...heartbeat, ...answers };
}
