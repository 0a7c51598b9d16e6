/**
 * `lockholm hsm key wrap`: exports an extractable key from the HSMs, encrypted under a wrapping key, with a
 * signed receipt of the export.
 */

import type { Mechanism } from '@lockholm/keys/hsm/protocol/mechanisms';
import type { Command } from 'commander';
import { type Answer, setAnswerAction } from '../../../hsm-client/answer.ts';
import { addLoginOptions, withUserSession } from '../../../hsm-client/login.ts';
import { writeNewFile } from '../../../terminal/file-arguments.ts';
import { type OptionsOf, optionGroup } from '../../../terminal/options.ts';
import { printNotice, quoteForShell } from '../../../terminal/output.ts';
import { parsePath } from '../../../terminal/path-argument.ts';
import { receiptPathFor } from '../receipt/file.ts';
import { keyReference } from './describe.ts';
import { exportWarning } from './export-warning.ts';
import { filterOption, findOne, hasAttribute } from './key-filter.ts';
import { registerWrappings } from './mechanisms.ts';

const addWrapOptions = optionGroup((command) =>
  addLoginOptions(
    command
      .addOption(filterOption('--payload-filter', 'the key to wrap').makeOptionMandatory())
      .addOption(filterOption('--wrapping-filter', 'the key to wrap it under').makeOptionMandatory())
      .option(
        '--path <file>',
        'write the wrapped key to this new file, and the receipt to FILE.receipt (default: print the key in base64)',
        parsePath,
      ),
  ),
);

type Options = OptionsOf<typeof addWrapOptions>;

export function registerWrap(key: Command): void {
  const group = key
    .command('wrap')
    .description('Export an extractable key in wrapped form, with a receipt signed by the HSM');
  registerWrappings(group, (command, mechanismOf) => {
    setAnswerAction(addWrapOptions(command), (options) => {
      printNotice(exportWarning());
      const run = () => wrap(options, mechanismOf(options));
      return options.path === undefined
        ? run().then(({ data }) => ({ data, text: data.wrapped_key_data }))
        : intoFiles(options.path, run);
    });
  });
}

const wrap = (options: Options, mechanism: Mechanism) =>
  withUserSession(options, async ({ connection }) => {
    const { handle } = await findOne(
      connection,
      options.payloadFilter,
      'key to wrap',
      hasAttribute('extractable'),
    );
    const under = await findOne(connection, options.wrappingFilter, 'wrapping key', hasAttribute('wrap'));
    const made = await connection.call('wrapObject', { handle, wrappingHandle: under.handle, mechanism });
    const wrapped = Buffer.from(made.wrapped);
    const data = {
      payload_key_reference: keyReference(handle),
      wrapping_key_reference: keyReference(under.handle),
      wrapped_key_data: wrapped.toString('base64'),
    };
    return { data, wrapped, receipt: Buffer.from(made.receipt) };
  });

async function intoFiles(path: string, run: () => ReturnType<typeof wrap>): Promise<Answer> {
  const receiptPath = receiptPathFor(path);
  const { data } = await writeNewFile(path, (writeKey) =>
    writeNewFile(receiptPath, async (writeReceipt) => {
      const made = await run();
      // Write the receipt first, because a wrapped key without a receipt would look like an unrecorded
      // export.
      await writeReceipt(made.receipt);
      await writeKey(made.wrapped);
      return made;
    }),
  );
  return {
    data: { ...data, path, receipt: receiptPath },
    text:
      `Wrapped into ${path}. The HSM recorded the export, and signed a receipt: ${receiptPath}\n` +
      'If it goes into this server’s KMS, add the receipt before the import, so that the key’s history is known:\n' +
      `  lockholm custody receipt add ${quoteForShell(receiptPath)}`,
  };
}
