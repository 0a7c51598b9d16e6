import type { Effects } from '../../platform/service/effects.ts';

/** A change of tags also needs the permission of the resource’s own service. */
export const effects = {
  GetResources: 'none',
  GetTagKeys: 'none',
  GetTagValues: 'none',
  TagResources: 'none',
  UntagResources: 'none',
} satisfies Effects;
