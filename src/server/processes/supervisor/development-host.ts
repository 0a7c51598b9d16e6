/** Refuses a host that a development version has written. */
import { refuseDevelopmentFolder } from '../../../base/files/data-folder.ts';
import { refuseSealOfOtherVersion } from '../../../keys/seal/other-version.ts';
import type { Settings } from '../../settings/settings.ts';

/** Throws if a development version wrote the data folder or the seal of a host. It only reads. */
export function refuseDevelopmentHost({ data, seal }: Pick<Settings, 'data' | 'seal'>): void {
  refuseDevelopmentFolder(data);
  refuseSealOfOtherVersion(seal);
}
