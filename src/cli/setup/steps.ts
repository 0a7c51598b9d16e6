/**
 * The steps with which `lockholm init` sets up a machine, and the code that runs them. The steps create the
 * seal (the file that protects the root key), and copy it with the other secrets to the *recovery folder*,
 * which is kept offline.
 *
 * Each step can be repeated after an interruption, and none overwrites a file. The configuration file is
 * written first, apart from the pre-shared keys for key, HSM and volume hosts. So any other file that exists
 * was written for the same plan. The systemd unit is written last, so that systemd cannot start an incomplete
 * server.
 *
 * The seal is copied before any data depends on it. Root follows no links in the service's folders, because
 * the service's user could have created them.
 */

import { existsSync } from 'node:fs';
import { chmod, constants, mkdir, open, readFile, rm, stat, symlink } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { IDENTITY_FILE } from '@lockholm/backup/inspect';
import { messageOf } from '@lockholm/base/errors';
import { createFileDurably, syncFolder } from '@lockholm/base/files/durable-file';
import { assertDefined, FIRST_ACCOUNT, HOME_REGION } from '@lockholm/base/ids';
import { isDiskFull } from '@lockholm/base/outage';
import { usersNotePath } from '@lockholm/keys/seal/owner';
import { savedNotePath } from '@lockholm/keys/seal/saved';
import { caBundleLine, credentialsSection } from '@lockholm/operator/accounts/aws-files';
import { authorityPath } from '@lockholm/operator/tls/authority-files';
import { isOfProxy } from '@lockholm/operator/tls/remote-endpoint';
import { credentialsIn, parseSection } from '@lockholm/platform/bucket/aws-files';
import { BucketClient } from '@lockholm/platform/bucket/client';
import { backupBucket } from '@lockholm/settings/backup';
import { stringify } from 'yaml';
import { formatFile } from '../client/approval-files.ts';
import { draftRequest } from '../client/approval-request.ts';
import { callOperator } from '../client/operator-client.ts';
import { isSameFile, userSettingsLink } from '../installation/settings-file.ts';
import { EXIT_FAILURE, Failure } from '../terminal/failure.ts';
import { announceOutage } from '../terminal/outage.ts';
import { print } from '../terminal/output.ts';
import { recordChange } from '../terminal/partial-changes.ts';
import { checkAsService, runAsService, whileServing } from './child-commands.ts';
import { createCompany, openAsRoot } from './company.ts';
import type { MachinePlan, Plan, Site } from './plan.ts';
import { recoveryFiles, SEAL_COPY, SETTINGS_COPY } from './recovery-folder.ts';
import { RECOVERY_README, recoveryReadme } from './recovery-readme.ts';
import { checkTimerText, checkUnitText } from './routine-checks.ts';
import {
  addServiceUser,
  copiesSeal,
  findServiceUser,
  namesIn,
  prometheusText,
  sealOrKey,
  unitText,
  writtenFolders,
} from './service.ts';
import { createFirstRole } from './sign-in.ts';

export type Step = readonly [what: string, where: string, run: () => Promise<void> | void];

export const PRIVATE = 0o600;
const PUBLIC = 0o644;

/** Lists the steps and runs them. Rejects with Failure. */
export async function runSteps(steps: readonly Step[], isDryRun: boolean): Promise<void> {
  print(isDryRun ? 'Nothing is changed. Without --dry-run, this creates:' : 'Creating:');
  // The service's user must be able to pass through new folders. Every secret has an explicit mode.
  if (!isDryRun) process.umask(0o022);
  for (const [what, where, run] of steps)
    if (isDryRun) listStep(what, where);
    else await runStep(what, where, run);
}

/** Lists a step without running it. */
export const listStep = (what: string, where: string): void => print(`  ${what.padEnd(12)}${where}`);

/** Lists one step, runs it, and returns its result. Rejects with Failure. */
export async function runStep<T>(what: string, where: string, run: () => Promise<T> | T): Promise<T> {
  listStep(what, where);
  const subject = `The step "${what}" (${where})`;
  recordChange(subject, 'failed, and may be partly done.');
  try {
    const result = await run();
    recordChange(subject, 'is done.');
    return result;
  } catch (error) {
    const problem = `${isDiskFull(error) ? `There is no disk space for ${where}: ` : ''}${messageOf(error)}`;
    throw new Failure(
      `${problem}\nFix that, and repeat the command: it continues at this step.`,
      EXIT_FAILURE,
      error,
    );
  }
}

/**
 * Returns the steps for a new server, or for the first node of a high-availability cluster. `keySteps` fetch
 * the pre-shared keys of its key, HSM and volume hosts.
 */
export function serverSteps(plan: Plan, keySteps: readonly Step[]): readonly Step[] {
  const { layout, settings, rules } = plan;
  return [
    ...userSteps(plan),
    ...keySteps,
    ['settings', layout.settings, () => writeSettings(plan)],
    ...(rules ? [fileStep('rules', layout.rules, stringify(rules))] : []),
    ['backup', plan.backup, () => createRepository(plan)],
    settings.keyHost === null
      ? ['seal', settings.seal, () => createSeal(plan)]
      : ['recovery', plan.recovery, () => adoptSealFiles(plan).then(() => saveCopies(plan))],
    ['data', settings.store ?? settings.data, () => startOnce(plan)],
    ...serviceSteps(plan),
  ];
}

/** Returns the steps for an additional node, which has copies of the first node's settings and seal. */
export function nodeSteps(site: Site, keySteps: readonly Step[]): readonly Step[] {
  const adopt = async () => {
    await prepareFolders(site);
    await adoptSealFiles(site);
    await checkAsService(site);
  };
  return [...userSteps(site), ...keySteps, ['data', site.settings.data, adopt], ...serviceSteps(site, true)];
}

/** The files that the operator may have put in the seal's folder, and that the service must own. */
const sealFiles = ({ settings }: Site): readonly string[] => [
  sealOrKey(settings),
  usersNotePath(settings.seal),
  savedNotePath(settings.seal),
  settings.keyHostKey,
];

export async function adoptSealFiles(site: Site): Promise<void> {
  for (const file of sealFiles(site).filter(existsSync))
    await makePrivate(file, PRIVATE, findServiceUser(site));
}

export const userSteps = (site: Site): readonly Step[] =>
  site.layout.isSystem && !findServiceUser(site) ? [['user', 'lockholm', () => addServiceUser(site)]] : [];

const fileStep = (what: string, path: string, text: string): Step => [
  what,
  path,
  () => ensureFile(path, text, PUBLIC),
];

/** Returns the steps that install the weekly checks of a server. */
const routineCheckSteps = (site: Site, isAnotherNode: boolean): readonly Step[] => [
  fileStep('checks', site.layout.checkUnit, checkUnitText(site, isAnotherNode)),
  fileStep('timer', site.layout.checkTimer, checkTimerText),
];

export function serviceSteps(site: Site, isAnotherNode = false): readonly Step[] {
  const { layout, settings } = site;
  const link = userSettingsLink();
  const linkSettings = async () => {
    await mkdir(dirname(link), { recursive: true, mode: 0o700 });
    // Keep a link that already leads to these settings. A link that a removed server left behind works again
    // once a restore has put back its settings.
    if (await isSameFile(layout.settings, link)) return;
    if (!existsSync(link)) await rm(link, { force: true });
    await symlink(layout.settings, link);
  };
  return [
    ...(settings.as === 'server'
      ? [
          fileStep('monitoring', layout.prometheus, prometheusText(settings)),
          ...routineCheckSteps(site, isAnotherNode),
        ]
      : []),
    ...(layout.isSystem || existsSync(link) ? [] : [['link', link, linkSettings] as const]),
    fileStep('service', layout.unit, unitText(site)),
  ];
}

/** Creates a file, unless an earlier run has. Rejects if it has other content. */
export async function ensureFile(path: string, content: string | Buffer, mode: number): Promise<void> {
  await mkdir(dirname(path), { recursive: true, mode: 0o755 });
  if (!existsSync(path)) await createFileDurably(path, content, mode);
  else if (!(await readFile(path)).equals(Buffer.from(content)))
    throw new Failure(`${path} exists with other content, and is never overwritten. Move it away.`);
}

/**
 * The flags that open a file without following a link. Root must not follow links in the service's folders,
 * because the service's user could have created them.
 */
const NO_LINK = constants.O_RDONLY | constants.O_NOFOLLOW;
export const readServiceFile = (path: string): Promise<string> =>
  readFile(path, { encoding: 'utf8', flag: NO_LINK });

/** Sets the mode of a file or folder, and its owner if `user` is given. It does not follow a link. */
export async function makePrivate(
  path: string,
  mode: number,
  user?: { uid: number; gid: number },
): Promise<void> {
  await using file = await open(path, NO_LINK);
  if (user !== undefined) await file.chown(user.uid, user.gid);
  await file.chmod(mode);
}

/** Writes the settings unless an earlier run has, and prepares the folders that they name. */
export async function writeSettings(plan: MachinePlan): Promise<void> {
  await prepareRecoveryFolder(plan);
  if (!existsSync(plan.layout.settings)) await ensureFile(plan.layout.settings, plan.settingsText, PRIVATE);
  await prepareFolders(plan);
}

/**
 * Creates the recovery folder, and rejects with Failure if other users could read it. FAT, which most
 * removable disks use, ignores or refuses modes, and by default lets every user read.
 */
export async function prepareRecoveryFolder({ recovery }: Pick<MachinePlan, 'recovery'>): Promise<void> {
  await mkdir(recovery, { recursive: true, mode: 0o755 });
  await chmod(recovery, 0o700).catch(() => undefined);
  if (((await stat(recovery)).mode & 0o077) !== 0)
    throw new Failure(`Other users could read ${recovery}. Mount its disk with -o umask=077.`);
}

/** Gives the service its folders, and lets it read its settings but not change them. */
export async function prepareFolders(site: Site): Promise<void> {
  const user = findServiceUser(site);
  if (user !== undefined) await makePrivate(site.layout.settings, 0o640, { ...user, uid: 0 });
  for (const folder of writtenFolders(site.settings)) {
    await mkdir(folder, { recursive: true, mode: 0o755 });
    // A folder with other files, such as /etc for a node's seal, keeps its owner.
    if (namesIn(folder).every((name) => sealFiles(site).includes(join(folder, name))))
      await makePrivate(folder, 0o700, user);
    await syncFolder(dirname(folder));
  }
}

/** Creates the backup repository, unless an earlier run has. */
export async function createRepository(plan: Site & Pick<Plan, 'backup'>): Promise<void> {
  const { backup, settings } = plan;
  const bucket = backupBucket(settings);
  const client = bucket && new BucketClient(bucket, { onOutage: announceOutage });
  const exists = client
    ? await client.get(IDENTITY_FILE, 1024).finally(() => client.close())
    : existsSync(join(backup, IDENTITY_FILE));
  if (exists) return;
  // Remove the folder `partial`, which is all that an interrupted run leaves behind.
  if (!client && namesIn(backup).join() === 'partial') await rm(join(backup, 'partial'), { recursive: true });
  await runAsService(plan, 'backup', 'init', backup);
}

/** Creates the seal, and copies it to the recovery folder before any data depends on it. */
async function createSeal(plan: Plan): Promise<void> {
  const { seal } = plan.settings;
  refuseLostSeal(plan);
  if (!existsSync(seal)) await runAsService(plan, 'seal', 'create', seal);
  await saveCopies(plan);
}

/** Throws Failure if there is no seal, although an earlier run has created one. */
export function refuseLostSeal({ settings: { seal, data, as }, recovery }: MachinePlan): void {
  const copy = join(recovery, SEAL_COPY);
  // Only a server's data proves that a seal existed. A key host creates its data folder before its seal.
  const hasData = as === 'server' && namesIn(data).length > 0;
  if (!existsSync(seal) && (existsSync(copy) || hasData))
    throw new Failure(
      `${seal} is gone, and a new seal could not decrypt the data. Mount its disk, or put ${copy} there.`,
    );
}

/**
 * Copies the configuration and the files that it names to the recovery folder, and also the seal if
 * `copiesSeal` returns true.
 */
export async function saveCopies(plan: MachinePlan): Promise<void> {
  const { seal } = plan.settings;
  if (copiesSeal(plan.settings))
    await ensureFile(join(plan.recovery, SEAL_COPY), await readServiceFile(seal), PRIVATE);
  const others = [{ copy: SETTINGS_COPY, path: plan.layout.settings }, ...recoveryFiles(plan.settings)];
  for (const file of others.filter(({ path }) => existsSync(path)))
    await ensureFile(join(plan.recovery, file.copy), await readFile(file.path), PRIVATE);
  await saveReadme(plan);
}

/** Writes the recovery folder's README. An existing one is kept, because it may have the operator's notes. */
export async function saveReadme({ recovery, settings }: MachinePlan): Promise<void> {
  const path = join(recovery, RECOVERY_README);
  if (!existsSync(path)) await ensureFile(path, recoveryReadme(settings), PRIVATE);
}

/**
 * Starts a temporary server for the steps that need one: saving the root access key, creating the company's
 * account and the first role, and drafting the request that installs the first rules for multi-party
 * approval.
 */
const startOnce = (plan: Plan): Promise<void> =>
  whileServing(plan, async () => {
    await saveCredentials(plan);
    const { rules, layout, settings, company, signIn, recovery } = plan;
    if (company !== undefined)
      await createCompany(settings.data, company, join(recovery, 'credentials'), clientLines(plan));
    if (signIn !== undefined)
      await createFirstRole(assertDefined(await openAsRoot(settings), 'root access key'), signIn);
    if (rules === undefined || existsSync(layout.request)) return;
    const input = { Rules: JSON.stringify(rules), First: true };
    const { name } = assertDefined(rules.people[0], 'custodian');
    const { file } = await draftRequest(settings.data, 'PutRules', input, {
      by: name,
      reason: 'No operator acts alone',
    });
    await ensureFile(layout.request, formatFile(file), PUBLIC);
  });

/** Moves the first account's root access key to the recovery folder, as a complete profile. */
async function saveCredentials(plan: Plan): Promise<void> {
  const { recovery } = plan;
  const { data, store, tls } = plan.settings;
  const from = join(data, 'credentials');
  const to = join(recovery, 'credentials');
  const ca = join(recovery, 'ca.pem');
  if (existsSync(to) && !existsSync(from)) return;
  if (tls === 'auto') await ensureFile(ca, await readServiceFile(authorityPath(data)), PRIVATE);
  const key = store === null ? await readFirstKey(from) : await createClusterRootAccessKey(data);
  await ensureFile(to, key + clientLines(plan), PRIVATE);
  await rm(from, { force: true });
  await syncFolder(data);
}

/** Returns the lines with which a profile of the recovery folder reaches the server. */
export function clientLines({
  settings: { tls, regions, listen, trustedProxies },
  recovery,
  url,
}: Pick<Plan, 'settings' | 'recovery' | 'url'>): string {
  const isOwn = tls === 'auto' && !isOfProxy(url, listen.port, trustedProxies);
  const trust = isOwn ? caBundleLine(join(recovery, 'ca.pem')) : '';
  return `region = ${regions[0] ?? HOME_REGION}\nendpoint_url = ${url.origin}\n${trust}`;
}

/** Reads only the access key from the file, because the API process wrote it and is not trusted. */
async function readFirstKey(path: string): Promise<string> {
  const key = credentialsIn(parseSection(await readServiceFile(path), 'default'));
  return credentialsSection('default', assertDefined(key, 'access key'));
}

/**
 * Creates the first account's root access key on a high-availability cluster, and returns it as a profile.
 */
async function createClusterRootAccessKey(data: string): Promise<string> {
  const { AccessKey } = await callOperator(data, 'CreateAccessKey', { AccountId: FIRST_ACCOUNT });
  const { AccessKeyId, SecretAccessKey } = assertDefined(AccessKey, 'access key');
  return credentialsSection('default', { accessKeyId: AccessKeyId, secretAccessKey: SecretAccessKey });
}
