/** `lockholm hsm key receipts`: lists and saves the receipts that the HSM signed when it exported a key. */

import { createHash } from 'node:crypto';
import { join } from 'node:path';
import type { Command } from 'commander';
import { setAnswerAction } from '../../../hsm-client/answer.ts';
import { addLoginOptions, withUserSession } from '../../../hsm-client/login.ts';
import { Failure } from '../../../terminal/failure.ts';
import { writeOutput } from '../../../terminal/file-arguments.ts';
import { printTable, quoteForShell } from '../../../terminal/output.ts';
import { parsePath } from '../../../terminal/path-argument.ts';
import { readExport } from '../receipt/read.ts';
import { filterOption, findOne } from './key-filter.ts';

export function registerReceipts(key: Command): void {
  const command = key
    .command('receipts')
    .description('List the export receipts that the HSM has for a key')
    .addOption(filterOption('--filter').makeOptionMandatory())
    .option(
      '--folder <folder>',
      'write each receipt to this folder, in a file named after its hash',
      parsePath,
    );
  setAnswerAction(addLoginOptions(command), async (options) => {
    const { receipts, exports } = await withUserSession(options, async ({ connection, role, user }) => {
      if (role === 'admin')
        throw new Failure(
          'Only a crypto user can list the receipts of a key. The log of the HSM that exported it has the export ' +
            '(WRAP_KEY or READ_KEY) and its approvers:\n' +
            `  lockholm hsm audit list --hsm HOST:PORT --user ${quoteForShell(user)}`,
        );
      const { handle } = await findOne(connection, options.filter);
      const found = (await connection.call('listExports', { handle })).receipts.map((each) =>
        Buffer.from(each),
      );
      return { receipts: found, exports: found.map((each) => readExport(each, connection.peer)) };
    });
    for (const receipt of options.folder === undefined ? [] : receipts) {
      const name = createHash('sha256').update(receipt).digest('hex').slice(0, 16);
      await writeOutput(join(options.folder ?? '', `${name}.receipt`), receipt);
    }
    return {
      data: { receipts: exports },
      text: () =>
        printTable(
          ['TIME', 'USER', 'BY', 'WRAPPED (SHA-256)', 'UNDER (SHA-256 OF THE PUBLIC KEY)', 'APPROVED BY'],
          exports.map(({ time, user, mechanism, wrapped, wrappingKey, wrappingHandle, approvers }) => [
            new Date(time).toISOString(),
            user,
            mechanism,
            wrapped,
            wrappingKey ?? (wrappingHandle === '' ? '-' : `key 0x${wrappingHandle}`),
            approvers?.join(',') ?? '-',
          ]),
        ),
    };
  });
}
