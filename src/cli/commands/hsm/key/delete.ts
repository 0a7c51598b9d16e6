/**
 * `lockholm hsm key delete`: deletes a key from every HSM of a cluster, and optionally saves the signed
 * receipt.
 */

import { notReachedIn } from '@lockholm/keys/hsm/protocol/receipts';
import type { Command } from 'commander';
import { setChangeAction } from '../../../hsm-client/answer.ts';
import { addLoginOptions, withUserSession } from '../../../hsm-client/login.ts';
import { whereConfirmed } from '../../../hsm-client/unreached.ts';
import { parsePath } from '../../../terminal/path-argument.ts';
import { writeReceipt } from '../receipt/file.ts';
import { keyReference } from './describe.ts';
import { filterOption, findOne } from './key-filter.ts';

export function registerDelete(key: Command): void {
  const command = key
    .command('delete')
    .summary('Delete a key that you own from every HSM')
    .description('Delete a key that you own from every HSM. Earlier backups still contain the key.')
    .addOption(filterOption('--filter').makeOptionMandatory())
    .option('--receipt <file>', 'write the signed deletion receipt to this new file', parsePath);
  setChangeAction(addLoginOptions(command), (options) =>
    writeReceipt(options.receipt, async (write) => {
      const { handle, members } = await withUserSession(options, async ({ connection }) => {
        const found = await findOne(connection, options.filter);
        const { receipt } = await connection.call('deleteKey', { handle: found.handle });
        await write(receipt);
        return { handle: found.handle, members: notReachedIn(receipt) };
      });
      return {
        data: { message: 'Key deleted successfully', 'key-reference': keyReference(handle) },
        text: `The key ${keyReference(handle)} is erased${whereConfirmed(members)}. Earlier backups still contain it, unless it was in a hardware HSM.`,
        unreached: {
          members,
          effect:
            'The key may still be stored and usable there. An HSM with a full disk needs free space to erase it.',
        },
      };
    }),
  );
}
