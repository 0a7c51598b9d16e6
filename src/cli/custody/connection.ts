/** Sends custody questions as the operator or, given a profile or an endpoint, as a tenant. */
import type { Command } from 'commander';
import * as model from '../../core/shapes/lockholm.ts';
import type { CustodyInput, CustodyOperation, CustodyOutput } from '../../services/lockholm/index.ts';
import { ApiClient } from '../api-client.ts';
import { addProfileOptions, type ProfileOptions } from '../api-profile.ts';
import { callOperator } from '../operator-client.ts';
import { addServerOptions } from '../program.ts';

export interface CustodyOptions extends ProfileOptions {
  readonly json?: boolean;
  readonly stopped?: true;
}

export const addCustodyOptions = (command: Command): Command =>
  addServerOptions(
    addProfileOptions(command.option('--stopped', 'answer as if the server and its HSMs were stopped')),
  );

export async function callCustody<N extends CustodyOperation>(
  options: CustodyOptions,
  name: N,
  given: CustodyInput<N>,
): Promise<CustodyOutput<N>> {
  const input = { ...given, Stopped: options.stopped === true };
  if (options.profile === undefined && options.endpointUrl === undefined)
    return callOperator(options.data, name, input);
  return (await ApiClient.open(options)).call(model, name, input);
}
