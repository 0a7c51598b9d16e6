import type { Command } from 'commander';
import * as model from '../../core/shapes/lockholm.ts';
import { ApiClient } from '../api-client.ts';
import { addProfileOptions, type ProfileOptions } from '../api-profile.ts';
import { print, printJson } from '../output.ts';
import { addServerOptions } from '../program.ts';

export function registerLaw(custody: Command): void {
  const command = custody
    .command('law')
    .description('as a tenant: show or set the laws that your account is under')
    .argument('[laws...]', 'countries, EU or EEA, such as DE or Germany');
  addServerOptions(addProfileOptions(command)).action(
    async (names: readonly string[], options: ProfileOptions & { readonly json?: boolean }) => {
      const client = await ApiClient.open(options);
      const found =
        names.length === 0
          ? await client.call(model, 'GetAccountLaw', {})
          : await client.call(model, 'PutAccountLaw', { Laws: names });
      if (options.json) return printJson(found);
      print(
        found.Laws.length === 0
          ? 'The account has declared no law.'
          : `The account is under the law of ${found.Laws.join(', ')}.`,
      );
    },
  );
}
