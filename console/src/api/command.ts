/** Writes the `aws` command that makes the same call as a form. */
import type { StructureShape } from '../../../src/core/shape.ts';
import { isSensitive } from '../../../src/core/shape.ts';
import { membersOf, toJson } from './codecs.ts';
import { region } from './session.ts';

/** Quotes a word for a POSIX shell, if it needs that. */
export const quote = (word: string): string =>
  /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;

/** An object is written as JSON, and a boolean as `--name` or `--no-name`. */
export type CommandOptions = Readonly<Record<string, string | number | boolean | object | undefined>>;

/** `awsCommand('s3api', 'create-bucket', { bucket })`. The chosen Region is added, unless `options` has one. */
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

/** Returns the options for an operation's input. Bytes and secrets are never shown: their option names a file. */
export const optionsOf = (shape: StructureShape, input: unknown): CommandOptions =>
  Object.fromEntries(
    membersOf(shape, input).map(([member, inner, value]) => {
      const name = kebabCase(member);
      if (inner.type === 'blob') return [name, `fileb://${name}.bin`];
      if (isSensitive(inner)) return [name, `file://${name}.txt`];
      return [
        name,
        inner.type === 'timestamp' ? new Date(value as number).toISOString() : toJson(inner, value),
      ];
    }),
  ) as CommandOptions;
