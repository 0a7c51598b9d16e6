import * as model from '../../../src/core/shapes/cloudtrail.ts';
import { createClient } from './client.ts';

export type * from '../../../src/core/shapes/cloudtrail.ts';

export const cloudtrail = createClient({ name: 'cloudtrail', protocol: 'json', model });
