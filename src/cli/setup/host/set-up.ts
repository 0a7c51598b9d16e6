/**
 * Implements `lockholm init --as KIND`, which sets up a key, HSM or volume host, and with `--restore`
 * replaces a lost one: docs/deployment/hosts.md. A host uses the same user, paths and systemd unit name as a
 * server, so that commands find it without flags.
 *
 * The recovery folder, from which a lost host is restored, gets a copy of the configuration file, and of the
 * seal if the kind of host requires that. It never gets the pre-shared key, because restoring that key could
 * give access back to an attacker whose access was revoked.
 */

import { existsSync } from 'node:fs';
import { readFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { shareDisk } from '@lockholm/base/files/disks';
import { listOf } from '@lockholm/base/text/comma-list';
import { machineKinds } from '@lockholm/platform/machines/kinds';
import type { KindName } from '@lockholm/platform/machines/names';
import { type Layout, layoutFor } from '../../installation/layout.ts';
import { showLeftOutSettings } from '../../installation/settings-copy.ts';
import { kindOfFile } from '../../installation/this-machine.ts';
import { print } from '../../terminal/output.ts';
import { refusal } from '../../terminal/refusal.ts';
import {
  checkFolderLayout,
  checkSite,
  requireFreePorts,
  requireSameAnswers,
  requireUnused,
} from '../preflight.ts';
import type { Answers } from '../questions.ts';
import { requireTrusted, settingsCopyFor } from '../recovery-folder.ts';
import { giveToService } from '../service.ts';
import { canStart, isRunning, startService } from '../start-service.ts';
import {
  ensureFile,
  PRIVATE,
  runSteps,
  type Step,
  saveCopies,
  saveReadme,
  serviceSteps,
  userSteps,
} from '../steps.ts';
import { selectCommands, startCommand, systemctlLine } from '../summary.ts';
import type { SetUp } from './plan.ts';
import { answerKeys, answersInFile, type HostPlan, isFolderOf, keyFileOf, planMachine } from './plan.ts';

/** The inputs of one run that, unlike the answers, are not stored. */
interface HostRun {
  /** The recovery folder of the lost host that this machine replaces. */
  readonly restore: string | undefined;
  readonly isDryRun: boolean;
  /** Returns the steps that are specific to this kind of host, such as those in kinds.ts. */
  prepare(plan: HostPlan, isSetUp: boolean): Promise<SetUp>;
}

/** Sets up a host, or continues an earlier run. Rejects with Failure. */
export async function setUpMachine(name: KindName, given: Answers, run: HostRun): Promise<void> {
  const { restore, isDryRun } = run;
  const plan = planFor(name, given, restore);
  const { kind, layout, settings } = plan;
  const isSetUp = restore === undefined ? existsSync(layout.unit) : neededFiles(plan).every(existsSync);
  if (!isSetUp) checkMachine(plan, restore !== undefined);
  const setUp = await run.prepare(plan, isSetUp);
  if (!isSetUp)
    await requireFreePorts({ layout, settings: { ...settings, listen: setUp.listen ?? settings.listen } });
  const isStarted = given.folder === undefined && canStart(layout);
  if (isSetUp && restore === undefined) return applyChanges(plan, setUp, isStarted, isDryRun);
  const start: Step = ['start', startCommand(layout), () => startService(plan)];
  const steps = isSetUp ? setUp.changes : firstSteps(plan, setUp, restore !== undefined);
  await runSteps([...steps, ...(isStarted ? [start] : [])], isDryRun);
  if (isDryRun) return print(`\n${plan.settingsText.trimEnd()}`);
  const isUp = await isRunning(settings.data);
  const next = await setUp.afterStart(isUp);
  const lines = [...selectCommands(layout), ...(isUp ? [] : [startCommand(layout)]), ...next];
  if (lines.length > 0) print(`\nNext:\n  ${lines.join('\n  ')}`);
  for (const note of [[kind.secrets, kind.loss, kind.theft].join('\n'), ...setUp.notes]) print(`\n${note}`);
  if (kind.seal === 'with-copy' && shareDisk(plan.recovery, settings.seal))
    print('\nNOT FIT FOR REAL DATA until this has a disk of its own: --recovery-folder.');
}

/**
 * Returns the plan for a host. The answers (the values of flags) from an earlier run, or from the lost host,
 * serve as defaults. Throws Failure.
 */
function planFor(name: KindName, given: Answers, restore: string | undefined): HostPlan {
  const kind = machineKinds[name];
  const other = Object.keys(given).find((key) => !answerKeys(kind).includes(key));
  if (other !== undefined)
    throw refusal(`--${other} is for a server or another machine, and not for this ${kind.title}.`);
  const layout = layoutFor(given.folder, kind.unit.manager);
  // A tenant restores from its key stores' secrets, which need not be in the recovery folder of its host.
  const keepsFolder = restore === undefined || (kind.owner === 'tenant' && existsSync(layout.settings));
  const recovery = keepsFolder ? {} : { 'recovery-folder': resolve(restore) };
  const copy = restore && join(resolve(restore), settingsCopyFor(listOf(given.zones)));
  const earlier = earlierAnswers(name, layout, copy);
  const answers = { ...earlier, ...recovery, ...given };
  // The profile may differ, because any administrator can repeat the setup of a tenant's host.
  const { profile } = earlier;
  if (existsSync(layout.settings))
    requireSameAnswers(planMachine(name, layout, { ...answers, ...(profile && { profile }) }));
  return planMachine(name, layout, answers);
}

/**
 * Returns the answers in this machine's configuration file, or else in `copy`. The machine's own file is
 * preferred, because it is at least as new.
 */
function earlierAnswers(name: KindName, layout: Layout, copy: string | undefined): Answers {
  const kind = machineKinds[name];
  const isOwn = existsSync(layout.settings);
  const config = isOwn ? layout.settings : copy;
  if (!config || !existsSync(config)) return {};
  const found = kindOfFile(config);
  if (found !== name)
    throw refusal(
      `${config} is for ${found === undefined ? 'a server' : `--as ${found}`}.` +
        (isOwn ? ' A second role on this machine needs another user.' : ''),
    );
  if (copy !== undefined) requireTrusted(config);
  const answers = answersInFile(config, kind, !isOwn);
  showLeftOutSettings(config);
  if (isOwn || kind.owner !== 'tenant') return answers;
  // Drop the paths, because a tenant's new host may have another home folder. Drop the Availability Zones
  // too, so that the user must give them. They select the host to replace, and the recovery folder may
  // contain only another host's configuration.
  const { data: _data, seal: _seal, zones: _zones, ...others } = answers;
  return others;
}

/** Returns the files of a complete host. A host that has lost one disk lacks some of them. */
const neededFiles = (plan: HostPlan): readonly string[] => [
  plan.layout.settings,
  plan.layout.unit,
  plan.settings.data,
  keyFileOf(plan),
  ...(plan.kind.seal === 'none' ? [] : [plan.settings.seal]),
];

/** Throws Failure if the plan would fail halfway, or would overwrite anything. */
function checkMachine(plan: HostPlan, isRestore: boolean): void {
  const { kind, layout, settings } = plan;
  // Whether the data folder already belongs to a host of this kind.
  const isAdopted = isFolderOf(kind, settings.data);
  if (!isRestore && !existsSync(layout.settings)) {
    if (isAdopted && kind.seal !== 'none' && !existsSync(settings.seal))
      throw refusal(
        `${settings.data} has been used, but ${settings.seal} is not its seal. Name that with --seal.`,
      );
    requireUnused(plan, isAdopted);
  }
  checkFolderLayout(plan);
  checkSite(plan);
}

function firstSteps(plan: HostPlan, { beforeService }: SetUp, isRestore: boolean): readonly Step[] {
  const { kind, layout, settings, recovery } = plan;
  const adopt: Step = ['owner', settings.data, () => giveToService(plan)];
  const copy = join(recovery, settingsCopyFor(settings.servers.zones));
  const save = async (): Promise<void> => {
    if (kind.seal === 'with-copy' && !isRestore) return saveCopies(plan);
    if (!existsSync(copy)) await ensureFile(copy, await readFile(layout.settings), PRIVATE);
    // Write no README into a tenant's recovery folder, which its other machines and its key stores share.
    if (kind.owner === 'operator' && !isRestore) await saveReadme(plan);
  };
  return [
    ...userSteps(plan),
    ...(layout.isSystem && isFolderOf(kind, settings.data) ? [adopt] : []),
    ...beforeService,
    ['recovery', recovery, save],
    // Keep an existing systemd unit, as on a machine that has lost only a disk.
    ...serviceSteps(plan).filter(([, where]) => where !== layout.unit || !existsSync(where)),
  ];
}

async function applyChanges(plan: HostPlan, { changes }: SetUp, isStarted: boolean, isDryRun: boolean) {
  const { kind, layout } = plan;
  if (changes.length > 0) await runSteps(changes, isDryRun);
  if (isStarted && !isDryRun) await startService(plan);
  if (changes.some(([what]) => what === 'backups'))
    print(
      `\nThis applies after a restart, which locks HSMs that use manual unlock:\n  ${systemctlLine(layout, 'restart')}`,
    );
  if (changes.length > 0) return;
  print(
    `The ${kind.title} of ${layout.settings} is set up, and nothing was changed. To check it: lockholm doctor`,
  );
  if (kind.enrollment === 'code') print('To enroll it on a server: lockholm machine code');
}
