import type { Effects } from '@lockholm/platform/service/effects';

/**
 * Declares for the custody report that no tagging operation gives access to data. Changing a tag also needs
 * the permission of the resource's own service, and is counted there.
 */
export const effects = {
  GetResources: 'metadata',
  GetTagKeys: 'metadata',
  GetTagValues: 'metadata',
  TagResources: 'none',
  UntagResources: 'none',
} satisfies Effects;
