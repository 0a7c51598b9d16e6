import { realpath } from 'node:fs/promises';
import { dirname } from 'node:path';
import { ProfileError } from './errors.ts';
import type { ResolvedProfile } from './resolve.ts';
import { firstSourceOf } from './source.ts';

/**
 * Protects a command from an AWS profile that the server can write. A compromised server could use such a
 * profile to make the command run a program or send a token.
 * @param data The server's data folder.
 * @throws ProfileError if a file of the profile is in that folder, and the credentials are not an access key.
 */
export async function requireTrustedFiles(profile: ResolvedProfile, data: string): Promise<void> {
  const source = profile.findSource();
  if (source === undefined || source.kind === 'environment' || firstSourceOf(source).kind === 'key') return;
  const folder = await realPathOf(data);
  for (const file of profile.profiles.files) {
    // Check both the folder that the path names and the folder that it resolves to, because the server can
    // replace its file with a link, or delete the file after it was read.
    const folders = [await realPathOf(dirname(file)), dirname(await realPathOf(file))];
    if (folders.includes(folder))
      throw new ProfileError(
        'Invalid',
        profile.name,
        `The profile ${profile.name} may use only an access key, because the server can write ${file}. Keep ` +
          'the profile in files of your own: unset AWS_CONFIG_FILE AWS_SHARED_CREDENTIALS_FILE',
      );
  }
}

const realPathOf = (path: string): Promise<string> => realpath(path).catch(() => path);
