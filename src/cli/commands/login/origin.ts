import { existsSync } from 'node:fs';
import { crossesNetworkInPlaintext } from '@lockholm/base/net/loopback';
import { EXIT_USAGE, Failure } from '../../terminal/failure.ts';
import { quoteForShell } from '../../terminal/output.ts';

/** Returns the origin of the server that the user has named. A host without a scheme means HTTPS. */
export function originOf(given = ''): string {
  const hasScheme = given.includes('://');
  if (!hasScheme && existsSync(given))
    throw new Failure(
      `${quoteForShell(given)} is a file here. Begin a server with https://, and a join file with ./`,
      EXIT_USAGE,
    );
  const url = URL.parse(hasScheme ? given : `https://${given}`);
  if (!url || !['http:', 'https:'].includes(url.protocol) || url.href !== `${url.origin}/`)
    throw new Failure(
      'Give the server’s URL, like https://keys.example.com:4566, without a path.',
      EXIT_USAGE,
    );
  if (crossesNetworkInPlaintext(url))
    throw new Failure(
      `${url.origin} has no TLS, so the network would see your token: use https.`,
      EXIT_USAGE,
    );
  return url.origin;
}
