import type { CallRecord } from './call.ts';

/** Returns the record of a call that has not been authorized or run yet. */
export const emptyRecord = (): CallRecord => ({
  owners: [],
  allowedBy: [],
  refusal: undefined,
  resources: [],
  uses: [],
  responseElements: null,
  additionalEventData: null,
});
