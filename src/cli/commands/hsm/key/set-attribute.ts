/**
 * `lockholm hsm key set-attribute`: changes an attribute of a key in the HSMs, or marks a wrapping key as
 * trusted.
 */

import { type AttributeValues, type Template, templateOf } from '@lockholm/keys/hsm/protocol/attributes';
import { type Command, InvalidArgumentError } from 'commander';
import { setAnswerAction } from '../../../hsm-client/answer.ts';
import { addLoginOptions, withUserSession } from '../../../hsm-client/login.ts';
import { EXIT_USAGE, Failure } from '../../../terminal/failure.ts';
import type { OptionsOf } from '../../../terminal/options.ts';
import { printNotice } from '../../../terminal/output.ts';
import { parseAttribute, showAttributes, templateText } from './attributes.ts';
import { keyReference } from './describe.ts';
import { filterOption, findOne } from './key-filter.ts';

const defineCommand = (key: Command) =>
  addLoginOptions(
    key
      .command('set-attribute')
      .summary('Change an attribute of a key that you own')
      .description('Change an attribute of a key that you own. Only an administrator can set `trusted`.')
      .addOption(filterOption('--filter').makeOptionMandatory())
      .requiredOption('--name <name>', 'the attribute, such as label or extractable')
      .requiredOption('--value <value>', 'the new value of the attribute'),
  );

type Options = OptionsOf<typeof defineCommand>;

export function registerSetAttribute(key: Command): void {
  setAnswerAction(defineCommand(key), async (options) => {
    const { filter, name, value } = options;
    const values = parse(options);
    const handle = await withUserSession(options, async ({ connection }) => {
      if (name === 'trusted') {
        const selected = { handle: filter.handle ?? '', template: templateOf(filter.attributes ?? {}) };
        const trusted = values.TRUSTED === true;
        const marked = await connection.call('trustKey', { ...selected, trusted });
        if (trusted) printNotice(trustNotice(marked.unwrapTemplates));
        return marked.handle;
      }
      const found = await findOne(connection, filter);
      await connection.call('setAttributes', { handle: found.handle, template: templateOf(values) });
      return found.handle;
    });
    return {
      data: { message: 'Attribute set successfully' },
      text: `${keyReference(handle)} now has ${name}=${value}.`,
    };
  });
}

/**
 * Returns the notice for a newly trusted wrapping key, with a warning if keys that are wrapped under it could
 * be read. The argument is empty if the private half of the wrapping key is outside the HSMs.
 */
function trustNotice([template]: readonly Template[]): string {
  const undo = 'To undo this, run the command again with --value false.';
  if (template === undefined)
    return `WARNING: Its private half is not in the HSMs. The holder of that can read every key that is wrapped under it. ${undo}`;
  const imposed = showAttributes(template);
  const shown = `Its unwrap template: ${templateText(imposed) || 'none'}`;
  return imposed.extractable === false || imposed['wrap-with-trusted'] === true
    ? shown
    : `${shown}\nWARNING: Without extractable=false or wrap-with-trusted=true there, each of its users can read every key that is wrapped under it. ${undo}`;
}

function parse({ name, value }: Options): AttributeValues {
  try {
    return parseAttribute(`${name}=${value}`);
  } catch (error) {
    throw error instanceof InvalidArgumentError
      ? new Failure(`${name}=${value}: ${error.message}`, EXIT_USAGE)
      : error;
  }
}
