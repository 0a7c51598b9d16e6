/**
 * `lockholm volume revoke`: revokes a principal's pre-shared keys for connecting to a volume, and closes
 * their connections.
 */

import * as lockholm from '@lockholm/base/aws/shapes/lockholm';
import type { Command } from 'commander';
import { ApiClient } from '../../client/api-client.ts';
import { addTaskOptions } from '../../client/task.ts';
import { EXIT_INCOMPLETE } from '../../terminal/failure.ts';
import { print, printJson } from '../../terminal/output.ts';

export function registerRevoke(volume: Command): void {
  const command = volume
    .command('revoke')
    .description('Revoke a user’s or role’s connection keys, and close their connections')
    .argument('<volume>', 'the volume ID')
    .argument('<principal>', 'the ARN of the user or role')
    .addHelpText('after', '\nExit code 3: the volume host has not confirmed the revocation yet.');
  addTaskOptions(command).action(async (VolumeId, Principal, options) => {
    const api = await ApiClient.open(options);
    const { Pending } = await api.call(lockholm, 'RevokeVolumeConnection', { VolumeId, Principal });
    if (Pending) process.exitCode = EXIT_INCOMPLETE;
    if (options.json) return printJson({ VolumeId, Principal, Pending });
    print(
      Pending
        ? `The keys of ${Principal} may work until the volume host is reached again. The server keeps trying.`
        : `The keys of ${Principal} are revoked. It can fetch a new one while it has lockholm:GetVolumeConnection.`,
    );
  });
}
