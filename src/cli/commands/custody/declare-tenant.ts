/**
 * `lockholm custody declare` for a tenant. A declaration gives the custody report a fact that the server
 * cannot detect. A tenant can declare only the account's jurisdiction (`--jurisdiction`), and the hosting
 * provider of its own HSM machines.
 */

import * as model from '@lockholm/base/aws/shapes/lockholm';
import { OWN_PREMISES, YOUR_COUNTRIES } from '@lockholm/custody-rules/jurisdictions';
import { ApiClient } from '../../client/api-client.ts';
import type { TaskOptions } from '../../client/task.ts';
import { type Answers, answered, jurisdictionsIn } from '../../declarations/answers.ts';
import { providerIn } from '../../declarations/provider.ts';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { print, printJson } from '../../terminal/output.ts';
import { recordChange } from '../../terminal/partial-changes.ts';
import { ask, type Terminal } from '../../terminal/prompt.ts';

type Options = Answers & TaskOptions & { readonly machine: string | undefined };

export const JURISDICTION_QUESTION = `Which jurisdictions apply to you? List ${YOUR_COUNTRIES}, such as DE or DE,US`;

const FOR_TENANTS: readonly (keyof Answers)[] = ['jurisdiction', 'provider', 'providerJurisdiction'];

export async function declareAsTenant(options: Options, on: Terminal): Promise<void> {
  const jurisdictions = [options.jurisdiction ?? []].flat().join();
  if (answered(options).some((name) => !FOR_TENANTS.includes(name)) || jurisdictions.includes('='))
    throw new Failure(
      'A tenant can declare its own jurisdiction with --jurisdiction, and the hosting provider of its HSM machine with --provider. Ask the operator to declare the rest.',
      EXIT_USAGE,
    );
  const api = await ApiClient.open(options);
  const provider = providerIn(options);
  const machine = provider && (await findMachine(api, options.machine));
  const isAsking = answered(options).length === 0 && on.input.isTTY && !options.json;
  const Jurisdictions = isAsking
    ? await ask(`${JURISDICTION_QUESTION}: `, '', jurisdictionsIn, on)
    : jurisdictionsIn(jurisdictions);
  const account =
    Jurisdictions.length > 0
      ? await api.call(model, 'PutAccountJurisdiction', { Jurisdictions })
      : provider === undefined && (await api.call(model, 'GetAccountJurisdiction', {}));
  if (Jurisdictions.length > 0)
    recordChange('The account’s jurisdiction', `is declared as ${Jurisdictions.join(', ')}.`);
  if (provider && machine)
    await api.call(model, 'DeclareHsmMachine', { MachineId: machine.MachineId, ...provider });
  if (options.json) return printJson({ ...account, ...(machine && { MachineId: machine.MachineId }) });
  if (account)
    print(
      account.Jurisdictions.length === 0
        ? 'The account has declared no jurisdiction.'
        : `The account is under the jurisdiction of ${account.Jurisdictions.join(', ')}.`,
    );
  if (provider && machine)
    print(
      `The HSM machine ${machine.Address} is ${provider.Provider === OWN_PREMISES ? 'on your own premises' : `hosted by ${provider.Provider}`}.`,
    );
}

/**
 * Finds one of the account's HSM machines by address or id. If no name is given, the account must have
 * exactly one machine.
 */
async function findMachine(api: ApiClient, name: string | undefined): Promise<model.HsmMachine> {
  const { Machines } = await api.call(model, 'ListHsmMachines', {});
  const [found, ...others] = Machines.filter(
    ({ Address, MachineId }) => name === undefined || name === Address || name === MachineId,
  );
  if (found !== undefined && others.length === 0) return found;
  throw new Failure(
    Machines.length === 0
      ? 'The account has no HSM machine, and only the operator can declare whose the server’s machine is.'
      : `Name one of your HSM machines with --machine: ${Machines.map((each) => `${each.MachineId} (${each.Address})`).join(', ')}`,
    EXIT_USAGE,
  );
}
