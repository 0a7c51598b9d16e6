import type { Command } from 'commander';
import { wrapMechanisms } from '../../../hsm/protocol/values.ts';
import { printNotice, quoteForShell } from '../../output.ts';
import { parsePath } from '../../path-argument.ts';
import { type Answer, setAnswerAction } from '../answer.ts';
import { writeNewFile } from '../files.ts';
import { addLoginOptions, type LoginOptions, withUserSession } from '../login.ts';
import { receiptPathFor } from '../receipt/file.ts';
import { keyReference } from './describe.ts';
import { exportWarning } from './export-warning.ts';
import { FILTER, findOne, type KeyFilter, parseFilter } from './key-filter.ts';
import { type MechanismName, mechanismNames } from './mechanisms.ts';

interface Options extends LoginOptions {
  readonly payloadFilter: KeyFilter;
  readonly wrappingFilter: KeyFilter;
  readonly path: string;
}

export function registerWrap(key: Command): void {
  const group = key
    .command('wrap')
    .description('export an extractable key, wrapped, with a receipt that the HSM signs');
  for (const mechanism of mechanismNames) registerMechanism(group, mechanism);
}

function registerMechanism(group: Command, { name, alias, mechanism, description }: MechanismName): void {
  const command = group
    .command(name)
    .description(description)
    .requiredOption('--payload-filter <filter>', `the key to wrap: ${FILTER}`, parseFilter)
    .requiredOption('--wrapping-filter <filter>', `the key to wrap it under: ${FILTER}`, parseFilter)
    .requiredOption(
      '--path <file>',
      'a new file for the wrapped key; the receipt goes into FILE.receipt',
      parsePath,
    );
  if (alias !== undefined) command.alias(alias);
  setAnswerAction(addLoginOptions(command), (options: Options) =>
    wrap(options, wrapMechanisms.indexOf(mechanism)),
  );
}

async function wrap(options: Options, mechanism: number): Promise<Answer> {
  const { path, payloadFilter, wrappingFilter } = options;
  printNotice(exportWarning());
  const receiptPath = receiptPathFor(path);
  const [payload, wrapping, wrapped] = await writeNewFile(path, (writeKey) =>
    writeNewFile(receiptPath, (writeReceipt) =>
      withUserSession(options, async ({ connection }) => {
        const { handle } = await findOne(connection, payloadFilter, 'key to wrap');
        const under = await findOne(connection, wrappingFilter, 'wrapping key');
        const made = await connection.call('wrapKey', { handle, wrappingHandle: under.handle, mechanism });
        const bytes = Buffer.from(made.wrapped);
        // Write the receipt first, because a wrapped key without a receipt looks like one whose export was never
        // recorded.
        await writeReceipt(Buffer.from(made.receipt));
        await writeKey(bytes);
        return [handle, under.handle, bytes] as const;
      }),
    ),
  );
  return {
    data: {
      payload_key_reference: keyReference(payload),
      wrapping_key_reference: keyReference(wrapping),
      wrapped_key_data: wrapped.toString('base64'),
      path,
      receipt: receiptPath,
    },
    text:
      `Wrapped into ${path}. The HSM recorded the export, and signed a receipt: ${receiptPath}\n` +
      'If it goes into this server’s KMS, add the receipt before the import, so that the key’s history is known:\n' +
      `  lockholm custody receipt add ${quoteForShell(receiptPath)}`,
  };
}
