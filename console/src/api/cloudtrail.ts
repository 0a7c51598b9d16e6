/** The console's client for the CloudTrail API, with the API's types. */

import * as model from '../../../src/base/aws/shapes/cloudtrail.ts';
import { createClient } from './client.ts';

export type * from '../../../src/base/aws/shapes/cloudtrail.ts';

export const cloudtrail = createClient({ name: 'cloudtrail', protocol: 'json', model });
