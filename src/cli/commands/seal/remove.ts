/** `lockholm seal remove`: removes an unseal method (a slot) from the seal. */

import type { Command } from 'commander';
import { withRequestOptions, writeRequest } from '../../client/approval-request.ts';
import { callOperator } from '../../client/operator-client.ts';
import { addServerOptions } from '../../program/program.ts';
import { withSaveOption } from './destination.ts';
import { permitForServer, withPermitOption } from './permit-option.ts';
import { prepareSaving } from './save.ts';
import { finishChange } from './show.ts';

export function registerRemove(seal: Command): void {
  const command = seal
    .command('remove')
    .summary('Remove an unseal method (a slot)')
    .description('Remove an unseal method (a slot). Another slot must have been verified to work.')
    .argument('<slot>', 'the slot’s name, as shown by lockholm seal show');
  addServerOptions(withSaveOption(withPermitOption(withRequestOptions(command)))).action(
    async (Id, options) => {
      if (options.permit) return permitForServer(options.data, { change: 'remove', id: Id });
      // With `--request`, only write a request for multi-party approval.
      if (await writeRequest(options.data, 'RemoveSealSlot', { Id }, options)) return;
      const save = await prepareSaving(options);
      const state = await callOperator(options.data, 'RemoveSealSlot', { Id });
      await finishChange(state, options.data, save, options.json);
    },
  );
}
