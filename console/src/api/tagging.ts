import * as model from '../../../src/core/shapes/resourcegroupstaggingapi.ts';
import { createClient } from './client.ts';

export type * from '../../../src/core/shapes/resourcegroupstaggingapi.ts';

export const tagging = createClient({
  name: 'tagging',
  command: 'resourcegroupstaggingapi',
  protocol: 'json',
  model,
});
