/**
 * Keeps a data folder that the user has not named from overriding the user's own AWS profile.
 *
 * Commands find `./data`, or the folder in `./lockholm.yaml`, through the current directory. In a shared
 * folder or a cloned repository, a stranger may have put it there, with the address of the stranger's server.
 * So if the user's profile names a server too, such a folder never wins silently.
 */
import { relative } from 'node:path';
import { isAwsHost } from '../../base/aws/hosts.ts';
import type { ResolvedProfile } from '../../base/aws/profiles/resolve.ts';
import { printable } from '../../base/text/printable.ts';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { quoteForShell } from '../terminal/output.ts';

/** Returns the endpoint of a profile for a service, unless it has none or that endpoint belongs to AWS. */
export function ownServerOf(profile: ResolvedProfile, service: string): string | undefined {
  const endpoint = profile.endpointOf(service);
  return endpoint && !isAwsHost(URL.parse(endpoint)?.hostname ?? '') ? endpoint : undefined;
}

/** Whether two URLs name one server. `localhost` counts as the addresses to which it resolves. */
export function isSameServer(...urls: readonly [string | undefined, string | undefined]): boolean {
  const [a, b] = urls.map((text = '') => {
    const url = URL.parse(text);
    if (url !== null && ['127.0.0.1', '[::1]'].includes(url.hostname)) url.hostname = 'localhost';
    return url?.origin;
  });
  return a !== undefined && a === b;
}

/** Returns the Failure that asks the user to choose between a profile's server and the folder's. */
export function twoServers(
  profile: { readonly name: string; readonly endpoint: string },
  folder: { readonly path: string; readonly endpoint: string | undefined },
): Failure {
  const path = relative('', folder.path) || '.';
  const other = folder.endpoint === undefined ? 'may be for another server' : `is for ${folder.endpoint}`;
  const lines = [
    `Your profile ${profile.name} is for ${profile.endpoint}, but the data folder ${folder.path} ${other}. Add one of these:`,
    `  --profile ${quoteForShell(profile.name)}  # for your profile`,
    `  --data ${quoteForShell(path)}  # for the folder, only if you trust whoever put it there`,
  ];
  return new Failure(lines.map((line) => printable(line)).join('\n'), EXIT_USAGE);
}
