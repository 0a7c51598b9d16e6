import type { Command } from 'commander';
import { parsePath } from '../../path-argument.ts';
import { setAnswerAction } from '../answer.ts';
import { addLoginOptions, withUserSession } from '../login.ts';
import { writeReceipt } from '../receipt/file.ts';
import { keyReference } from './describe.ts';
import { filterOption, findOne } from './key-filter.ts';

export function registerDelete(key: Command): void {
  const command = key
    .command('delete')
    .description('erase a key that you own on every HSM; earlier backups still contain it')
    .addOption(filterOption('--filter').makeOptionMandatory())
    .option('--receipt <file>', 'write the signed receipt of the deletion into a new file', parsePath);
  setAnswerAction(addLoginOptions(command), (options) =>
    writeReceipt(options.receipt, async (write) => {
      const handle = await withUserSession(options, async ({ connection }) => {
        const found = await findOne(connection, options.filter);
        await write((await connection.call('deleteKey', { handle: found.handle })).receipt);
        return found.handle;
      });
      return {
        data: { message: 'Key deleted successfully', 'key-reference': keyReference(handle) },
        text: `The key ${keyReference(handle)} is erased. Earlier backups still contain it, unless it was in a device.`,
      };
    }),
  );
}
