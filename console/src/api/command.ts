/** Writes the `aws` command that makes the same call as a form. */

import { isSensitive, type StructureShape } from '../../../src/base/aws/shape.ts';
import { quoteLinesForShell as quote } from '../../../src/base/text/printable.ts';
import { membersOf, toJson } from './codecs.ts';
import { server } from './server.ts';
import { region } from './session.ts';

export { quote };

/** An object is written as JSON, and a boolean as `--name` or `--no-name`. */
export type CommandOptions = Readonly<Record<string, string | number | boolean | object | undefined>>;

/**
 * `awsCommand('s3api', 'create-bucket', { bucket })`. The chosen Region is added, unless `options` has one.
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

/** `SSEKMSKeyId` becomes `ssekms-key-id`, as in botocore. */
export const kebabCase = (name: string): string =>
  name.replace(/(?<=[a-z0-9])(?=[A-Z])|(?<=[A-Z])(?=[A-Z][a-z])/g, '-').toLowerCase();

/** `lockholmCommand('key-store connect', name)`. The chosen Region is added. */
export const lockholmCommand = (command: string, argument: string): string =>
  `lockholm ${command} --region ${quote(region.get())} ${argument.startsWith('-') ? '-- ' : ''}${quote(argument)}`;

/**
 * Precedes `lockholm` commands with the line that puts a clone's program on the path, if the server runs from
 * one.
 */
export const runnable = (commands: string): string => [server.exports ?? [], commands].flat().join('\n');

/** The `aws` command replaces such a value with the content of that file or URL, except inside JSON. */
const isExpanded = (value: unknown): boolean =>
  typeof value === 'string' && /^(?:fileb?|https?):\/\//.test(value);

/**
 * Returns the options for an operation's input. Bytes and secrets are never shown: their option names a file.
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
