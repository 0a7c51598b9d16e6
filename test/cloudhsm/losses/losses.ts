/** The ways to lose HSMs, and an owner who recovers by running only the commands that Lockholm prints. */
import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { rm } from 'node:fs/promises';
import { printedCommands } from '../../support/printed-commands.ts';
import type { Site, StoreKey } from './site.ts';

/** Saves the copy of the machine that the loss `reverted` puts back. */
export async function takeSnapshot(site: Site): Promise<void> {
  await site.stopMachine();
  await site.copy(site.machineFolder, site.path('snapshot'));
  await site.startMachine();
  await site.succeed('lockholm key-store unlock vault');
}

/** Alters the files of running HSMs. An HSM notices that when it is next used, as by `status`. */
async function alter(site: Site, count: number): Promise<void> {
  const altered = (await site.hsms()).slice(0, count).map(({ HsmId }) => HsmId);
  for (const hsmId of altered) site.alter(hsmId);
  await site.awaitHsms(
    'the tamper response',
    ({ HsmId, State }) => !altered.includes(HsmId) || State === 'DEGRADED',
    () => site.operate('status'),
  );
}

async function whileStopped(site: Site, work: () => Promise<unknown>): Promise<void> {
  await site.stopMachine();
  await work();
  await site.startMachine();
}

const revert = (site: Site): Promise<void> =>
  whileStopped(site, () => site.copy(site.path('snapshot'), site.machineFolder));

export const losses = {
  'one HSM is altered': (site: Site) => alter(site, 1),
  'both HSMs are altered': (site: Site) => alter(site, 2),
  async 'both HSMs are altered while locked'(site: Site) {
    const hsms = await site.hsms();
    await whileStopped(site, async () => hsms.map(({ HsmId }) => site.alter(HsmId)));
  },
  async 'both HSMs erase themselves'(site: Site) {
    await site.succeed(`lockholm hsm tamper-answer zeroize-always ${site.asAdmin}`);
    await alter(site, 2);
  },
  async 'the files are deleted'(site: Site) {
    const folders = (await site.hsms()).map(({ HsmId }) => site.hsmFolder(HsmId));
    await whileStopped(site, () => Promise.all(folders.map((folder) => rm(folder, { recursive: true }))));
  },
  async 'the HSMs are deleted'(site: Site) {
    for (const { HsmId } of await site.hsms())
      await site.succeed(`lockholm hsm mark-lost ${HsmId} --erase --yes`);
  },
  'the machine is reverted': revert,
  async 'the machine is reverted after a login'(site: Site) {
    await site.succeed(`lockholm hsm user list ${site.asAdmin}`);
    await revert(site);
  },
  async 'the machine is destroyed'(site: Site) {
    await site.stopMachine();
    // Without a continuous backup, the guide has the tenant copy this folder off the machine.
    await site.copy(site.backupsFolder, site.path('copies'));
    await rm(site.machineFolder, { recursive: true });
    if (site.place !== 'the operator’s host') return;
    await site.stopServer();
    await site.startHost();
    await site.startServer();
  },
} satisfies Record<string, (site: Site) => Promise<void>>;

export type Loss = keyof typeof losses;

/** The commands that continue a recovery. The owner never gives up a key while one of these is offered. */
const NEXT_STEP = /^lockholm (?:key-store (?:restore|unlock|connect)|init --as tenant-hsm-host) /;
const MAX_STEPS = 10;

/**
 * Follows the advice of `lockholm status`, and then that of each command, until one succeeds. Returns all
 * that was printed.
 */
export async function recover(site: Site): Promise<string> {
  let message = (await site.operate('status')).output;
  let transcript = message;
  for (let step = 0; step < MAX_STEPS; step++) {
    const command = printedCommands(message).find((each) => NEXT_STEP.test(each));
    // The only advice that is left is to find a copy of a backup, which this owner does not have.
    if (command === undefined && message.includes('lockholm key delete')) return transcript;
    assert.ok(command !== undefined, `no next step was printed:\n${transcript}`);
    const { code, output } = await (command.startsWith('lockholm init')
      ? replaceHost(site, command, message)
      : site.run(command));
    transcript += `\n$ ${command}\n${output}`;
    if (code === 0) return transcript;
    message = output;
  }
  return assert.fail(`the advice leads nowhere:\n${transcript}`);
}

/** Runs `init --restore` with the flags that `advice` asks for, and starts the host as its service would. */
async function replaceHost(site: Site, command: string, advice: string) {
  const from = advice.includes('add --from') && existsSync(site.path('copies')) ? '--from copies' : '';
  const init = () => site.run(`${command} ${site.initFlags} ${from} --yes`);
  const first = await init();
  if (site.isHostRunning || first.code !== 0) return first;
  await site.startHost();
  const second = await init();
  return { ...second, output: first.output + second.output };
}

/**
 * Checks that every key decrypts, unless no intact copy of it was left, and Lockholm said that it is lost.
 * Returns the keys that decrypt.
 */
export async function checkKeys(
  site: Site,
  keys: readonly StoreKey[],
  hasCopy: (key: StoreKey) => boolean,
  transcript: string,
): Promise<readonly StoreKey[]> {
  const usable: StoreKey[] = [];
  for (const key of keys) {
    if (await site.decrypts(key)) {
      usable.push(key);
      continue;
    }
    assert.ok(!hasCopy(key), `${key.id} is lost, although it had an intact copy:\n${transcript}`);
    const giveUp = printedCommands(transcript).find((each) =>
      each.startsWith(`lockholm key delete ${key.id}`),
    );
    assert.ok(giveUp !== undefined, `${key.id} is lost, and Lockholm did not say so:\n${transcript}`);
    await site.succeed(`${giveUp} --yes`);
  }
  return usable;
}
