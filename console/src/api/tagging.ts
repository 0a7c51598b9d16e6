/** The console's client for the Resource Groups Tagging API, with the API's types. */

import * as model from '../../../src/base/aws/shapes/resourcegroupstaggingapi.ts';
import { createClient } from './client.ts';

export type * from '../../../src/base/aws/shapes/resourcegroupstaggingapi.ts';

export const tagging = createClient({
  name: 'tagging',
  command: 'resourcegroupstaggingapi',
  protocol: 'json',
  model,
});
