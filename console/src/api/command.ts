/** Builds the `aws` and `lockholm` commands that the console shows as the equivalent of a form. */

import { isSensitive, type StructureShape } from '../../../src/base/aws/shape.ts';
import { commandIn } from '../../../src/base/aws/usability.ts';
import { quoteLinesForShell as quote } from '../../../src/base/text/printable.ts';
import { membersOf, toJson } from './codecs.ts';
import { server } from './server.ts';
import { region } from './session.ts';

export { quote };

/** An object is written as JSON, and a boolean as `--name` or `--no-name`. */
export type CommandOptions = Readonly<Record<string, string | number | boolean | object | undefined>>;

/**
 * Returns an `aws` command, as in `awsCommand('s3api', 'create-bucket', { bucket })`. The selected Region is
 * added unless `options` has one.
 */
export function awsCommand(service: string, operation: string, options: CommandOptions = {}): string {
  const words = Object.entries({ ...options, region: options.region ?? region.get() }).flatMap(
    ([name, value]) => {
      if (value === undefined) return [];
      if (typeof value === 'boolean') return [value ? `--${name}` : `--no-${name}`];
      const text = typeof value === 'object' ? JSON.stringify(value) : String(value);
      // After a space, a value that begins with a dash would be read as an option.
      return [`--${name}${text.startsWith('-') ? '=' : ' '}${quote(text)}`];
    },
  );
  return [`aws ${service} ${operation}`, ...words].join(' \\\n  ');
}

/** Converts a member's name to an option's name as botocore does: `SSEKMSKeyId` becomes `ssekms-key-id`. */
export const kebabCase = (name: string): string =>
  name.replace(/(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])/g, '-').toLowerCase();

/**
 * Returns a `lockholm` command for the selected Region, as in `lockholmCommand('key-store connect', name)`.
 */
export const lockholmCommand = (command: string, argument: string): string =>
  commandIn(region.get(), command, argument);

/**
 * Returns commands that are ready to paste. If the server runs from a Git clone, they are preceded by the
 * line that puts `lockholm` on the PATH.
 */
export const runnable = (commands: string): string => [server.exports ?? [], commands].flat().join('\n');

/**
 * Returns whether the `aws` command would replace this value with the content of a file or URL. It does not
 * do so inside JSON.
 */
const isExpanded = (value: unknown): boolean =>
  typeof value === 'string' && /^(?:fileb?|https?):\/\//.test(value);

/** Returns the option that names an S3 object's key. */
export const keyOption = (key: string): CommandOptions =>
  isExpanded(key) ? { 'cli-input-json': { Key: key } } : { key };

/**
 * Returns the options for an operation's input. Bytes and secrets are never shown: the option for such a
 * value names a file instead.
 */
export function optionsOf(shape: StructureShape, input: unknown): CommandOptions {
  const options: Record<string, unknown> = {};
  const inJson: Record<string, unknown> = {};
  for (const [member, inner, value] of membersOf(shape, input)) {
    const name = kebabCase(member);
    if (inner.type === 'blob') options[name] = `fileb://${name}.bin`;
    else if (isSensitive(inner)) options[name] = `file://${name}.txt`;
    else if (isExpanded(value)) inJson[member] = value;
    else
      options[name] =
        inner.type === 'timestamp' ? new Date(value as number).toISOString() : toJson(inner, value);
  }
  return {
    ...options,
    ...(Object.keys(inJson).length > 0 && { 'cli-input-json': inJson }),
  } as CommandOptions;
}
