import type { AvailabilityZone } from '@lockholm/base/aws/shapes/ec2';
import { operation } from '../dependencies.ts';
import { zoneIdOf, zonesOf } from '../model/zones.ts';
import { onRegion } from '../requests/condition-keys.ts';
import { absent, compileFilters, type Filters } from './shared/paging.ts';

const filters: Filters<AvailabilityZone> = {
  'group-long-name': absent,
  'group-name': (zone) => zone.GroupName,
  message: absent,
  'opt-in-status': (zone) => zone.OptInStatus,
  'parent-zone-id': absent,
  'parent-zone-name': absent,
  'region-name': (zone) => zone.RegionName,
  state: (zone) => zone.State,
  'zone-id': (zone) => zone.ZoneId,
  'zone-name': (zone) => zone.ZoneName,
  'zone-type': (zone) => zone.ZoneType,
};

/** EC2 API reference, "DescribeAvailabilityZones". */
export const describeAvailabilityZones = operation('DescribeAvailabilityZones', {
  on: onRegion,
  accepts: 'all',
  audit: [],
  readOnly: true,
  run({ Filters = [], ZoneIds, ZoneNames }, call) {
    const named = [
      { Name: 'zone-id', Values: ZoneIds },
      { Name: 'zone-name', Values: ZoneNames },
    ].filter(({ Values }) => Values?.length);
    const zones = zonesOf(call.region).map(
      (ZoneName): AvailabilityZone => ({
        ZoneName,
        ZoneId: zoneIdOf(ZoneName),
        ZoneType: 'availability-zone',
        RegionName: call.region,
        GroupName: call.region,
        State: 'available',
        OptInStatus: 'opt-in-not-required',
      }),
    );
    return { AvailabilityZones: zones.filter(compileFilters(filters, call, [...Filters, ...named])) };
  },
});
