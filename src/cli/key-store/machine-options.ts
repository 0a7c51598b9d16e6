/** The options that say on which machines a store's secrets and HSMs are. */

import { Option } from 'commander';
import { secretsLocations } from '../../base/aws/secrets-tag.ts';
import * as model from '../../base/aws/shapes/lockholm.ts';
import type { ApiClient } from '../api-client.ts';
import { commandLine } from '../command-line.ts';
import { Failure } from '../failure.ts';
import { type OptionsOf, type OrUndefined, optionGroup } from '../options.ts';
import { ignoreError } from '../task.ts';
import { isLocal } from './secrets-location.ts';

/** The command MUST have just been given `--secrets`, to which the first description refers. */
export const addMachineOptions = optionGroup((command) =>
  command
    .addOption(
      new Option(
        '--secrets-on <machine>',
        'the machine that stores the secrets folder, for the custody report (default: detected)',
      ).choices(secretsLocations),
    )
    .option(
      '--hsms-on <host>',
      'the machines that run the HSMs, separated by commas (default: this machine)',
    ),
);

export type MachineOptions = OrUndefined<OptionsOf<typeof addMachineOptions>>;

/**
 * The server's own HSMs listen on loopback addresses. Rejects with a Failure if a new cluster would be out of
 * reach.
 */
export async function requireReachableHsms(
  api: Pick<ApiClient, 'call' | 'endpoint' | 'target'>,
  { secretsOn }: MachineOptions,
): Promise<void> {
  if (secretsOn === 'server' || (await isLocal(api.endpoint.hostname))) return;
  const listed = await api.call(model, 'ListHsmMachines', {}).catch(ignoreError('AccessDeniedException'));
  if (listed?.UsesServerHsms)
    throw new Failure(
      `The HSMs of ${api.endpoint.hostname} can be reached only from that machine, so nothing was created.\n` +
        'Ask its operator for an HSM host (docs/deployment/hosts.md), or keep the HSMs here. Run this, and try again:\n' +
        `  ${commandLine({ profile: api.target.profile ?? 'default' }, 'init', '--as', 'tenant-hsm-host')}\n` +
        'If this is the server’s machine, add --secrets-on server.',
    );
}
