/** Refuses a host that a development version has written. */
import { refuseDevelopmentFolder } from '@lockholm/base/files/data-folder';
import { refuseSealOfOtherVersion } from '@lockholm/keys/seal/other-version';
import type { Settings } from '@lockholm/settings/settings';

/** Throws if a development version wrote the data folder or the seal of a host. It only reads. */
export function refuseDevelopmentHost({ data, seal }: Pick<Settings, 'data' | 'seal'>): void {
  refuseDevelopmentFolder(data);
  refuseSealOfOtherVersion(seal);
}
