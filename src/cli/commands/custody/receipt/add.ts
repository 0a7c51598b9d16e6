/**
 * `lockholm custody receipt add`: records the receipt that an HSM signed when it exported a key, so that the
 * custody report can trace the key's origin once the key is imported into KMS.
 */

import type { AddedReceipt } from '@lockholm/cloudhsm/operator/add-export-receipt';
import type { Command } from 'commander';
import { callOperator } from '../../../client/operator-client.ts';
import { addServerOptions } from '../../../program/program.ts';
import { readInput } from '../../../terminal/file-arguments.ts';
import { printFacts, printJson } from '../../../terminal/output.ts';
import { parsePath } from '../../../terminal/path-argument.ts';

export function registerReceipt(custody: Command): void {
  const receipt = custody
    .command('receipt')
    .description('Record the receipts that HSMs sign for exported keys');
  const command = receipt
    .command('add')
    .argument('<file>', 'the receipt that `lockholm hsm key wrap` wrote beside the wrapped key', parsePath)
    .summary('Record a key’s export receipt, so that the custody report knows its origin')
    .description(
      'Record a key’s export receipt, so that the custody report knows its origin. Do this before you import the key.',
    )
    .option(
      '--account <account>',
      'the account that will import the key (default: the account of the cluster)',
    );
  addServerOptions(command).action(async (file, { data, json, account }) => {
    const Receipt = (await readInput(file)).toString('base64');
    const added = await callOperator(data, 'AddExportReceipt', { Receipt, AccountId: account });
    if (json) printJson(added);
    else show(added);
  });
}

const show = (added: AddedReceipt): void =>
  printFacts([
    ['on record', `for imports of account ${added.AccountId}`],
    ['left', `${added.HsmId} of ${added.ClusterId}, ${added.Time}, by ${added.User} with ${added.Mechanism}`],
    ['lineage', added.Lineage],
    ['wrapped', `SHA-256 ${added.Wrapped}`],
    ['under', `the public key with SHA-256 ${added.WrappingKey}`],
  ]);
