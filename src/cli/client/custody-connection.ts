/**
 * Sends the API calls of the `lockholm custody` commands. They go over the operator's socket or, given a
 * profile or an endpoint, to the public API as a tenant.
 */

import { existsSync } from 'node:fs';
import { resolve } from 'node:path';
import * as model from '@lockholm/base/aws/shapes/lockholm';
import type { SharedApi } from '@lockholm/custody-report';
import type { CustodyInput, CustodyOutput } from '@lockholm/lockholm-api';
import type { ExactInput } from '@lockholm/platform/service/operator/api';
import { addServerOptions } from '../program/program.ts';
import { Failure } from '../terminal/failure.ts';
import { type OptionsOf, optionGroup } from '../terminal/options.ts';
import { ApiClient } from './api-client.ts';
import {
  addProfileOptions,
  hasServerVariable,
  type ProfileOptions,
  requireChosenFolder,
} from './api-profile.ts';
import { callOperator } from './operator-client.ts';

export const addCustodyOptions = optionGroup((command) =>
  addServerOptions(
    addProfileOptions(command.option('--stopped', 'answer as if the server and its HSMs were stopped')),
  ),
);

/** `asTenant` makes a command act as a tenant, even if it finds a data folder. */
type RoleOptions = ProfileOptions & { readonly asTenant?: true };

export type CustodyOptions = RoleOptions & Pick<OptionsOf<typeof addCustodyOptions>, 'json' | 'stopped'>;

/** Calls a custody operation as the operator or as a tenant. Rejects with a Failure. */
export async function callCustody<N extends keyof SharedApi, const Given extends object>(
  options: CustodyOptions,
  name: N,
  given: CustodyInput<N> & ExactInput<N, Given>,
): Promise<CustodyOutput<N>> {
  const asked: CustodyInput<N> = given;
  const input = { ...asked, ...(options.stopped && { Stopped: true }) };
  if (await actsAsTenant(options)) return (await ApiClient.open(options)).call(model, name, input);
  requireRole(options.data);
  return callOperator<N, unknown>(options.data, name, input);
}

/** Throws a Failure if a command that was given no profile has no data folder either. */
export function requireRole(data: string): void {
  if (isMissingDefault(data))
    throw new Failure(
      `There is no data folder ${data}. As the operator, name it with --data. As a tenant, use --profile.`,
    );
}

/**
 * Whether a command acts as a tenant and not as the operator. AWS environment variables count only if there
 * is no data folder, because operators also have those variables set.
 */
export function isTenant({ asTenant, profile, endpointUrl, data }: RoleOptions): boolean {
  if (asTenant || profile !== undefined || endpointUrl !== undefined) return true;
  return hasServerVariable(process.env) && isMissingDefault(data);
}

/**
 * Like `isTenant`, for the point at which a command chooses its server. Rejects with a Failure if a data
 * folder that the user has not named would replace the server of the user's profile.
 */
export async function actsAsTenant(options: RoleOptions): Promise<boolean> {
  if (isTenant(options)) return true;
  await requireChosenFolder(options.data);
  return false;
}

/** Whether `data` is the default data folder, `./data`, and does not exist. */
const isMissingDefault = (data: string): boolean => data === resolve('data') && !existsSync(data);
