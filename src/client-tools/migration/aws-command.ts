import { quoteForShell } from '../../base/text/printable.ts';

/** The profile and URL with which an AWS CLI command reaches the destination. */
export interface CommandTarget {
  readonly profile: string | undefined;
  readonly url: URL | undefined;
}

/**
 * Returns an AWS CLI command for the user to run, quoted for a shell. The command names the destination
 * explicitly, because the user's default profile may be the source's. Options without a value are omitted.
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
