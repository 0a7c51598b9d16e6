import { AWS_REGIONS } from '@lockholm/base/aws/regions';
import type { Region } from '@lockholm/base/aws/shapes/ec2';
import { operation } from '../dependencies.ts';
import { invalidValue } from '../errors.ts';
import { onRegion } from '../requests/condition-keys.ts';
import { absent, compileFilters, distinctIds, type Filters } from './shared/paging.ts';

const filters: Filters<Region> = {
  endpoint: absent,
  'opt-in-status': (region) => region.OptInStatus,
  'region-name': (region) => region.RegionName,
};

/**
 * EC2 API reference, "DescribeRegions". A server that serves all Regions lists AWS's Regions and the call's
 * own Region. No Region has an `Endpoint`, because one address serves them all.
 */
export const describeRegions = operation('DescribeRegions', {
  on: onRegion,
  accepts: 'all',
  audit: [],
  readOnly: true,
  run({ Filters, RegionNames = [] }, call, _found, { live }) {
    const { regions } = live.current;
    const served = new Set<string>(regions.length > 0 ? regions : [...AWS_REGIONS, call.region]);
    const names = [...(RegionNames.length > 0 ? distinctIds(RegionNames) : served)];
    const unknown = names.find((name) => !served.has(name));
    if (unknown !== undefined) throw invalidValue(`Invalid region: ${unknown}`);
    const listed = names.map((RegionName): Region => ({ RegionName, OptInStatus: 'opt-in-not-required' }));
    return { Regions: listed.filter(compileFilters(filters, call, Filters)) };
  },
});
