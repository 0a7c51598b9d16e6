/**
 * Stores the credential of a tenant's HSM host in its data folder. With it, the host can only report its own
 * address, and read its own state.
 */

import { join } from 'node:path';
import * as model from '@lockholm/base/aws/shapes/lockholm';
import { ApiClient, ApiFailure } from '../client/api-client.ts';
import { readState, writeState } from '../installation/user-state.ts';

interface SavedCredential {
  readonly endpoint: string;
  readonly region: string;
  readonly ca?: string | undefined;
  readonly credential: string;
}

const pathOf = (data: string): string => join(data, 'server-credential');

/** Saves the credential with the server's address and CA, so that the host needs no profile. */
export const saveHostCredential = (
  data: string,
  { endpoint, region, ca }: ApiClient,
  credential: string,
): Promise<void> =>
  writeState(pathOf(data), { endpoint: endpoint.href, region, ca, credential } satisfies SavedCredential);

/** Returns a client with the host's credential, or undefined if `init` has not given the host one. */
export async function openHostClient(data: string): Promise<ApiClient | undefined> {
  const saved = await readState<SavedCredential>(pathOf(data));
  if (saved === undefined) return undefined;
  const { endpoint, region, ca, credential: bearer } = saved;
  return new ApiClient({ endpoint: new URL(endpoint), region, ca, bearer });
}

/** Describes the machine whose credential `host` has. */
export const describeOwnMachine = async (host: ApiClient): Promise<model.HsmMachine> =>
  (await host.call(model, 'ReportHsmMachine', {})).Machine;

/** Whether the server has refused a host's credential. */
export const isEndedCredential = (error: unknown): boolean =>
  error instanceof ApiFailure && error.code === 'UnrecognizedClientException';

export const ENDED_CREDENTIAL =
  'The server refuses the credential of this machine: the machine was removed, its account was secured, or the server was restored to an earlier time.';
