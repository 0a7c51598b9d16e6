import { quoteForShell } from '../../base/text/printable.ts';

/** The destination, as a command of the AWS CLI must name it. */
export interface CommandTarget {
  readonly profile: string | undefined;
  readonly url: URL | undefined;
}

/**
 * Returns a command of the AWS CLI, quoted for a shell. It names the server, because the user's default
 * profile may be that of the source. Options without a value are left out.
 */
export function awsCommand(
  operation: string,
  { profile, url }: CommandTarget,
  values: Readonly<Record<string, string | undefined>>,
): string {
  const options = Object.entries({ profile, 'endpoint-url': url?.origin, ...values }).flatMap(
    ([name, value]) =>
      value === undefined ? [] : `--${name}${value.startsWith('-') ? '=' : ' '}${quoteForShell(value)}`,
  );
  return `aws ${operation} ${options.join(' ')}`;
}
