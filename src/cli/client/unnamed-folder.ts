/**
 * Keeps a data folder that the user has not named apart from the user's own server and credentials.
 *
 * Commands find `./data`, or the folder in `./lockholm.yaml`, through the current directory. In a shared
 * folder or a cloned repository, a stranger may have put it there, so nothing in it is evidence. The rule is
 * that **such a folder is used only if the user has no server of their own, and then only as a whole**: its
 * address, its CA and its access key are never combined with the user's.
 */
import { lstat } from 'node:fs/promises';
import { dirname, relative, resolve } from 'node:path';
import { awsFiles, type Environment, type Profiles, settingsOf } from '@lockholm/aws-profiles/files';
import { endpointInEnvironment, profileNameOf, resolveProfile } from '@lockholm/aws-profiles/resolve';
import { isAwsHost } from '@lockholm/base/aws/hosts';
import { printable } from '@lockholm/base/text/printable';
import { findOperatorSocket } from '@lockholm/operator/socket';
import { isUnnamedFolder } from '../program/program.ts';
import { EXIT_USAGE, Failure } from '../terminal/failure.ts';
import { quoteForShell } from '../terminal/output.ts';

/** Whether one of these AWS files is in the data folder. */
export const hasFileIn = (data: string, files: readonly string[]): boolean =>
  files.some((file) => dirname(resolve(file)) === data);

/** Whether the user has named a data folder. A variable that selects one of its AWS files names it too. */
export const isNamedFolder = (data: string, env: Environment): boolean =>
  !isUnnamedFolder(data) || hasFileIn(data, awsFiles(env));

/**
 * Whether the current user has started a server in the folder. A repository cannot contain a socket, and
 * another user's socket has that user as its owner.
 */
export async function isRunByUser(data: string): Promise<boolean> {
  const path = await findOperatorSocket(data);
  const stats = path === undefined ? undefined : await lstat(path).catch(() => undefined);
  return stats?.isSocket() === true && stats.uid === process.getuid?.();
}

interface OwnServer {
  readonly endpoint: string;
  /** The profile that has the endpoint. It is absent if a flag or a variable has the endpoint. */
  readonly profile?: string;
}

/**
 * Returns the server that the user has chosen with a flag, a variable or a profile. A profile for AWS names
 * no such server. If the selected profile is not among the user's own (`own`), the default profile counts.
 */
export function findOwnServer(
  options: { readonly profile?: string | undefined; readonly endpointUrl?: string | undefined },
  own: Profiles,
  env: Environment,
  service: string,
): OwnServer | undefined {
  const given = options.endpointUrl || endpointInEnvironment(env, service);
  if (given) return { endpoint: given };
  const selected = profileNameOf(options.profile, env);
  const profile = settingsOf(own, selected) === undefined ? 'default' : selected;
  const endpoint = resolveProfile(own, profile, {}).endpointOf(service);
  return endpoint && !isAwsHost(URL.parse(endpoint)?.hostname ?? '') ? { endpoint, profile } : undefined;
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

/** Returns the Failure that asks the user to choose between the user's server and the folder's. */
export function twoServers(
  { endpoint, profile }: OwnServer,
  folder: { readonly path: string; readonly endpoint?: string | undefined },
): Failure {
  const path = relative('', folder.path) || '.';
  const other = folder.endpoint === undefined ? 'may be for another server' : `is for ${folder.endpoint}`;
  const source = profile === undefined ? 'environment' : `profile ${profile}`;
  const flag = profile === undefined ? ['--endpoint-url', endpoint] : ['--profile', profile];
  const lines = [
    `Your ${source} is for ${endpoint}, but the data folder ${folder.path} ${other}. Add one of these:`,
    `  ${flag.map(quoteForShell).join(' ')}  # for your server`,
    `  --data ${quoteForShell(path)}  # for the folder, only if you trust whoever put it there`,
  ];
  return new Failure(lines.map((line) => printable(line)).join('\n'), EXIT_USAGE);
}
