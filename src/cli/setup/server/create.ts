/** Implements `lockholm init` for a new server: docs/deployment/production-setup.md. */

import { existsSync } from 'node:fs';
import { type Layout, layoutFor } from '../../installation/layout.ts';
import { kindOfFile } from '../../installation/this-machine.ts';
import { print, quoteForShell } from '../../terminal/output.ts';
import { terminal } from '../../terminal/prompt.ts';
import { refusal } from '../../terminal/refusal.ts';
import { completeAnswers } from '../answers.ts';
import { refuseDevelopmentData } from '../development-data.ts';
import { type Codes, enrollsKeyHost, keySteps, planEnrollments } from '../enrollments.ts';
import { planServer } from '../plan.ts';
import { checkKeyHost, checkPlan, requireSameAnswers, writtenSettings } from '../preflight.ts';
import { hideProxyCredentials, proxyAnswers, withEnvironmentProxies } from '../proxy.ts';
import type { Answers } from '../questions.ts';
import { showAdministrators, showLoginLine } from '../sign-in.ts';
import { runSteps, serverSteps } from '../steps.ts';
import {
  showCostOfSeal,
  showGrowthOfLog,
  showNextSteps,
  showSharedDisks,
  showWhatToKeep,
} from '../summary.ts';
import { addSignIn, addsSignIn } from './add-sign-in.ts';
import { checkIssuer } from './issuer-check.ts';

export async function createServer(flags: Answers, codes: Codes, isDryRun: boolean): Promise<void> {
  const layout = layoutFor(flags.folder);
  const { settings, unit } = layout;
  const { entries, enrollments } = planEnrollments(codes, layout);
  if (entries.length > 0 && 'machines' in flags) throw refusal('Give --machine or --machines, but not both.');
  const given = entries.length === 0 ? flags : { ...flags, machines: JSON.stringify(entries) };
  const kind = kindOfFile(settings);
  if (kind !== undefined)
    throw refusal(`${settings} is for --as ${kind}. Set up its server on another machine.`);
  if (existsSync(settings)) await refuseDevelopmentData(writtenSettings(layout));
  if (await addsSignIn(layout, given)) return addSignIn(layout, given, isDryRun);
  if (existsSync(settings) && existsSync(unit)) {
    if (Object.keys(given).some((key) => key !== 'folder'))
      requireSameAnswers(planServer(withDetected(await completeAnswers(given, terminal), layout)));
    return print(
      `The server of ${settings} is set up, and nothing was changed. To check it: lockholm doctor`,
    );
  }
  const answers = await completeAnswers(given, terminal);
  if (terminal.input.isTTY) {
    const words = Object.entries(hideProxyCredentials(answers)).map(([key, answer = '']) =>
      key === 'machines' && enrollments.length > 0 ? '--machine -' : `--${key} ${quoteForShell(answer)}`,
    );
    if (codes.keyFile !== undefined) words.push(`--key-file ${quoteForShell(codes.keyFile)}`);
    const pipe = enrollments.length > 0 ? 'echo CODES | ' : '';
    print(`\nTo repeat this without questions:\n  ${pipe}lockholm init ${words.join(' ')}\n`);
  }
  const detected = withDetected(answers, layout);
  const draft = planServer(detected);
  if (existsSync(settings)) requireSameAnswers(draft);
  await checkPlan(draft, isDryRun);
  const ca = await checkIssuer(draft.settings, terminal);
  const final = ca === undefined ? detected : { ...detected, 'sign-in-ca': ca };
  const plan = planServer(final);
  if (!enrollsKeyHost(enrollments)) await checkKeyHost(plan);
  if (plan.signIn !== undefined) showAdministrators(plan.signIn);
  await runSteps(serverSteps(plan, keySteps(plan, enrollments)), isDryRun);
  if (isDryRun) print(`\n${planServer(hideProxyCredentials(final)).settingsText.trimEnd()}`);
  else showNextSteps(plan);
  showWhatToKeep(plan);
  showGrowthOfLog();
  showCostOfSeal(plan);
  showSharedDisks(plan);
  if (plan.signIn !== undefined && !isDryRun) showLoginLine(plan.settings);
}

/**
 * Adds the proxy settings from the environment to the answers. If an earlier run has written the
 * configuration file, its proxies and its CA for SSO are kept instead.
 */
function withDetected(answers: Answers, layout: Layout): Answers {
  if (!existsSync(layout.settings)) return withEnvironmentProxies(answers);
  const written = writtenSettings(layout);
  const ca = written.signInCa === null ? {} : { 'sign-in-ca': written.signInCa };
  return { ...proxyAnswers(written), ...ca, ...answers };
}
