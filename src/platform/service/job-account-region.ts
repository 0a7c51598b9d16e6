/** The account and Region in the payload of a job. */
import { type AccountRegion, assertDefined, parseAccountId, parseRegion } from '../../core/ids.ts';
import type { JobRequest } from '../database/job-runner.ts';

export const accountRegionOf = ({ payload }: JobRequest): AccountRegion => ({
  account: assertDefined(parseAccountId(String(payload.account)), 'account'),
  region: assertDefined(parseRegion(String(payload.region)), 'Region'),
});
