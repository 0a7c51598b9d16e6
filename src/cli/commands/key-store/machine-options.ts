/**
 * The options that name the machines which hold a custom key store's secrets (its unlock code and
 * administrator's password) and its HSMs.
 */

import { secretsLocations } from '@lockholm/base/aws/secrets-tag';
import * as model from '@lockholm/base/aws/shapes/lockholm';
import type { OutputOf } from '@lockholm/base/aws/shapes/operation-model';
import { Option } from 'commander';
import type { ApiClient } from '../../client/api-client.ts';
import { commandLine } from '../../client/command-line.ts';
import { ignoreError } from '../../client/task.ts';
import { addExposeOption } from '../../hsm-client/expose-option.ts';
import { isLocal } from '../../hsm-client/secrets-location.ts';
import { Failure } from '../../terminal/failure.ts';
import { type OptionsOf, type OrUndefined, optionGroup } from '../../terminal/options.ts';

/** Adds `--secrets-on` and `--expose-secrets`. */
export const addLocationOptions = optionGroup((command) =>
  addExposeOption(
    command.addOption(
      new Option(
        '--secrets-on <machine>',
        'the machine on which this command handles the secrets, for the custody report (default: detected)',
      ).choices(secretsLocations),
    ),
  ),
);

/** Like `addLocationOptions`, and also adds `--hsms-on`. */
export const addMachineOptions = optionGroup((command) =>
  addLocationOptions(command).option(
    '--hsms-on <hosts>',
    'the machines that run the HSMs, separated by commas (default: this machine)',
  ),
);

export type MachineOptions = OrUndefined<OptionsOf<typeof addMachineOptions>>;

/** The response of ListHsmMachines, or undefined if the caller may not call that. */
export type MachineListing = OutputOf<typeof model, 'ListHsmMachines'> | undefined;

export const listHsmMachines = (api: Pick<ApiClient, 'call'>): Promise<MachineListing> =>
  api.call(model, 'ListHsmMachines', {}).catch(ignoreError('AccessDeniedException'));

/**
 * Rejects with a Failure if this machine could not reach a new cluster's HSMs. The server's own HSMs listen
 * only on loopback addresses.
 */
export async function requireReachableHsms(
  api: Pick<ApiClient, 'call' | 'endpoint' | 'target'>,
  { secretsOn }: MachineOptions,
): Promise<void> {
  if (secretsOn === 'server' || (await isLocal(api.endpoint.hostname))) return;
  if ((await listHsmMachines(api))?.UsesServerHsms)
    throw new Failure(
      `The HSMs of ${api.endpoint.hostname} can be reached only from that machine, so nothing was created.\n` +
        'Ask its operator for an HSM host (docs/deployment/hosts.md), or keep the HSMs here. Run this, and try again:\n' +
        `  ${commandLine({ profile: api.target.profile ?? 'default' }, 'init', '--as', 'tenant-hsm-host')}\n` +
        'If this is the server’s machine, add --secrets-on server.',
    );
}
