/**
 * Keeps the custody report's record of a secrets file that a command uses on the machine of the server or of
 * the HSMs: it counts from the command's start, until its disk is disconnected.
 */

import { homedir } from 'node:os';
import { resolve } from 'node:path';
import { setTimeout as delay } from 'node:timers/promises';
import { type SecretsLocation, secretsTagCommand } from '@lockholm/base/aws/secrets-tag';
import { isInMemory, mountOf, shareDisk, watchDisk } from '@lockholm/base/files/disks';
import type { ApiClient } from '../../client/api-client.ts';
import { withTarget } from '../../client/command-line.ts';
import { showStep, type TaskOptions } from '../../client/task.ts';
import { describeCluster } from '../../hsm-client/cluster-description.ts';
import { readClusterProfile, updateClusterProfile } from '../../hsm-client/cluster-profile.ts';
import { tagSecrets } from '../../hsm-client/secrets-location.ts';
import { printNotice } from '../../terminal/output.ts';
import { ask, terminal } from '../../terminal/prompt.ts';

const POLL_MS = 500;

/** Whether a command may ask a question that has a safe default. */
export const isInteractive = ({ json }: TaskOptions): boolean => terminal.input.isTTY === true && !json;

/** Records that `file` has the cluster's secrets on a machine. The cluster's profile MUST be saved. */
export async function recordCopy(
  api: ApiClient,
  clusterId: string,
  file: string,
  place: SecretsLocation,
): Promise<void> {
  const path = resolve(file);
  const { SecretsOn = [] } = await describeCluster(api, clusterId);
  const wasOnlyCopy = (await readClusterProfile(clusterId))?.onlyCopy?.file === path;
  const isOnlyCopy = SecretsOn.every((each) => each === place && wasOnlyCopy);
  await updateClusterProfile(clusterId, { onlyCopy: isOnlyCopy ? { file: path, place } : undefined });
  await tagSecrets(api, clusterId, place);
}

/**
 * On a terminal, offers to wait until the disk with the secrets is disconnected, and then records that.
 * Returns whether it did.
 *
 * The tag declares that neither machine has a copy, so nothing is offered if the report counts another one.
 */
export async function offerToAwaitDisconnection(
  api: ApiClient,
  clusterId: string,
  options: TaskOptions,
): Promise<boolean> {
  const { file, place } = (await readClusterProfile(clusterId))?.onlyCopy ?? {};
  if (file === undefined || !isInteractive(options) || !isOnOwnDisk(file, options.data)) return false;
  const isConnected = watchDisk(file);
  printNotice(`While the disk of ${file} is connected, anyone who steals this machine can obtain the keys.`);
  if (
    !(await ask('Wait until you have disconnected that disk, and record that? [Y/n]: ', '', parseAgreement))
  )
    return false;
  showStep('Unmount the disk, and take it away. Waiting');
  if (!(await waitUnlessInterrupted(() => !isConnected()))) return false;
  if ((await describeCluster(api, clusterId)).SecretsOn?.some((each) => each !== place)) return false;
  await tagSecrets(api, clusterId, 'elsewhere');
  await updateClusterProfile(clusterId, { onlyCopy: undefined });
  printNotice('The disk is disconnected, and the custody report has recorded that.');
  return true;
}

/** Returns the command that records that the secrets have left the machines. */
export const removalCommand = ({ region, target }: ApiClient, clusterId: string): string =>
  withTarget(secretsTagCommand(clusterId, 'elsewhere', region), { ...target, region: undefined });

const isOnOwnDisk = (file: string, data: string): boolean =>
  mountOf(file) !== undefined &&
  !isInMemory(file) &&
  !['/', homedir(), data].some((path) => shareDisk(file, path));

function parseAgreement(answer: string): boolean {
  if (/^(?:y|yes|n|no)?$/i.test(answer)) return !/^n/i.test(answer);
  throw new Error('Type y or n.');
}

/** Resolves with true once the condition holds, or with false after Ctrl-C. */
async function waitUnlessInterrupted(isDone: () => boolean): Promise<boolean> {
  let isInterrupted = false;
  const interrupt = () => {
    isInterrupted = true;
  };
  process.once('SIGINT', interrupt);
  try {
    while (!isInterrupted && !isDone()) await delay(POLL_MS);
    return !isInterrupted;
  } finally {
    process.off('SIGINT', interrupt);
  }
}
